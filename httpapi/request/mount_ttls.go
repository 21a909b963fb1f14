package request

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/wire"
)

// MountTTLs returns the effective default and maximum TTL of the mount at path.
func (rq *Context) MountTTLs(path string) (defaultTTL, maxTTL time.Duration) {
	rq.Scope().View(func(v fsm.ScopeView) {
		mt, _ := v.MountTable().Get(path)
		defaultTTL, maxTTL = rq.boundedTTLs(&mt, v.InheritedMaxTTL())
	})
	return defaultTTL, maxTTL
}

// TTLsOf returns the effective TTLs of a mount of the request's namespace. It must not be called inside a view.
func (rq *Context) TTLsOf(mt *mount.Mount) (defaultTTL, maxTTL time.Duration) {
	var inherited time.Duration
	if mt.Auth() && !rq.InRoot() {
		rq.Scope().View(func(v fsm.ScopeView) { inherited = v.InheritedMaxTTL() })
	}
	return rq.boundedTTLs(mt, inherited)
}

// ServingTTLs is TTLsOf for Context.Mount. It takes no lock, because the admission calls engines inside a view.
func (rq *Context) ServingTTLs() (defaultTTL, maxTTL time.Duration) {
	return rq.boundedTTLs(&rq.Mount.Entry, rq.Mount.InheritedMaxTTL)
}

func (rq *Context) boundedTTLs(mt *mount.Mount, inherited time.Duration) (defaultTTL, maxTTL time.Duration) {
	defaultTTL, maxTTL = EffectiveTTLs(mt, rq.Node.DefaultTTL, rq.Node.MaxTTL)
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
func (rq *Context) WarnCapped(asked, limit time.Duration, period bool) {
	switch {
	case asked == 0:
	case period:
		rq.Warn("period of %q exceeded the effective max_ttl of %q; period value is capped accordingly",
			wire.FormatDuration(asked), wire.FormatDuration(limit))
	default:
		rq.Warn("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly",
			wire.FormatDuration(asked), wire.FormatDuration(limit))
	}
}
