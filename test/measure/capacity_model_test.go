package main

import (
	"math"
	"testing"
)

func TestEstimateNamesTheFirstLimit(t *testing.T) {
	var c costs
	c[atLeader][atLeader].seconds = 40e-6
	c[atFollower][atLeader].seconds = 10e-6
	c[atFollower][atFollower].seconds = 35e-6
	c[atNonVoter][atFollower].seconds = 5e-6
	c[atFollower][atGenerator].seconds = 50e-6
	for _, test := range []struct {
		voters, cores int
		rate          float64
		limit         string
	}{
		{3, 2, 2 / 20e-6, "leader"}, // (40 + 2 × 10) / 3
		{5, 2, 2 / 21e-6, "leader"}, // (40 + 4 × 10) / 5, and 5 for the fourth peer
		{3, 16, 1 / 5e-6, "apply"},
	} {
		if rate, limit := c.estimate(test.voters, test.cores); math.Abs(rate-test.rate) > 1 || limit != test.limit {
			t.Errorf("%+v: got %.0f, %s", test, rate, limit)
		}
	}
	if got, want := c.onOneMachine(3, 2), 2/(20e-6+2*15e-6+50e-6); math.Abs(got-want) > 1 {
		t.Errorf("on one machine: got %.0f, want %.0f", got, want)
	}
}
