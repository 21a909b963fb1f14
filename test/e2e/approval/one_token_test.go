package approval

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/sample"
)

// race sends two collections to each node at once, and returns the tokens of the winners.
func (c *cluster) race(requester person, id string) (tokens []string) {
	c.T.Helper()
	nodes := slices.Repeat(c.Nodes, 2)
	responses, errs := make([]grovetest.Response, len(nodes)), make([]error, len(nodes))
	var running sync.WaitGroup
	for i, nd := range nodes {
		running.Go(func() { responses[i], errs[i] = e2etest.Call(nd, "POST", collectPath(id), requester.token, nil) })
	}
	running.Wait()
	for i, r := range responses {
		switch r.Status {
		case 200:
			tokens = append(tokens, r.Text("auth", "client_token"))
		case 404:
		default:
			c.T.Fatalf("a collection at %s: got %d %s, %v, want 200 or 404", nodes[i].Name, r.Status, r.Raw, errs[i])
		}
	}
	return tokens
}

func TestApprovalYieldsOneTokenInRaces(t *testing.T) {
	t.Parallel()
	c, races := start(t), sample.Size(200, 4)
	ivy, bob := c.newPerson("ivy"), c.newPerson("bob")
	for i := range races {
		id := c.ask(ivy, "1h")
		c.approve(bob, id)
		tokens := c.race(ivy, id)
		if len(tokens) != 1 {
			t.Fatalf("race %d has %d winners, want 1", i, len(tokens))
		}
		c.wantRead(200, secretPath, tokens[0])
	}
	c.wantCollected(ivy, races)
	c.wantEqualReplicas()
	t.Logf("each of %d races had one winner", races)
}

// The numbers of steps that a request has taken.
const (
	notAsked = iota
	asked
	approved
	collected
)

var stageNames = []string{"not asked", "asked", "approved", "collected"}

// trial is the request of one person. The cluster goes back from one of its stages to that or an earlier one.
type trial struct {
	requester        person
	atMark, atReturn int
	stage            int
	id, token        string
}

func (c *cluster) advance(tr *trial, approver person, stage int) {
	c.T.Helper()
	for ; tr.stage < stage; tr.stage++ {
		switch tr.stage {
		case notAsked:
			tr.id = c.ask(tr.requester, "1h")
		case asked:
			c.approve(approver, tr.id)
		case approved:
			tr.token = c.collect(tr.requester, tr.id)
		}
	}
}

func TestApprovalYieldsOneTokenWithEveryWayBack(t *testing.T) {
	t.Parallel()
	c := start(t)
	site, approver := c.NewSite(), c.newPerson("bob")
	for w, way := range e2etest.WaysBack {
		var trials []*trial
		var logins []string
		for atReturn := asked; atReturn <= collected; atReturn++ {
			for atMark := notAsked; atMark <= atReturn; atMark++ {
				if way.KeepsWrites && atMark != atReturn {
					continue
				}
				tr := &trial{requester: c.newPerson(fmt.Sprintf("person-%d-%d-%d", w, atMark, atReturn)), atMark: atMark, atReturn: atReturn}
				c.advance(tr, approver, atMark)
				trials, logins = append(trials, tr), append(logins, tr.requester.token)
			}
		}
		goBack := way.Mark(site)
		for _, tr := range trials {
			c.advance(tr, approver, tr.atReturn)
		}
		c.Driver = goBack(logins...)
		for _, tr := range trials {
			name := fmt.Sprintf("%s/from %s to %s", way.Name, stageNames[tr.atReturn], stageNames[tr.atMark])
			t.Run(name, func(t *testing.T) { c.forTest(t).verify(tr, approver) })
		}
		c.wantEqualReplicas()
	}
}

// verify requires that the request of a trial is gone, and that only a token from before the mark is left. The
// person can then ask again.
func (c *cluster) verify(tr *trial, approver person) {
	for range c.Nodes {
		c.post(404, approvePath, approver.token, fields{"id": tr.id})
	}
	if tokens := c.race(tr.requester, tr.id); len(tokens) > 0 {
		c.T.Errorf("the request has yielded %d tokens after the return, want none", len(tokens))
	}
	switch {
	case tr.atMark == collected:
		c.wantRead(200, secretPath, tr.token)
		c.wantCollected(tr.requester, 1)
	case tr.atReturn == collected:
		c.wantRead(403, secretPath, tr.token)
		fallthrough
	default:
		c.wantCollected(tr.requester, 0)
	}
	c.wantRead(200, secretPath, c.obtain(tr.requester, approver, "1h"))
}
