package pluginhost

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/plugintest"
	"github.com/tokengrove/grove/test/poll"
)

// becomeCopy restores the present state in a new cluster.
func (c *testCluster) becomeCopy(rehearsal bool) {
	staging := &testCluster{T: c.T, machine: fsm.New()}
	staging.apply(&fsm.Initialize{ClusterID: "staging", Policies: []policy.Policy{{Name: policy.Default}}, Root: token.Record{
		Hash: token.Hash{2}, Accessor: "root", Type: token.Service, Policies: []string{"root"}, Path: "auth/token/root",
	}})
	staging.apply(&fsm.SetClusterVersion{Version: fsm.ClusterVersion})
	c.View(func(m *fsm.Machine) {
		for staging.machine.Index() < m.Index() { // the hosts know the epochs so far
			staging.apply(&fsm.Tick{})
		}
		if m.MergeClusterState(staging.machine); rehearsal {
			m.BeginRehearsal()
		}
	})
}

// revokeUser ends the lease of a user, as the leader does.
func (c *testCluster) revokeUser(secretType, user string, inherited bool) error {
	if err := c.outside.PutUser(user, plugintest.User{}); err != nil {
		c.Fatal(err)
	}
	rq := &engine.Request{Mount: engine.Mount{UUID: testMount.UUID}}
	return c.c.host.LeaseEngine().Revoke(c.Context(), rq, &engine.Lease{
		ID: "p/creds/r/" + user, Path: "creds/r", Inherited: inherited,
		Internal: fmt.Appendf(nil, `{"internal": {"secret_type": %q, "username": %q}}`, secretType, user),
	})
}

func TestPluginOfACopyOnlyRevokes(t *testing.T) {
	c := newTestCluster(t)
	c.becomeCopy(false)
	if _, err := c.c.call(plugin.Update, "rotate-root", ""); !hasCode(err, fsm.Unavailable) {
		t.Errorf("a rotation: got %v, want a 503", err)
	}
	if err := c.revokeUser("user", "ann", true); err != nil || slices.Contains(c.outside.Users(), "ann") {
		t.Errorf("a revocation: got %v and the users %q, want none", err, c.outside.Users())
	}

	var in *instance
	var leave func()
	rq := &plugin.Request{Operation: plugin.Read, Path: "process", Connection: &plugin.Connection{}}
	poll.Until(t, "an instance", func() bool {
		if owner := c.node(c.owner().Node); owner != nil {
			s := owner.host.supervisorOf(testMount.UUID)
			in, leave = s.enter(new(s.placement()), rq)
		}
		return in != nil
	})
	rs, err := in.backend.Handle(t.Context(), rq)
	var process struct{ Initialized bool }
	if err != nil || json.Unmarshal(rs.Data, &process) != nil || process.Initialized {
		t.Errorf("got %+v and %v, want a process that is not initialized", process, err)
	}
	if err := in.storage.Put(t.Context(), "wal/rotation", []byte("{}")); !errors.Is(err, engine.ErrCopy) {
		t.Errorf("a write to the write-ahead log: got %v, want %v", err, engine.ErrCopy)
	}
	if err := in.storage.Put(t.Context(), "password/ann", []byte("{}")); err != nil {
		t.Errorf("another write: got %v, want none", err)
	}
	leave()

	c.apply(&fsm.TakeOver{})
	if got := c.c.must(plugin.Read, "process", "")["initialized"]; got != true {
		t.Errorf("after the takeover: got initialized=%v, want true", got)
	}
}

func TestPluginOfARehearsalRevokesNothing(t *testing.T) {
	c := newTestCluster(t)
	c.becomeCopy(true)
	if err := c.revokeUser("user", "ann", false); !hasCode(err, fsm.Unavailable) || !slices.Contains(c.outside.Users(), "ann") {
		t.Errorf("got %v and the users %q, want a 503 and ann", err, c.outside.Users())
	}
}

func TestCopyChecksInASharedAccountOnlyOnRequest(t *testing.T) {
	c := newTestCluster(t)
	c.becomeCopy(false)
	if err := c.revokeUser("checkout-creds", "shared", true); !errors.Is(err, engine.ErrNeedsOperator) {
		t.Errorf("at the maximum TTL: got %v, want %v", err, engine.ErrNeedsOperator)
	}
	// The test plugin does not know that type of secret.
	if err := c.revokeUser("checkout-creds", "shared", false); !errors.As(err, new(*engine.ServerError)) {
		t.Errorf("on request: got %v, want the plugin's refusal", err)
	}
}
