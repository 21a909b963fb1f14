package failure

import (
	"flag"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/sample"
)

var (
	raceTokens = flag.Int("race.tokens", sample.Size(1000, 5), "tokens of five uses")
	raceKills  = flag.Int("race.kills", 10, "how often the leader is killed")
)

const (
	raceClients = 16
	raceUses    = 5
)

// tally counts the outcomes of the requests with one token.
type tally struct {
	granted atomic.Int64 // 200
	cut     atomic.Int64 // the connection broke, so the outcome is unknown
}

// TestFiveUsesThroughTenLeaders lets 16 clients on three nodes race on tokens of five uses
// while the leader is killed and restarted, again and again. Promise P1: never more than five.
// Promise P2: never fewer, but for uses whose own client was cut off. Promise P10: clients
// of surviving nodes see no error at all.
func TestFiveUsesThroughTenLeaders(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	var granted, cut int64
	for round := range *raceKills {
		tokens := c.fiveUseTokens(*raceTokens / *raceKills)
		tallies := make([]tally, len(tokens))
		c.race(tokens, tallies)
		for i := range tallies {
			g, x := tallies[i].granted.Load(), tallies[i].cut.Load()
			granted, cut = granted+g, cut+x
			if g > raceUses || g+x < raceUses {
				t.Errorf("round %d token %d: %d uses granted, %d clients cut off, want %d", round, i, g, x, raceUses)
			}
		}
		c.AwaitVoters(3)
	}
	t.Logf("%d tokens, %d leaders killed: %d uses granted, %d requests cut off with their node", *raceTokens, *raceKills, granted, cut)
}

func (c *cluster) fiveUseTokens(n int) []string {
	c.T.Helper()
	tokens := make([]string, n)
	for i := range tokens {
		tokens[i] = c.Create(c.Nodes[i%len(c.Nodes)], c.Root, map[string]any{"policies": []string{"default"}, "ttl": "1h", "num_uses": raceUses})
	}
	return tokens
}

// race lets every client use every token until it is refused, kills the leader when a
// third of the uses are done, and restarts it.
func (c *cluster) race(tokens []string, tallies []tally) {
	var wg sync.WaitGroup
	var total atomic.Int64
	var victim atomic.Pointer[grovetest.Node]
	third := make(chan struct{})
	var once sync.Once
	for w := range raceClients {
		wg.Go(func() {
			at := w
			for _, i := range rand.Perm(len(tokens)) {
				at = c.useUp(tokens[i], &tallies[i], at, &victim)
				if total.Add(1) >= int64(len(tokens)*raceClients/3) {
					once.Do(func() { close(third) })
				}
			}
		})
	}
	<-third
	l := c.AwaitLeader()
	victim.Store(l)
	l.Kill()
	if err := l.Start(); err != nil {
		c.T.Error(err)
	}
	wg.Wait()
}

// useUp uses a token until it is refused and returns the node to go on with. Only the
// clients of the killed node may see a broken connection; they move on to the next node.
func (c *cluster) useUp(token string, ta *tally, at int, victim *atomic.Pointer[grovetest.Node]) int {
	for {
		nd := c.Nodes[at%len(c.Nodes)]
		a, err := e2etest.Call(nd, "GET", "auth/token/lookup-self", token, nil)
		switch {
		case err == nil && a.Status == 200:
			ta.granted.Add(1)
		case err == nil && a.Status == 403:
			return at
		case nd == victim.Load():
			if err != nil || a.Status == 500 {
				ta.cut.Add(1) // 500: the node said itself that it does not know
			}
			at++
		default:
			c.T.Errorf("%s survived, but answered: %v %d %s", nd.Name, err, a.Status, a.Raw)
			at++
		}
	}
}
