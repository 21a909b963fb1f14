package archive

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

func (h *history) root() fsm.Caller {
	return fsm.Caller{Token: token.Hash{1}, Epoch: h.machine.Epoch()}
}

func (h *history) createToken(id byte) fsm.Target {
	h.apply(&fsm.CreateToken{Caller: h.root(), Token: token.Record{
		Hash: token.Hash{id}, Accessor: token.Accessor(rune('A' + id)), Type: token.Service, Parent: token.Hash{1},
		Path: "auth/token/create", TTL: time.Hour, Policies: []string{"default"},
	}})
	return fsm.Target{Token: token.Hash{id}}
}

// Each entry is replayed under the rules of the cluster version that it was written in, and a
// revocation under the new rules holds in a state of the old ones.
func TestArchiveWithTwoClusterVersions(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.apply(&fsm.SetClusterVersion{Version: fsm.CustomerVersion - 1})
	h.shipWithBase(1)
	mistaken, revoked := h.createToken(2), h.createToken(3)
	plan := func() fsm.Command { return &fsm.PutPlan{Caller: h.root(), Name: "free"} }
	if h.try(plan()) == nil {
		t.Fatal("the older version has accepted a command of the newer one")
	}
	moment := h.moment()
	h.apply(must(fsm.NewForRequest("mistake", &fsm.RevokeToken{Caller: h.root(), Target: mistaken})))
	h.ship(1)
	h.apply(&fsm.SetClusterVersion{Version: fsm.ClusterVersion})
	h.apply(plan())
	h.apply(&fsm.RevokeToken{Caller: h.root(), Target: revoked})
	h.ship(1)
	h.shipWithBase(1)
	h.ship(1)
	for at := range h.hashes {
		h.wantState(must(h.archive.Replay(t.Context(), Target{At: at.At})), at)
	}

	// A standby starts before the upgrade, and follows through it without a base.
	standby := must(h.archive.Replay(t.Context(), Target{Index: moment.Index}))
	before := standby.Machine().ClusterVersion()
	h.check(standby.Poll(t.Context()))
	h.wantState(standby, h.moment())
	if after := standby.Machine().ClusterVersion(); before != fsm.CustomerVersion-1 || after != fsm.ClusterVersion {
		t.Errorf("got the versions %d and %d, want %d and %d", before, after, fsm.CustomerVersion-1, fsm.ClusterVersion)
	}

	c := must(h.archive.Replay(t.Context(), Target{Index: moment.Index}))
	rewind := must(fsm.NewRewind(c.Machine(), fsm.RewindConfig{Undo: []string{"mistake"}}))
	h.check(c.Advance(t.Context(), Target{}, Hooks{}))
	m, _, _, err := rewind.Merge()
	h.check(err)
	h.check(m.Check())
	_, revived := m.Lookup(mistaken.Token, h.now)
	_, alive := m.Lookup(revoked.Token, h.now)
	if !revived || alive || m.ClusterVersion() != fsm.ClusterVersion {
		t.Errorf("version %d; the mistake is undone: %v; the later revocation too: %v", m.ClusterVersion(), revived, alive)
	}
}
