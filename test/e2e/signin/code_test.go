package signin

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// race sends a code to each node twice, at the same moment.
func (c cluster) race(k code) []grovetest.Response {
	responses, gate := make([]grovetest.Response, 2*len(c.Nodes)), make(chan struct{})
	var clients sync.WaitGroup
	for i := range responses {
		clients.Go(func() {
			<-gate
			responses[i] = k.redeem(c.Nodes[i%len(c.Nodes)])
		})
	}
	close(gate)
	clients.Wait()
	return responses
}

func wonTokens(k code, responses []grovetest.Response) (tokens []accessToken) {
	for _, r := range responses {
		if r.Status == http.StatusOK {
			tokens = append(tokens, k.tokenIn(r))
		}
	}
	return tokens
}

func TestCodeWorksOnceIn200Races(t *testing.T) {
	t.Parallel()
	const races = 200
	const perLogin = 10 // a login keeps only its newest sign-ins, which would hide a second token
	c := start(t, anyResource)
	var logins []login
	wins := map[string]int{}
	for i := range races {
		if i%perLogin == 0 {
			logins = append(logins, c.logIn("amy"))
		}
		amy := logins[i/perLogin]
		k := c.authorize(c.Nodes[i%3], amy, c.kinds()[i%2])
		responses := c.race(k)
		losers := slices.DeleteFunc(slices.Clone(responses), func(r grovetest.Response) bool { return !isRefusedCode(r) })
		if len(wonTokens(k, responses)) != 1 || len(losers) != len(responses)-1 {
			t.Fatalf("race %d: got %v, want one token, and invalid_grant for all others", i, responses)
		}
		winner := slices.IndexFunc(responses, func(r grovetest.Response) bool { return r.Status == http.StatusOK })
		wins[c.Nodes[winner%3].Name]++
	}
	for i, amy := range logins {
		if got := c.countAccessTokens(amy); got != perLogin {
			t.Errorf("login %d has %d access tokens, want %d", i, got, perLogin)
		}
	}
	t.Logf("the races were won at these nodes: %v", wins)
}

// raced is a code below a login of its own, with the tokens that clients have got for it.
type raced struct {
	login  login
	code   code
	issued time.Time // before the request
	tokens []accessToken
}

// TestCodeWorksOnceThroughAFailover kills the leader while clients race for a series of codes. A client may
// lose its answer, so the tokens below each login are counted too.
func TestCodeWorksOnceThroughAFailover(t *testing.T) {
	t.Parallel()
	const before, during, after = 4, 12, 4
	c := start(t, anyResource)
	var all []*raced
	for i := range before + during + after {
		r := &raced{login: c.logIn("amy"), issued: time.Now()}
		r.code = c.authorize(c.Nodes[i%3], r.login, c.kinds()[i%2])
		all = append(all, r)
	}
	race := func(r *raced) { r.tokens = append(r.tokens, wonTokens(r.code, c.race(r.code))...) }
	for _, r := range all[:before] {
		race(r)
	}

	leader, finished := c.AwaitLeader(), make(chan struct{}, during)
	var clients sync.WaitGroup
	for series := range slices.Chunk(all[before:before+during], during/3) {
		clients.Go(func() {
			for _, r := range series {
				race(r)
				finished <- struct{}{}
			}
		})
	}
	<-finished
	leader.Kill()
	clients.Wait()
	c.AwaitLeader()
	c.Restart(leader)
	c.AwaitVoters(3)

	lostAnswers := 0
	for i, r := range all {
		race(r)
		mayHaveExpired := time.Since(r.issued) >= time.Minute
		mayLoseAnswer := i >= before && i < before+during
		switch stored := c.countAccessTokens(r.login); {
		case stored > 1 || len(r.tokens) > stored:
			t.Errorf("code %d: clients have got %d tokens and the cluster stores %d, want one", i, len(r.tokens), stored)
		case stored == 0 && !mayHaveExpired:
			t.Errorf("code %d was lost in the failover", i)
		case len(r.tokens) < stored && !mayLoseAnswer:
			t.Errorf("code %d has made a token that no client has got", i)
		case len(r.tokens) < stored:
			lostAnswers++
		}
		c.wantRefusedCode(fmt.Sprint("code ", i), r.code)
		c.wantAccepted(true, "after the failover", r.tokens...)
	}
	t.Logf("%d of %d codes have made a token whose answer was lost", lostAnswers, len(all))
}

// TestNoWayBackReturnsACode goes back to a state in which codes were still unused.
func TestNoWayBackReturnsACode(t *testing.T) {
	t.Parallel()
	first := start(t, anyResource)
	site := first.NewSite()
	for _, way := range e2etest.WaysBack {
		amy := first.logIn("amy")
		tokens := first.obtainEachKind(amy)
		var spent, unused []code
		issued := time.Now()
		for _, resource := range first.kinds() {
			spent = append(spent, first.authorize(first.Nodes[0], amy, resource))
			unused = append(unused, first.authorize(first.Nodes[1], amy, resource))
		}
		goBack := way.Mark(site)
		for _, k := range spent {
			first.mustRedeem(first.Nodes[2], k)
		}

		c := cluster{goBack(amy.token), first.resource}
		for i := range spent {
			c.wantRefusedCode(way.Name+": a spent code", spent[i])
			c.wantRefusedCode(way.Name+": an unused code", unused[i])
		}
		if age := time.Since(issued); age >= time.Minute {
			t.Logf("THE %s PROVES NOTHING ABOUT CODES: they were %s old, and may have expired", way.Name, age)
		}
		c.wantAccepted(true, "after the "+way.Name, tokens...)
		c.wantAccepted(true, "for new codes after the "+way.Name, c.obtainEachKind(amy)...)
	}
}
