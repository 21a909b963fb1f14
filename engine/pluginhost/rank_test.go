package pluginhost

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/test/plugintest"
	"github.com/tokengrove/grove/test/poll"
)

func TestOwnerThatCannotStartThePluginGivesItsMountUp(t *testing.T) {
	c := newTestCluster(t)
	script := fmt.Appendf(nil, "#!/bin/sh\nexec \"${0%%/*}/%s\"\n", plugintest.Command)
	for _, n := range []*testNode{c.a, c.b} {
		if err := os.WriteFile(filepath.Join(n.directory, "wrapper"), script, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	c.apply(&fsm.RegisterPlugin{Plugin: catalog.Plugin{
		Ref: catalog.Ref{Type: catalog.Secret, Name: "p"}, Command: "wrapper", SHA256: sha256.Sum256(script),
	}})
	c.c.pid()
	breakOwner := func() (broken string) {
		broken = c.owner().Node
		if err := os.Remove(filepath.Join(c.node(broken).directory, plugintest.Command)); err != nil {
			t.Fatal(err)
		}
		c.apply(&fsm.ReloadPlugins{Mounts: []string{testMount.Path}})
		return broken
	}
	broken := breakOwner()
	if c.c.pid(); c.owner().Node == broken {
		t.Fatalf("node %s still owns the mount", broken)
	}
	breakOwner()
	if _, err := c.c.call(plugin.Read, "config", ""); !hasCode(err, fsm.Unavailable) || !strings.Contains(err.Error(), "failed to start") {
		t.Errorf("got %v, want a 503 that names the failed start", err)
	}
}

func TestNonVoterOwnsAMountOnlyWhileNoVoterCan(t *testing.T) {
	c := newTestCluster(t)
	first := c.node(c.owner().Node)
	first.nonVoter.Store(true)
	poll.Until(t, "a voter to take the mount", func() bool {
		o := c.owner()
		return o.Node != "" && o.Node != first.id
	})
	c.node(c.owner().Node).host.Close()
	if c.c.pid(); c.owner().Node != first.id {
		t.Errorf("got the owner %+v, want the non-voter %s", c.owner(), first.id)
	}
}

func TestNodeWhoseStartHasFailedTakesAMountOnlyFromAFailingOwner(t *testing.T) {
	c := newTestCluster(t)
	other := c.a
	if c.owner().Node == other.id {
		other = c.b
	}
	s := other.host.supervisorOf(testMount.UUID)
	failure := startFailure{time.Now().Add(-failureMemory), new(s.placement())}
	s.mu.Lock()
	s.failure = failure
	s.mu.Unlock()
	for owner, want := range map[rank]bool{nonVoter: false, failing: true} {
		if got := s.answerOffer(&Call{Rank: owner}).Accepted; got != want {
			t.Errorf("the offer of an owner of rank %d: got accepted=%t, want %t", owner, got, want)
		}
	}
}
