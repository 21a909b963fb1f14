package core

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// MaxLife is the longest lifetime of a token or lease, from cluster version 1 on. Much longer ones
// would exceed the range of token.Instant, which ends in 2262.
const MaxLife = 100 * 365 * 24 * time.Hour

// TTLRules determine the remaining lifetime of a token or lease. Durations of 0 are unset.
type TTLRules struct {
	Increment   time.Duration // requested by this renewal
	TTL         time.Duration // requested at creation, or granted last
	Period      time.Duration
	ExplicitMax time.Duration
	Default     time.Duration // of the mount
	Max         time.Duration // of the mount
	Created     token.Instant // 0 for a new one
}

// Bounded returns the rules with all durations limited to MaxLife.
func (t TTLRules) Bounded() TTLRules {
	for _, d := range []*time.Duration{&t.Increment, &t.TTL, &t.Period, &t.ExplicitMax, &t.Default, &t.Max} {
		*d = min(*d, MaxLife)
	}
	return t
}

// GrantedTTL is the result of TTLRules. Asked and Max are set if the TTL was capped.
type GrantedTTL struct {
	TTL   time.Duration
	Asked time.Duration
	Max   time.Duration
	// PeriodCapped reports that the period exceeded Max.
	PeriodCapped bool
	// Until is the deadline: now + TTL, limited to creation + maximum.
	Until token.Instant
}

// Resolve computes the TTL at now. It returns false if the maximum lifetime has ended. It is pure,
// so that the proposer can predict the result of apply for its response.
func (t TTLRules) Resolve(now token.Instant) (GrantedTTL, bool) {
	start := t.Created
	if start == 0 {
		start = now
	}
	limit := MinNonZero(t.Max, t.ExplicitMax)
	var g GrantedTTL
	var end token.Instant
	if t.Period > 0 {
		g.TTL = t.Period
		if t.Period > limit && limit > 0 {
			g = GrantedTTL{TTL: limit, Asked: t.Period, Max: limit, PeriodCapped: true}
		}
		if t.ExplicitMax > 0 {
			end = start.Add(t.ExplicitMax)
		}
	} else {
		switch {
		case t.Increment > 0:
			g.TTL = t.Increment
		case t.TTL > 0:
			g.TTL = t.TTL
		default:
			g.TTL = t.Default
		}
		end = start.Add(limit)
	}
	g.Until = now.Add(g.TTL)
	if end == 0 {
		return g, g.TTL > 0
	}
	// Vault compares whole seconds, so a token created in the current second still gets its full
	// TTL. The deadline itself is exact.
	left := wholeSecond(end).Sub(wholeSecond(now))
	if left <= 0 || end <= now {
		return GrantedTTL{}, false
	}
	if g.TTL > left {
		g = GrantedTTL{TTL: left, Asked: g.TTL, Max: left}
	}
	g.Until = min(now.Add(g.TTL), end)
	return g, g.TTL > 0
}

func wholeSecond(i token.Instant) token.Instant { return i - i%token.Instant(time.Second) }

// MinNonZero returns the smaller of two maxima; 0 means no maximum.
func MinNonZero(a, b time.Duration) time.Duration {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// IsPast reports whether a deadline exists and has passed.
func IsPast(deadline, now token.Instant) bool { return deadline != 0 && deadline <= now }
