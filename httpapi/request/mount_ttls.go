package request

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/wire"
)

// MountTTLs returns the effective default and maximum TTL of the mount at path.
func (s ScopeReader) MountTTLs(path string) (defaultTTL, maxTTL time.Duration) {
	s.View(func(v fsm.ScopeView) {
		mt, _ := v.MountTable().Get(path)
		defaultTTL, maxTTL = s.boundedTTLs(&mt, v.InheritedMaxTTL())
	})
	return defaultTTL, maxTTL
}

// TTLsOf returns the effective TTLs of a mount of the scope. It must not be called inside a view.
func (s ScopeReader) TTLsOf(mt *mount.Mount) (defaultTTL, maxTTL time.Duration) {
	var inherited time.Duration
	if mt.Auth() && s.in != namespace.Root {
		s.View(func(v fsm.ScopeView) { inherited = v.InheritedMaxTTL() })
	}
	return s.boundedTTLs(mt, inherited)
}

// ServingTTLs is TTLsOf for the mount that serves a request. It takes no lock, because the admission calls
// engines inside a view.
func (s ScopeReader) ServingTTLs(m *Mount) (defaultTTL, maxTTL time.Duration) {
	return s.boundedTTLs(&m.Entry, m.InheritedMaxTTL)
}

func (s ScopeReader) boundedTTLs(mt *mount.Mount, inherited time.Duration) (defaultTTL, maxTTL time.Duration) {
	defaultTTL, maxTTL = EffectiveTTLs(mt, s.DefaultTTL, s.MaxTTL)
	if mt.Auth() {
		maxTTL = MinNonZero(maxTTL, inherited)
	}
	return min(defaultTTL, maxTTL), maxTTL
}

// EffectiveTTLs returns the TTLs of a mount, using the system's values where it has none.
func EffectiveTTLs(mt *mount.Mount, systemDefault, systemMax time.Duration) (defaultTTL, maxTTL time.Duration) {
	defaultTTL, maxTTL = cmp.Or(mt.DefaultTTL, systemDefault), cmp.Or(mt.MaxTTL, systemMax)
	return min(defaultTTL, maxTTL), maxTTL
}

// MinNonZero returns the smallest of several limits, where 0 means unlimited.
func MinNonZero(maxima ...time.Duration) time.Duration {
	var d time.Duration
	for _, m := range maxima {
		if m > 0 && (d == 0 || m < d) {
			d = m
		}
	}
	return d
}

// WarnCapped warns that a TTL or period was reduced to limit. It does nothing if asked is 0.
func (r Responder) WarnCapped(asked, limit time.Duration, period bool) {
	switch {
	case asked == 0:
	case period:
		r.rq.Warn("period of %q exceeded the effective max_ttl of %q; period value is capped accordingly",
			wire.FormatDuration(asked), wire.FormatDuration(limit))
	default:
		r.rq.Warn("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly",
			wire.FormatDuration(asked), wire.FormatDuration(limit))
	}
}
