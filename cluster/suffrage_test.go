package cluster_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/harness"
)

func TestPromoteAndDemote(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 2)
	n := c.Add("n3", harness.NonVoter)
	votes := func() bool {
		voters, _ := serverIDs(c.Leader())
		return slices.Contains(strings.Fields(voters), n.Name)
	}
	refused := func(why string, id func() string) {
		t.Helper()
		harness.Await(t, "a refusal with "+why, func() bool {
			err := c.Leader().DemotePeer(ctx, id())
			return err != nil && strings.Contains(err.Error(), why)
		})
	}
	harness.Await(t, "the promotion is accepted", func() bool { return n.PromotePeer(ctx, n.Name) == nil })
	harness.Await(t, "the node votes against its configuration", votes)
	refused("no node", func() string { return "unknown" })

	harness.Await(t, "the demotion is accepted", func() bool {
		if c.Leader() == n {
			c.HandOver()
		}
		return n.DemotePeer(ctx, n.Name) == nil
	})
	c.HandOver()
	harness.Await(t, "the next leader keeps the node from voting", func() bool {
		err := c.Leader().Promote(n.Name)
		if err == nil || votes() {
			t.Fatal("a demoted node was promoted")
		}
		return strings.Contains(err.Error(), "is a permanent non-voter")
	})
	awaitTokens(t, n, create(c, c.Leader(), 0))

	harness.Await(t, "the second promotion is accepted", func() bool { return n.PromotePeer(ctx, n.Name) == nil })
	harness.Await(t, "the node votes again", votes)
	refused("is the leader", func() string { return c.Leader().Name })
	dead := c.Followers()[0]
	dead.Kill()
	refused("no majority", func() string {
		for _, name := range []string{"n1", "n2", "n3"} {
			if name != dead.Name && name != c.Leader().Name {
				return name
			}
		}
		return ""
	})
}
