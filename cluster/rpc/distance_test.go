package rpc

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestDistanceGrowsOnlyIfPingsAgree(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pings []time.Duration // in milliseconds, after a first measurement; 0 fails
		from  time.Duration
		want  time.Duration
	}{
		"a nearby member needs one ping": {from: 1, pings: []time.Duration{9}, want: 0},
		"a longer way":                   {from: 1, pings: []time.Duration{75, 70, 90}, want: 70},
		"a shorter way":                  {from: 200, pings: []time.Duration{300, 70, 200}, want: 70},
		"lost packets":                   {from: 1, pings: []time.Duration{200, 600, 200}, want: 0},
		"a pause":                        {from: 70, pings: []time.Duration{5000, 70, 70}, want: 70},
		"a lost connection":              {from: 70, pings: []time.Duration{900, 0}, want: 70},
	} {
		var d distance
		d.measure(func() (time.Duration, error) { return c.from * time.Millisecond, nil })
		d.measure(func() (trip time.Duration, err error) {
			if trip, c.pings = c.pings[0]*time.Millisecond, c.pings[1:]; trip == 0 {
				err = net.ErrClosed
			}
			return trip, err
		})
		if got, want := d.get(), c.want*time.Millisecond; got != want || len(c.pings) > 0 {
			t.Errorf("%s: got %v with %d pings left, want %v", name, got, len(c.pings), want)
		}
	}
}

func TestDistanceIsMeasuredOnceInItsLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d distance
		if !d.claimMeasurement() || d.claimMeasurement() {
			t.Fatal("want exactly one first measurement")
		}
		d.measure(func() (time.Duration, error) { return 0, net.ErrClosed })
		if d.claimMeasurement() {
			t.Error("a failed measurement is repeated at once")
		}
		if <-time.After(distanceLifetime); !d.claimMeasurement() {
			t.Error("an old measurement is not repeated")
		}
	})
}
