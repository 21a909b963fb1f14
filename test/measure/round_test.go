package main

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/httpapi/client"
)

func TestRoundIsLengthenedUntilACallEndsInIt(t *testing.T) {
	errRefused := errors.New("refused")
	for _, tt := range []struct {
		name    string
		latency time.Duration
		callErr error
		rounds  int
		rate    samples
		want    error
	}{
		{"a fast call needs one round", 10 * time.Millisecond, nil, 1, samples{100}, nil},
		{"a slow call needs longer rounds", 300 * time.Millisecond, nil, 3, samples{2.5}, nil},
		{"a failed call is not repeated", 300 * time.Millisecond, errRefused, 1, nil, errRefused},
		{"the repeats end", time.Hour, nil, 9, nil, errRoundTooShort},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				call := func(context.Context, *client.Client) error {
					time.Sleep(tt.latency)
					return tt.callErr
				}
				l, rounds := lab{duration: 100 * time.Millisecond}, 0
				var got throughput
				err := l.lengthened(func(length time.Duration) error {
					rounds++
					return countCalls(t.Context(), nil, 1, call, length, &got)
				})
				if !errors.Is(err, tt.want) || rounds != tt.rounds || !slices.Equal(got.rate, tt.rate) {
					t.Errorf("got %v after %d rounds with the rates %v, want %v after %d with %v",
						err, rounds, got.rate, tt.want, tt.rounds, tt.rate)
				}
			})
		})
	}
}
