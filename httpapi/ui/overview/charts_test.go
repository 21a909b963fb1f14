package overview

import (
	"slices"
	"testing"
)

func TestBurstIsOneBarOfItsSize(t *testing.T) {
	l := layer{Values: []*uint64{nil, new(uint64(0)), new(uint64(172)), new(uint64(0)), new(uint64(1)), new(uint64(100))}}
	c := chart{Layers: []layer{l}}
	got := append(c.Ticks(), c.Path(l), c.Figure(l), c.Caption("second"), l.List())
	want := []string{"200", "100", "0", "M2 100V14H3V100ZM4 100V99H5V50H6V100Z", "273", "Peak 172 per second", ",0,172,0,1,100"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAxisHasRoundLabels(t *testing.T) {
	for _, tc := range []struct {
		peak    uint64
		latency bool
		want    []string
	}{
		{0, false, []string{"2", "1", "0"}}, {1000, false, []string{"1,000", "500", "0"}}, {45_000, false, []string{"60k", "30k", "0"}},
		{0, true, []string{"0.1 ms", "0.05 ms", "0"}}, {1_500_000, true, []string{"2 s", "1 s", "0"}},
	} {
		c := chart{Latency: tc.latency, Layers: []layer{{Values: []*uint64{&tc.peak}}}}
		if got := c.Ticks(); !slices.Equal(got, tc.want) {
			t.Errorf("peak %d: got %q, want %q", tc.peak, got, tc.want)
		}
	}
}
