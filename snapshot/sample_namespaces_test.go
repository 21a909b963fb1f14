package snapshot

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
)

// sampleNamespaces has a locked namespace with its policy and its token store.
func sampleNamespaces(t testing.TB) *fsm.Machine {
	const id = "0123456789abcdef"
	b := sampleAt(t, fsm.NamespaceVersion)
	b.applyEach(
		&fsm.CreateNamespace{
			ID: id, Name: "team", Metadata: map[string]string{"owner": "amy"}, Default: policy.Policy{Name: policy.Default},
			TokenStore: mount.Mount{Path: "auth/token/", Type: "token", UUID: "uuid-team", Accessor: "auth_token_team"},
		},
		&fsm.LockNamespace{ID: id, Key: [32]byte{7}},
	)
	return b.machine
}
