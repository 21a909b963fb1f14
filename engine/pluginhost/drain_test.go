package pluginhost

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/test/poll"
)

// disable returns when the mount has drained, with the calls that were cut.
func (c *testCluster) disable() []string {
	r := c.apply(&fsm.DisableMount{Path: testMount.Path})
	return c.c.host.AwaitDrain(c.Context(), r.Index, []mount.Mount{testMount})
}

// revoke asks the plugin to remove a user.
func (c *testCluster) revoke(user string) (*Answer, error) {
	secret := &plugin.Lease{ID: user, Internal: fmt.Appendf(nil, `{"secret_type": "user", "username": %q}`, user)}
	rq := plugin.Request{Operation: plugin.Revoke, Path: "creds/r", Secret: secret}
	return c.c.host.Call(c.Context(), &Call{Purpose: Handle, Mount: testMount.UUID, Request: rq})
}

func (c *testCluster) hasProcess() bool { return len(c.a.runner.Status())+len(c.b.runner.Status()) > 0 }

func TestDisabledMountFinishesItsRotationAndThenOnlyRevokes(t *testing.T) {
	c := newTestCluster(t)
	if _, err := c.c.host.Call(t.Context(), c.beginCredentials("p/creds/r/1", "")); err != nil {
		t.Fatal(err)
	}
	owner, rotation, cut := c.node(c.owner().Node), c.c.holdRotation(), make(chan []string)
	go func() { cut <- c.disable() }()
	owner.awaitClosedInstance()
	c.outside.Release()
	if err, cut := <-rotation, <-cut; err != nil || cut != nil || c.hasProcess() {
		t.Fatalf("got the error %v, the cut calls %q and a process: %t; want none", err, cut, c.hasProcess())
	}
	if _, err := c.c.call(plugin.Read, "config", ""); !hasCode(err, fsm.Unavailable) {
		t.Errorf("a read of the disabled mount has ended with %v, want a 503", err)
	}
	if a, err := c.revoke(c.outside.Users()[0]); err != nil || a.Refusal != nil || len(c.outside.Users()) != 0 {
		t.Errorf("got %+v, %v and the users %q, want a revocation with the new password", a, err, c.outside.Users())
	}
	poll.Until(t, "the end of the process, although the mount still has a lease", func() bool { return !c.hasProcess() })
}

func TestDrainNamesTheCallsThatItCuts(t *testing.T) {
	c := newTestCluster(t)
	c.noGrace.Store(true)
	rotation := c.c.holdRotation()
	if got, want := c.disable(), []string{"update p/rotate-root"}; !slices.Equal(got, want) {
		t.Errorf("got the cut calls %q, want %q", got, want)
	}
	if err := <-rotation; !errors.As(err, new(*engine.Unanswered)) {
		t.Errorf("the rotation has ended with %v, want an unknown outcome", err)
	}
	if o := c.owner(); o.Mount != "" {
		t.Errorf("the mount has no lease, but still the owner %+v", o)
	}
}

func TestDrainAllClosesTheMountsUntilTheyAreReopened(t *testing.T) {
	c := newTestCluster(t)
	rotation, drained := c.c.holdRotation(), make(chan func())
	go func() {
		cut, reopen, err := c.c.host.DrainAll(t.Context())
		if cut != nil || err != nil {
			t.Errorf("got the cut calls %q and the error %v, want none", cut, err)
		}
		drained <- reopen
	}()
	poll.Until(t, "the refusal of a new call", func() bool {
		_, err := c.c.call(plugin.Read, "config", "")
		return err != nil && strings.Contains(err.Error(), "closed for a restore")
	})
	c.outside.Release()
	reopen := <-drained
	if err := <-rotation; err != nil || c.hasProcess() {
		t.Fatalf("got the error %v and a process: %t, want none", err, c.hasProcess())
	}
	reopen()
	c.c.must(plugin.Update, "rotate-root", "") // it needs the stored password
}

func TestRestoreThatIsRefusedAfterItsDrainCutsNothing(t *testing.T) {
	c := newTestCluster(t)
	c.noGrace.Store(true)
	rotation := c.c.holdRotation()
	running, reopen, err := c.c.host.DrainAll(t.Context())
	if want := []string{"update p/rotate-root"}; err != nil || !slices.Equal(running, want) {
		t.Fatalf("got the running calls %q and %v, want %q", running, err, want)
	}
	reopen()
	c.outside.Release()
	if err := <-rotation; err != nil {
		t.Errorf("the rotation has failed: %v", err)
	}
}

func TestDrainDoesNotWaitForALostOwner(t *testing.T) {
	c := newTestCluster(t)
	lost := c.node(c.owner().Node)
	lost.cutOff.Store(true)
	defer lost.cutOff.Store(false)
	if cut := c.disable(); len(cut) != 1 || !strings.Contains(cut[0], "node "+lost.id) || c.owner().Node != "" {
		t.Errorf("got the cut calls %q and the owner %+v, want the name of a deposed node", cut, c.owner())
	}
}

func TestLeaderEndsTheDrainsThatNobodyEnds(t *testing.T) {
	owners := []fsm.PluginOwner{
		{Mount: "open"}, {Mount: "of an earlier leader", Drain: 5}, {Mount: "restoring", Drain: 20},
		{Mount: "disabled", Drain: 6, Disabled: true},
	}
	w, start := drainWatch{begun: 10}, time.Now()
	for _, step := range []struct {
		after time.Duration
		want  []fsm.PluginOwner
	}{{0, owners[1:2]}, {drainTimeout, owners[1:2]}, {maxDrainTime + 1, owners[1:]}} {
		if got := w.overdue(owners, start.Add(step.after)); !slices.Equal(got, step.want) {
			t.Errorf("after %s: got %+v, want %+v", step.after, got, step.want)
		}
	}
}
