package failure

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// killMoment says when the leader dies during a request.
type killMoment string

const (
	// killServing loses the response, so either outcome is allowed.
	killServing killMoment = "while it serves the request"
	// killForwarded makes a follower send the request again.
	killForwarded killMoment = "while a follower forwards the request"
	// killAcknowledged may leave followers that do not know of the commit.
	killAcknowledged killMoment = "right after its response"
)

// callAndKillLeader sends a request and kills the leader. The status is 0 if the response is lost.
func (c *cluster) callAndKillLeader(when killMoment, method, path string, body any) (status int, killed *grovetest.Node) {
	leader := c.AwaitLeader()
	via := leader
	if when == killForwarded {
		via = c.Nodes[(slices.Index(c.Nodes, leader)+1)%len(c.Nodes)]
	}
	begin := time.Now()
	c.AwaitStatus(200, via, "POST", "auth/token/create", c.Root, nil)
	writeTime := time.Since(begin)
	done := make(chan struct{})
	go func() {
		defer close(done)
		a, _ := e2etest.Call(via, method, path, c.Root, body)
		status = a.Status
	}()
	if when == killAcknowledged {
		<-done
	} else {
		<-time.After(rand.N(writeTime)) // varies the moment; the checks hold for any
	}
	leader.Kill()
	<-done
	return status, leader
}

// readStatus repeats a read until the node can answer it.
func (c *cluster) readStatus(nd *grovetest.Node, path, token string) (status int) {
	c.Await(nd.Name+" answers "+path, func() bool {
		a, err := e2etest.Call(nd, "GET", path, token, nil)
		status = a.Status
		return err == nil && status < 500
	})
	return status
}

// filterAction is a write, and the reads that show its effect.
type filterAction struct {
	method, path  string
	body          any
	readPath      string
	readers       []string // tokens
	before, after int      // status of each read
}

// statuses returns the distinct statuses of an action's reads on all running nodes.
func (c *cluster) statuses(a filterAction) (all []int) {
	for _, nd := range c.Nodes {
		for _, token := range a.readers {
			if nd.Running() {
				all = append(all, c.readStatus(nd, a.readPath, token))
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// checkAtomic kills the leader during an action, and checks that all nodes show the whole effect or
// none. The action has taken effect when it returns.
func (c *cluster) checkAtomic(when killMoment, a filterAction) {
	status, killed := c.callAndKillLeader(when, a.method, a.path, a.body)
	name := fmt.Sprintf("%s %s, leader killed %s: status %d", a.method, a.path, when, status)
	acknowledged := status/100 == 2
	if !acknowledged { // a later write on each node settles a command that is still under way
		for _, nd := range c.Nodes {
			if nd != killed {
				c.AwaitStatus(200, nd, "POST", "auth/token/create", c.Root, nil)
			}
		}
	}
	got := c.statuses(a)
	applied, notApplied := slices.Equal(got, []int{a.after}), slices.Equal(got, []int{a.before})
	if status/100 == 4 || applied == notApplied || acknowledged && !applied || status == 503 && applied {
		c.T.Fatalf("%s: reads got %v; %d means applied, %d not applied", name, got, a.after, a.before)
	}
	c.T.Logf("%s, applied: %t", name, applied)
	c.Restart(killed)
	if again := c.statuses(a); !slices.Equal(again, got) {
		c.T.Fatalf("%s: reads got %v after the restart, want %v", name, again, got)
	}
	c.Await("the repeated action takes effect", func() bool {
		if !applied {
			e2etest.Call(killed, a.method, a.path, c.Root, a.body) // the reads show the outcome
		}
		return applied || slices.Equal(c.statuses(a), []int{a.after})
	})
}

// TestFilterActionsThroughLeaderKills checks that a lock, its removal, a notice and a revocation by
// filter happen completely or not at all, and hold on every node once they are acknowledged.
func TestFilterActionsThroughLeaderKills(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.AwaitFilterVersion()
	create := func(parent, team string) string {
		body := map[string]any{"ttl": "1h", "meta": map[string]string{"team": team}}
		return c.AwaitStatus(200, c.Nodes[0], "POST", "auth/token/create", parent, body).Text("auth", "client_token")
	}
	const self = "auth/token/lookup-self"
	bystander := filterAction{readPath: self, readers: []string{create(c.Root, "other")}}
	for i, when := range []killMoment{killServing, killForwarded, killAcknowledged} {
		team := fmt.Sprint("team-", i)
		var members, children []string
		for range 15 {
			member := create(c.Root, team)
			members, children = append(members, member), append(children, create(member, "other"))
		}
		filter := fmt.Sprintf("meta.team == %q", team)
		lock, notice := "sys/grove/locks/"+team, "sys/grove/notices/"+team
		for _, a := range []filterAction{
			{"POST", lock, map[string]any{"filter": filter}, self, members, 200, 403},
			{"DELETE", lock, nil, self, members, 403, 200},
			{"POST", notice, map[string]any{"filter": filter, "before": "2h"}, notice, []string{c.Root}, 404, 200},
			{"POST", "sys/grove/tokens/revoke", map[string]any{"filter": filter}, self, slices.Concat(members, children), 200, 403},
		} {
			c.checkAtomic(when, a)
			if got := c.statuses(bystander); !slices.Equal(got, []int{200}) {
				t.Fatalf("after %s %s, a token of another team got %v, want 200", a.method, a.path, got)
			}
		}
	}
	c.Await("all replicas are equal", func() bool {
		a, err := e2etest.Call(c.Nodes[0], "POST", "sys/grove/check", c.Root, nil)
		data, _ := a.Body["data"].(map[string]any)
		return err == nil && data["ok"] == true
	})
}

// TestLockHoldsWhenAcknowledged changes a lock through each node, and reads at once on all.
func TestLockHoldsWhenAcknowledged(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.AwaitFilterVersion()
	token := c.Create(c.Nodes[0], c.Root, map[string]any{"meta": map[string]string{"team": "a"}})
	for i := range 30 {
		team, want := []string{"a", "b"}[i%2], []int{403, 200}[i%2]
		c.AwaitStatus(200, c.Nodes[i%3], "POST", "sys/grove/locks/l", c.Root, map[string]any{"filter": fmt.Sprintf("meta.team == %q", team)})
		got := c.statuses(filterAction{readPath: "auth/token/lookup-self", readers: []string{token}})
		if !slices.Equal(got, []int{want}) {
			t.Fatalf("with team %s locked, a token of team a got %v, want %d", team, got, want)
		}
	}
}
