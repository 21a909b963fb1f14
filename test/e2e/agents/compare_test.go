package agents

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

var (
	firstSeed     = flag.Uint64("agents.seed", 1, "the first seed")
	seeds         = flag.Uint64("agents.seeds", 2, "the number of seeds")
	fixedTTL      = flag.Duration("agents.ttl", 4*time.Second, "the TTL of all seeds; 0: each seed chooses 12 to 24 seconds")
	subjectBinary = flag.String("agents.subject", "", "absolute path of the agent to judge; default: the server's binary")
	peerBinary    = flag.String("agents.peer", "", "absolute path of an agent that runs beside the subject")
	outFolder     = flag.String("agents.out", "", "absolute path of an empty folder that keeps the files and logs of the agents")
)

// startInterval spreads the starts of the scenarios, which would otherwise compete for the processors.
const startInterval = time.Second

func TestMain(m *testing.M) { e2etest.Main(m) }

// startServer also returns the agent to judge.
func startServer(t *testing.T) (server, entrant) {
	s := server{e2etest.Start(t, 1)}
	s.mountEngines()
	if *subjectBinary != "" {
		return s, entrant{"subject", *subjectBinary}
	}
	return s, entrant{"subject", s.Nodes[0].Binary}
}

// TestSeededScenarios plays the seeds side by side. With -v, it prints the scenarios and the table.
func TestSeededScenarios(t *testing.T) {
	t.Parallel()
	s, subject := startServer(t)
	entrants := []entrant{subject}
	if *peerBinary != "" {
		entrants = append(entrants, entrant{"peer", *peerBinary})
	}
	outcomes := make([]outcome, *seeds)
	var running sync.WaitGroup // t.Parallel would limit the number of scenarios, which mostly wait
	for i := range outcomes {
		o := &outcomes[i]
		o.scenario = seededScenario(*firstSeed+uint64(i), *fixedTTL)
		t.Log(o.scenario)
		running.Go(func() {
			time.Sleep(time.Duration(i) * startInterval)
			t.Run(o.name, func(t *testing.T) {
				o.results = play(t, s, o.scenario, entrants...)
				checkReplacements(t, o.scenario, o.results[0])
				if totals := each(o.results, result.total); verdictOf(totals) == more {
					t.Errorf("got %s dead seconds, want at most the peer's %s", totals[0].dead, totals[1].dead)
				}
			})
		})
	}
	running.Wait()
	fmt.Fprint(t.Output(), table(slices.DeleteFunc(outcomes, func(o outcome) bool { return o.results == nil })))
}
