package lease

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// Every webhook is delivered at least once, and those of one resource in order, despite a receiver
// outage, a leader crash and a step-down.
func TestNoCallIsLost(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t, 3)
	parent := w.createToken(rootID)
	want := map[string]bool{}
	for i := range 40 {
		name := fmt.Sprintf("tree-%02d", i)
		w.register(parent, "", name)
		want[name] = true
	}
	var line, ids []string
	for i := range 8 {
		line = append(line, fmt.Sprintf("line-%02d", i))
		ids = append(ids, w.register(rootID, "db", line[i]))
		want[line[i]] = true
	}
	w.setBehavior(true, nil)
	for _, id := range ids {
		w.do(rootID, "PUT", "sys/leases/revoke", map[string]any{"lease_id": id})
	}
	w.do(rootID, "POST", "auth/token/revoke", map[string]any{"token": parent})
	if code, _, _ := w.call(parent, "GET", "auth/token/lookup-self", nil); code != 403 {
		t.Errorf("the token of leases that cannot be revoked answers %d, want 403", code)
	}
	harness.Await(t, "the receiver was asked", func() bool { return w.refusals() > 5 })

	held := make(chan struct{})
	w.setBehavior(false, held) // up again, and slow
	leader := w.Leader()
	leader.Kill()
	next := w.Leader()
	close(held)
	harness.Await(t, "some calls", func() bool { return len(w.delivered()) > 3 })
	if err := next.StepDown(t.Context()); err != nil {
		t.Logf("step down: %v", err)
	}
	w.awaitEmptyQueue()
	leader.Start()
	w.awaitEmptyQueue()

	got := w.delivered()
	for _, name := range got {
		delete(want, name)
	}
	if len(want) > 0 {
		t.Errorf("never delivered: %v", want)
	}
	inLine := slices.DeleteFunc(got, func(n string) bool { return !slices.Contains(line, n) })
	if !slices.Equal(inLine, line) {
		t.Errorf("calls for one resource arrived in the order %q, want %q", inLine, line)
	}
}

// The revocation queue survives a restart of the whole cluster.
func TestRestart(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t, 1)
	w.setBehavior(true, nil)
	id := w.createToken(rootID)
	for i := range 5 {
		w.register(id, "r", fmt.Sprint(i))
	}
	kept := w.register(rootID, "", "kept")
	w.do(id, "POST", "auth/token/revoke-self", nil)
	w.do(rootID, "DELETE", "sys/mounts/nothing", nil)
	n := w.Nodes[0]
	n.Kill()
	n.Start()
	harness.Await(t, "the log is applied", func() bool { return n.Barrier(t.Context()) == nil })
	if left := w.queueLength(n); left != 5 {
		t.Errorf("%d revocations queued after the restart, want 5", left)
	}
	w.setBehavior(false, nil)
	w.awaitEmptyQueue()
	if got := w.delivered(); !slices.Equal(got, []string{"0", "1", "2", "3", "4"}) {
		t.Errorf("delivered %q", got)
	}
	n.View(func(m *fsm.Machine) {
		if _, ok := m.Leases().Get(kept, 0); !ok {
			t.Error("a lease of a live token is gone")
		}
	})
	w.do(rootID, "DELETE", "sys/mounts/hook", nil)
	w.awaitEmptyQueue()
	if got := w.delivered(); !slices.Contains(got, "kept") {
		t.Errorf("disabling the mount delivered %q", got)
	}
	n.View(func(m *fsm.Machine) {
		if left := m.Leases().Revocations("", 10, token.Instant(0), func(*lease.Lease) bool { return true }); len(left) > 0 {
			t.Errorf("left are %+v", left)
		}
	})
}

// The leader revokes an expired lease.
func TestExpiry(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t, 1)
	w.do(rootID, "POST", "hook/leases", map[string]any{"url": w.receiver.URL, "ttl": "1s", "data": map[string]any{"name": "short"}})
	harness.Await(t, "the call", func() bool { return slices.Contains(w.delivered(), "short") })
	w.awaitEmptyQueue()
}
