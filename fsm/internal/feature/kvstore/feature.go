// Package kvstore keeps the secrets of KV mounts. They end with their mount, and a destroyed version
// stays destroyed in a restore to a moment.
package kvstore

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The kinds of the commands; see core.Kind.
const (
	KindWriteSecret          core.Kind = 200
	KindChangeSecretVersions core.Kind = 201
	KindDeleteSecret         core.Kind = 202
	KindPutSecretMetadata    core.Kind = 203
	KindConfigureSecrets     core.Kind = 204
	KindDeleteSecrets        core.Kind = 205
	KindCopySecrets          core.Kind = 206
	KindReplaceUnusedMount   core.Kind = 207
	KindImportSecret         core.Kind = 470
	KindRecoverSecrets       core.Kind = 491
	KindReturnSecrets        core.Kind = 514
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(WriteSecret), new(ChangeSecretVersions), new(DeleteSecret), new(PutSecretMetadata),
		new(ConfigureSecrets), new(DeleteSecrets), new(CopySecrets), new(ReplaceUnusedMount),
		new(ImportSecret), new(RecoverSecrets), new(ReturnSecrets),
	},
	Areas: func() []core.Area { return []core.Area{new(Secrets)} },
	AddHooks: func(h *core.Hooks) {
		h.MountLeft = append(h.MountLeft, func(m *core.Machine, mt mount.Mount, to string) {
			if to == "" {
				Of(m).SetTable(mt.UUID, kv.Table{})
			}
		})
	},
}

var needsSecrets = core.Since(core.SecretsVersion, refusal.SecretsUnsupported)
