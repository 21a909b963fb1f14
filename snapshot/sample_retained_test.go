package snapshot

import (
	"bytes"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/storage"
)

// sampleRetained has a deleted namespace that is retained with an issuer and a secret.
func sampleRetained(t testing.TB) *fsm.Machine {
	const id = "0123456789abcdef"
	b := sampleAt(t, fsm.RetentionVersion)
	b.applyEach(&fsm.CreateNamespace{
		ID: id, Name: "team", Default: policy.Policy{Name: policy.Default},
		TokenStore: mount.Mount{Path: "auth/token/", Type: "token", UUID: "uuid-team", Accessor: "auth_token_team"},
	})
	inside := func(c fsm.Command) {
		confined, err := fsm.NewInNamespace(id, c)
		if err != nil {
			t.Fatal(err)
		}
		b.applyEach(confined)
	}
	inside(&fsm.EnableMount{Mount: mount.Mount{Path: "ssh/", Type: "ssh", UUID: "uuid-team-ssh", Accessor: "ssh_team"}})
	inside(&fsm.EnableMount{Mount: mount.Mount{Path: "kv/", Type: fsm.SecretsMountType, UUID: "uuid-team-kv", Accessor: "kv_team"}})
	inside(&fsm.Transact{
		Caller: b.caller(), Mount: "ssh/", UUID: "uuid-team-ssh",
		Writes: []fsm.Write{{Kind: fsm.WritePut, Key: storage.KeptPrefix + "issuer/a", Value: []byte("{}")}},
	})
	inside(&fsm.WriteSecret{
		Caller: b.caller(), Path: fsm.SecretPath{Mount: "kv/", UUID: "uuid-team-kv", Name: "a"}, Sealed: []byte("sealed"),
		First: 1, Bindings: bytes.Repeat([]byte{7}, kv.BindingBytes),
	})
	b.applyEach(&fsm.DeleteNamespace{ID: id, Retention: &fsm.Retention{Request: "r", Rules: []fsm.RetentionRule{
		{Type: "ssh", Prefix: storage.KeptPrefix + "issuer/", Protected: true},
	}}})
	for b.machine.ReclaimPending() {
		b.applyEach(&fsm.Tick{})
	}
	return b.machine
}
