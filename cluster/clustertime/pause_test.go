package clustertime

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

const (
	hour = time.Hour
	year = 365 * 24 * hour
	noon = token.Instant(1_800_000_000 * time.Second)
)

// event sets the clock of a sole voter. If off is not 0, the voter is switched off for that long meanwhile.
type event struct{ off, wrongBy time.Duration }

func soleVoter(wall token.Instant) Round {
	return Round{Readings: []Reading{{Wall: wall}}, Quorum: 1, Limit: time.Second, Own: wall}
}

// lastAdvance returns by how much the last event advances cluster time.
func lastAdvance(log Log, events []event) (advance time.Duration) {
	truth := noon
	c, _ := Clock{}.Follow(0, log)
	for _, e := range append([]event{{}}, events...) {
		if truth = truth.Add(e.off); e.off > 0 {
			c, _ = Clock{}.Follow(0, log)
		}
		c = c.Compare(0, soleVoter(truth.Add(e.wrongBy)))
		advance = c.Now(0).Sub(log.Stamp)
		log = Log{Stamp: c.Now(0), Calendar: c.Calendar()}
		c, _ = c.Follow(0, log)
	}
	return advance
}

func TestAPauseCountsAndACorrectionDoesNot(t *testing.T) {
	for name, tc := range map[string]struct {
		events []event
		want   time.Duration
	}{
		"back, corrected while off":               {[]event{{0, -10 * hour}, {time.Minute, 0}}, time.Minute},
		"back, boots ten minutes slow":            {[]event{{0, -10 * hour}, {time.Minute, -10 * time.Minute}}, 0},
		"1970, boots a year behind":               {[]event{{0, -57 * year}, {time.Minute, -year}}, 0},
		"stays back, off for seconds":             {[]event{{0, -year}, {15 * time.Second, -year}}, 15 * time.Second},
		"back by less than a pause":               {[]event{{60 * hour, 0}, {0, -10 * hour}, {hour, 0}}, hour},
		"back by more than a pause":               {[]event{{8 * hour, 0}, {0, -10 * hour}, {hour, 0}}, hour},
		"healed, off for long":                    {[]event{{0, 10 * hour}, {}, {12 * hour, 0}}, 12 * hour},
		"healed after a wrong boot":               {[]event{{hour, 10 * hour}, {}, {12 * hour, 0}}, 12 * hour},
		"healed after a restart in between":       {[]event{{0, 10 * hour}, {time.Minute, 10 * hour}, {time.Minute, 0}, {12 * hour, 0}}, 12 * hour},
		"healed after an outage":                  {[]event{{0, 10 * hour}, {15 * time.Minute, 10 * hour}, {}, {8 * hour, 0}}, 8 * hour},
		"healed, boots ahead again":               {[]event{{0, 10 * hour}, {}, {time.Minute, 10 * hour}}, time.Minute},
		"slow after a pause, corrected while off": {[]event{{9 * hour, 0}, {0, -8 * hour}, {time.Minute, 0}}, time.Minute},
		"healed, ahead again":                     {[]event{{0, 10 * hour}, {}, {0, 10 * hour}}, 0},
		"healed twice, off for long":              {[]event{{0, 10 * hour}, {}, {0, 3 * hour}, {}, {12 * hour, 0}}, 12 * hour},
		"healed, back, corrected while off":       {[]event{{0, 10 * hour}, {}, {time.Second, 0}, {0, -10 * hour}, {hour, 0}}, hour},
	} {
		if got := lastAdvance(Log{Stamp: noon}, tc.events); got != tc.want {
			t.Errorf("%s: time has advanced by %v, want %v", name, got, tc.want)
		}
	}
}

func TestAPauseCountsAfterAStartWithALogThatIsAhead(t *testing.T) {
	if got := lastAdvance(Log{Stamp: noon.Add(10 * hour)}, []event{{12 * hour, 0}}); got != 12*hour {
		t.Errorf("time has advanced by %v, want 12h", got)
	}
}

func TestAVoterTakesTheTimeOfANonVoterThatHasKeptRunning(t *testing.T) {
	c, _ := Clock{}.Follow(0, Log{Stamp: noon})
	round := soleVoter(noon.Add(-10 * hour))
	round.NonVoters = []Report{{}, {Now: noon.Add(hour), Known: true}}
	if got := c.Compare(0, round).Now(0).Sub(noon); got != hour {
		t.Errorf("time has advanced by %v, want 1h", got)
	}
}

