package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/bench"
)

// errRoundTooShort reports a round in which no request has ended, so that it has no rate.
var errRoundTooShort = errors.New("no request has ended within the round")

// longestRound limits the repeats of a round: a server that answers nothing for so long is broken.
const longestRound = 30 * time.Second

// lengthened runs one round of a load. On a busy machine, a short round can pass before its first
// response. Such a round is repeated with twice the length, so that a stall fails no experiment.
func (l *lab) lengthened(round func(length time.Duration) error) error {
	for length := l.duration; ; length *= 2 {
		err := round(length)
		if !errors.Is(err, errRoundTooShort) || 2*length > longestRound {
			return err
		}
		l.repeatedRounds++
	}
}

// benchRound runs one round of a workload at full speed, after a warm-up.
func (l *lab) benchRound(ctx context.Context, t target, ld load, flags ...string) (r result, err error) {
	err = l.lengthened(func(length time.Duration) error {
		r, err = l.bench(ctx, t, ld.workload, slices.Concat(flags, []string{
			"-clients=" + strconv.Itoa(ld.clients), "-duration=" + length.String(), "-warmup=" + (length / 4).String(),
		})...)
		if err == nil && r.Rate == 0 || err != nil && strings.Contains(err.Error(), bench.ErrNothingMeasured.Error()) {
			return errRoundTooShort
		}
		return err
	})
	return r, err
}
