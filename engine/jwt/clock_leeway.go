package jwt

import (
	"cmp"
	"errors"
	"time"
)

// Default leeways. The expiration and not-before leeways apply only to tokens without the
// corresponding claim. The clock skew always applies.
const (
	defaultLeeway = 150 * time.Second
	defaultSkew   = time.Minute
)

// leeways holds the time tolerances of a role. Zero selects the default, and a negative value means
// no leeway.
type leeways struct {
	Expiration time.Duration `json:"expiration_leeway,omitempty"`
	NotBefore  time.Duration `json:"not_before_leeway,omitempty"`
	Skew       time.Duration `json:"clock_skew_leeway,omitempty"`
}

func leeway(d, fallback time.Duration) time.Duration {
	if d == 0 {
		return fallback
	}
	return max(d, 0)
}

// validate checks the "exp", "nbf" and "iat" claims. At least one of them must be present.
func (l leeways) validate(c claims, now time.Time) error {
	issued, hasIssued, issuedErr := c.time("iat")
	start, hasStart, startErr := c.time("nbf")
	end, hasEnd, endErr := c.time("exp")
	if err := cmp.Or(issuedErr, startErr, endErr); err != nil {
		return err
	}
	if !hasIssued && !hasStart && !hasEnd {
		return errors.New("no issued at (iat), not before (nbf), or expiration time (exp) claims in token")
	}
	if !hasEnd {
		end = later(issued, start).Add(leeway(l.Expiration, defaultLeeway))
	}
	switch {
	case hasStart:
	case hasIssued:
		start = issued
	default:
		start = end.Add(-leeway(l.NotBefore, defaultLeeway))
	}
	skew := leeway(l.Skew, defaultSkew)
	switch {
	case now.Add(skew).Before(start):
		return errors.New("invalid not before (nbf) claim: token not yet valid")
	case now.Add(-skew).After(end):
		return errors.New("invalid expiration time (exp) claim: token is expired")
	case hasIssued && now.Add(skew).Before(issued):
		return errors.New("invalid issued at (iat) claim: token issued in the future")
	}
	return nil
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
