// Package loginmfa keeps the second factors of logins: methods, enforcements and the secrets of
// entities. No restore brings back a destroyed secret or a used passcode.
//
// # Decisions
//
// The proof of a login is stored in its token, because several logins share one entity. Memberships
// stay in the entity, so a removal from a group reaches every token. The policies of unproven
// groups act as a ceiling, because a narrow grant restricts as a deny does (proven_groups.go).
package loginmfa

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The kinds of the commands; see core.Kind.
const (
	KindPutMFAMethod         core.Kind = 270
	KindDeleteMFAMethod      core.Kind = 271
	KindPutMFAEnforcement    core.Kind = 272
	KindDeleteMFAEnforcement core.Kind = 273
	KindAddMFASecret         core.Kind = 274
	KindDestroyMFASecret     core.Kind = 275
	KindUnlockMFASecret      core.Kind = 276
	KindVerifyMFA            core.Kind = 277
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(PutMFAMethod), new(DeleteMFAMethod), new(PutMFAEnforcement), new(DeleteMFAEnforcement),
		new(AddMFASecret), new(DestroyMFASecret), new(UnlockMFASecret), new(VerifyMFA),
	},
	Areas: func() []core.Area { return []core.Area{new(MFA)} },
	AddHooks: func(h *core.Hooks) {
		h.ClearNamespace = append(h.ClearNamespace, clearNamespace)
		h.RemovalsApplied = append(h.RemovalsApplied, restore.With((*rewind).keepLastSecrets))
		h.RemovalsApplied = append(h.RemovalsApplied, restore.With((*rewind).endMethods))
		h.RemovalsApplied = append(h.RemovalsApplied, restore.With((*rewind).keepEnforcedIdentities))
	},
	RestrictingEdits: []string{"mfa_method", ChangeOfEnforcement},
}

var needsMFA = core.Since(MFAVersion, refusal.MFAUnsupported)
