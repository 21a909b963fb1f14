package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCIDRsWithin(t *testing.T) {
	for _, c := range []struct {
		inner, outer string
		want         bool
	}{
		{"10.1.2.3 10.1.0.0/16", "10.1.9.9/16", true},
		{"10.1.2.3", "bad 10.1.2.3", true},
		{"10.1.2.3 2001:db8::1", "0.0.0.0/0 2001:db8::/32", true},
		{"10.0.0.0/8", "10.0.0.0/9 10.128.0.0/9", false},
		{"10.1.2.3", "::/0", false},
		{"::ffff:10.1.2.3", "0.0.0.0/0", false},
		{"bad", "0.0.0.0/0", false},
		{"10.1.2.3", "bad", false},
		{"10.1.2.3", "", true},
	} {
		if got := CIDRsWithin(strings.Fields(c.inner), strings.Fields(c.outer)); got != c.want {
			t.Errorf("%s within %s: got %t, want %t", c.inner, c.outer, got, c.want)
		}
	}
}

func TestCIDRsAreNotComparedPairByPair(t *testing.T) {
	var outer []string
	for i := range 25_000 {
		outer = append(outer, fmt.Sprintf("10.%d.%d.0/24", i/256, i%256))
	}
	inner, start := slices.Repeat(outer[len(outer)-1:], len(outer)), time.Now()
	if within, took := CIDRsWithin(inner, outer), time.Since(start); !within || took > 5*time.Second {
		t.Errorf("got %t after %v, want true after milliseconds", within, took)
	}
}
