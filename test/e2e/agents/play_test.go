package agents

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/poll"
)

// fileResult holds the measurements of one credential in a trial.
type fileResult struct {
	record
	issued, commands int
}

// result holds the measurements of a trial.
type result struct {
	files    []fileResult // in the order of the scenario's roles
	requests int
}

// play runs a scenario with all entrants at the same time, and returns their results. The scenario
// starts when every agent has delivered its first credentials.
func play(t *testing.T, s server, sc scenario, entrants ...entrant) []result {
	ctx, stopApplications := context.WithCancel(t.Context())
	var applications, running sync.WaitGroup
	defer applications.Wait()
	defer stopApplications()

	var trials []*trial
	for _, e := range entrants {
		trials = append(trials, newTrial(t, s, sc, e))
	}
	for _, tr := range trials {
		tr.startAgent()
		t.Cleanup(func() { <-tr.exited })
		for _, r := range sc.roles {
			if r.fromListener != nil {
				applications.Go(func() { tr.askListener(ctx, r.credential) })
			}
		}
	}
	for _, tr := range trials {
		poll.Until(t, tr.name+" delivers all credentials", func() bool { return tr.hasAllFiles() || tr.hasExited() })
		if tr.hasExited() {
			t.Fatalf("the agent of %s does not start: %s", tr.name, tr.agent.ProcessState)
		}
	}

	start, results := time.Now(), make([]result, len(trials))
	for i, tr := range trials {
		results[i].files = make([]fileResult, len(sc.roles))
		for j, r := range sc.roles {
			running.Go(func() { results[i].files[j].record = tr.watch(r.credential, start) })
		}
		running.Go(func() {
			for _, e := range sc.events {
				time.Sleep(time.Until(start.Add(e.at)))
				tr.log.Printf("event at %s: %s", e.at, e.text)
				e.apply(tr)
			}
		})
	}
	running.Wait()
	for i, tr := range trials {
		tr.stopAgent(syscall.SIGKILL)
		tr.count(&results[i])
	}
	return results
}
