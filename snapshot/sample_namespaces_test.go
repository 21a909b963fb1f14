package snapshot

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// sampleNamespaces has a locked namespace with its policy and its token store, its limits, and the remains of a child.
func sampleNamespaces(t testing.TB) *fsm.Machine {
	const id = "0123456789abcdef"
	b := sampleAt(t, fsm.NamespaceVersion)
	b.applyEach(
		&fsm.CreateNamespace{
			ID: id, Name: "team", Metadata: map[string]string{"owner": "amy"}, Default: policy.Policy{Name: policy.Default},
			TokenStore: mount.Mount{Path: "auth/token/", Type: "token", UUID: "uuid-team", Accessor: "auth_token_team"},
		},
		&fsm.LimitNamespace{ID: id, Limits: namespace.Limits{Memory: 1 << 20, Mounts: 2, Tokens: 3, Rate: 4}},
	)
	b.addDeletedChild(id)
	b.applyEach(&fsm.LockNamespace{ID: id, Key: [32]byte{7}})
	return b.machine
}

// addDeletedChild leaves the remembered answer of a token whose namespace is gone.
func (b *builder) addDeletedChild(parent namespace.ID) {
	const id namespace.ID = "fedcba9876543210"
	applyIn := func(in namespace.ID, c fsm.Command) {
		confined, err := fsm.NewInNamespace(in, c)
		if err != nil {
			b.t.Fatal(err)
		}
		b.applyEach(confined)
	}
	applyIn(parent, &fsm.CreateNamespace{
		ID: id, Name: "dev", Default: policy.Policy{Name: policy.Default},
		TokenStore: mount.Mount{Path: "auth/token/", Type: "token", UUID: "uuid-dev", Accessor: "auth_token_dev"},
	})
	rec := token.Record{Hash: token.Hash{9}, Accessor: "dev", Type: token.Service, Path: id.Key("auth/token/create"), TTL: time.Hour}
	applyIn(id, &fsm.CreateToken{Token: rec})
	caller := fsm.Caller{Token: rec.Hash, Epoch: b.machine.Epoch()}
	once, err := fsm.NewOnce([32]byte{1}, [32]byte{2}, nil, &fsm.RevokeToken{Caller: caller, Target: fsm.Target{Token: rec.Hash}})
	if err != nil {
		b.t.Fatal(err)
	}
	applyIn(id, once)
	applyIn(parent, &fsm.DeleteNamespace{ID: id})
	b.applyEach(&fsm.Tick{}, &fsm.Tick{})
}
