package slowleader

import (
	"context"
	"sync"
	"time"
)

// maxOpenSurveys limits the surveys that wait for reports at the same time.
const maxOpenSurveys = 3

// confirm repeats a survey until the leader is fast enough, or until a survey that began after the
// given period still finds it slow. Trouble that is shorter than the period cannot affect that last
// survey. least is the cost of a write below which no leader is slow.
//
// confirm makes two allowances for lost packets. They delay reports, so a survey waits only half a
// period for the previous one. They also strike at random, so one survey after the first may find
// the leader not quite slow without ending the series.
func confirm(
	ctx context.Context, period, least time.Duration, survey func(context.Context) verdict,
) (v verdict, slow bool) {
	var surveying sync.WaitGroup
	defer surveying.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type openSurvey struct {
		decisive bool
		verdict  chan verdict
	}
	var open []openSurvey        // the oldest is the first
	var overdue <-chan time.Time // nil after the newest survey has had half a period
	start := time.Now()
	first := true   // no verdict has arrived yet
	missed := false // a survey has found the leader not quite slow
	for {
		mayOverlap := overdue == nil && len(open) < maxOpenSurveys
		if len(open) == 0 || mayOverlap {
			s := openSurvey{decisive: time.Since(start) >= period, verdict: make(chan verdict, 1)}
			surveying.Go(func() { s.verdict <- survey(ctx) })
			open = append(open, s)
			overdue = time.After(period / 2)
		}
		select {
		case <-overdue:
			overdue = nil
		case v = <-open[0].verdict:
			slow = v.leaderIsSlow(least)
			if slow && open[0].decisive {
				return v, true
			}
			if !slow {
				clearlyFast := v.own < least/2
				if first || missed || clearlyFast {
					return v, false
				}
				missed = true
			}
			first = false
			open = open[1:]
		}
	}
}