func TestWhatAMajorityHasReachedCountsWithoutAgreement(t *testing.T) {
	const weekend = 60 * hour
	setBack := token.Calendar{}.With(token.Era{From: noon, Offset: 30 * year})
	for name, tc := range map[string]struct {
		calendar         token.Calendar
		clocks           []time.Duration // after noon
		counted, inDoubt time.Duration
	}{
		"clocks 20 s apart":       {clocks: []time.Duration{weekend, weekend + 20*time.Second}, counted: weekend, inDoubt: 20 * time.Second},
		"one clock far ahead":     {clocks: []time.Duration{weekend, weekend + year}, counted: weekend, inDoubt: year},
		"one clock in 1970":       {clocks: []time.Duration{weekend, -57 * year}, inDoubt: weekend},
		"three that differ":       {clocks: []time.Duration{hour, weekend, weekend + hour}, counted: weekend, inDoubt: hour},
		"no majority answers":     {clocks: []time.Duration{weekend}, inDoubt: weekend},
		"decades, with an offset": {calendar: setBack, clocks: []time.Duration{-10 * year, -9 * year}, inDoubt: year},
	} {
		round := Round{Quorum: 2, Limit: 10 * time.Second, Own: noon.Add(tc.clocks[0])}
		for _, clock := range tc.clocks {
			round.Readings = append(round.Readings, Reading{Wall: noon.Add(clock)})
		}
		c, _ := Clock{}.Follow(0, Log{Stamp: noon, Calendar: tc.calendar})
		c = c.Compare(0, round).Compare(0, round)
		if counted := c.Now(0).Sub(noon); counted != tc.counted || c.Doubt() != (Doubt{Since: noon, Pause: tc.inDoubt}) {
			t.Errorf("%s: %v count and %+v is in doubt, want %v and %v", name, counted, c.Doubt(), tc.counted, tc.inDoubt)
		}
	}
}

func TestClocksThatDisagreeMoveNothingWithoutAPause(t *testing.T) {
	c, _ := Clock{}.Follow(0, Log{Stamp: noon})
	round := Round{Readings: []Reading{{Wall: noon.Add(hour)}, {Wall: noon.Add(2 * hour)}}, Quorum: 2, Limit: time.Second}
	if got := c.Compare(0, soleVoter(noon)).Compare(0, round).Now(0).Sub(noon); got != 0 {
		t.Errorf("time has advanced by %v, want 0", got)
	}
}

func TestANewEpochForgetsTheTimeAndIgnoresPeersOfTheOldOne(t *testing.T) {
	ahead := noon.Add(10 * hour)
	old, _ := Clock{}.Follow(0, Log{Stamp: ahead})
	old = old.Compare(0, soleVoter(noon))

	c, changed := old.Follow(0, Log{Stamp: noon.Add(-time.Minute), Epoch: 1})
	round := soleVoter(noon)
	round.NonVoters = []Report{old.Report(0)}
	if c = c.Compare(0, round); !changed || c.Now(0) != noon || c.RealNow(0) != noon {
		t.Errorf("changed: %v; got a cluster time %v and a real time %v after noon, want both at noon",
			changed, c.Now(0).Sub(noon), c.RealNow(0).Sub(noon))
	}
}

func TestClocksThatDisagreeDoNotMoveANewEpoch(t *testing.T) {
	c, _ := Clock{}.Follow(0, Log{Stamp: noon})
	c, _ = c.Compare(0, soleVoter(noon)).Follow(0, Log{Stamp: noon, Epoch: 1})
	readings := []Reading{{Wall: noon}, {Wall: noon.Add(2 * hour)}, {Wall: noon.Add(5 * hour)}}
	c = c.Compare(0, Round{Readings: readings, Quorum: 2, Limit: time.Second, Own: noon})
	if c.Now(0) != noon || c.Doubt() != (Doubt{}) {
		t.Errorf("got a time %v after noon and the doubt %+v, want noon without a doubt", c.Now(0).Sub(noon), c.Doubt())
	}
}
