package operator

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

const (
	// weekend is the length of an outage. It passes at once, because all clocks are set ahead by that much.
	weekend = 60 * time.Hour
	// watchedTTL is shorter than a weekend, and longer than a step.
	watchedTTL = 24 * time.Hour
	// returnDelay is the time between the returns of two members, in which the running ones compare their clocks.
	returnDelay = 3 * time.Second
)

// clockErrors are the differences between the clocks after an outage. Most exceed max_clock_skew, which is 10 seconds.
var clockErrors = []time.Duration{4 * time.Second, 15 * time.Second, 20 * time.Second, 45 * time.Second}

// watchedToken is a token of watchedTTL whose remaining life the run checks.
type watchedToken struct {
	secret    string
	requested time.Time
}

// returnOneByOne cuts the power for a weekend, and starts the members one after the other. One voter of the first
// quorum has a clock that is wrong by seconds until all have returned. The tokens that are issued meanwhile may lose
// that difference, but not the weekend.
func (r *run) returnOneByOne() {
	earlier := r.createWatchedToken()
	pauseCounts := !r.hasClockOffset() // otherwise it can pass for the correction of a clock
	stopped, running := r.stopped(), r.cutPower()
	returning := slices.Concat(r.pickSome(running, len(running)), stopped)
	voters := filter(returning, func(m *machine) bool { return r.voters[m.id] })
	wrong, difference := r.pick(voters[:r.quorum()]), clockErrors[r.rng.IntN(len(clockErrors))]
	r.ledger.beginLeap(weekend + difference)
	for _, m := range r.members {
		r.setClock(m, weekend)
	}
	if r.oneIn(2) {
		r.setClock(wrong, weekend+difference)
	} else {
		r.setClock(wrong, weekend-difference)
	}

	var issued []watchedToken
	for _, m := range returning {
		r.start(m)
		r.awaitListener(m)
		if r.hasQuorum() {
			r.await(serviceTime, "every running member writes, whatever the clocks read", r.allWrite)
			issued = append(issued, r.createWatchedToken())
			if pauseCounts {
				r.checkOutlived(earlier)
			}
		}
		r.observe(returnDelay)
		r.checkRemainingLives(issued, difference)
	}
	r.setClock(wrong, weekend)
	r.observe(returnDelay)
	r.await(serviceTime, "no member warns of a clock", r.allClocksAgree)
	r.checkRemainingLives(issued, difference)
	r.correctClocks()
	r.checkRemainingLives(issued, difference)
}

func (r *run) createWatchedToken() watchedToken {
	requested := time.Now()
	response := r.accepted(http.MethodPost, "auth/token/create",
		map[string]any{"policies": "default", "ttl": watchedTTL.String()})
	r.logf("a token of %s is issued", watchedTTL)
	return watchedToken{response.Text("auth", "client_token"), requested}
}

// hasClockOffset reports whether cluster time is ahead of the clocks by a step back of an earlier step.
func (r *run) hasClockOffset() bool {
	milliseconds, _ := r.accepted(http.MethodGet, "sys/health", nil).Body["clock_offset_ms"].(float64)
	return time.Duration(milliseconds)*time.Millisecond > time.Minute
}

func (r *run) allClocksAgree() error {
	return inParallel(r.running(), func(m *machine) error {
		health := m.health()
		if warning := health.Text("clock_warning"); warning != "" {
			return fmt.Errorf("%s warns: %s", m, warning)
		}
		return wantOK(m, health)
	})
}

// checkOutlived checks that no member accepts a token from before the weekend.
func (r *run) checkOutlived(token watchedToken) {
	err := inParallel(r.running(), func(m *machine) error { return checkNoneWorks(m, []string{token.secret}) })
	if err != nil {
		r.failf("a token of %s has outlived an outage of %s: %v", watchedTTL, weekend, err)
	}
}

// checkRemainingLives checks that every running member accepts the tokens, and that none has lost more of its life
// than the difference of the clocks.
func (r *run) checkRemainingLives(tokens []watchedToken, difference time.Duration) {
	err := inParallel(r.running(), func(m *machine) error {
		var faults []error
		for _, token := range tokens {
			response := lookUpUntilVerdict(m, token.secret)
			age := time.Since(token.requested)
			data, _ := response.Body["data"].(map[string]any)
			seconds, _ := data["ttl"].(float64)
			lost := watchedTTL - age - time.Duration(seconds)*time.Second
			if response.Status != http.StatusOK {
				faults = append(faults, fmt.Errorf("%s answers after %s with %s", m, age.Round(time.Second), describe(response)))
			} else if lost > difference+timeTolerance {
				faults = append(faults, fmt.Errorf("%s has shortened it by %s", m, lost.Round(time.Second)))
			}
		}
		return errors.Join(faults...)
	})
	if err != nil {
		r.failf("a token of %s that was issued after the outage may lose only %s:\n%v", watchedTTL, difference, err)
	}
}
