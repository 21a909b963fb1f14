package request

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Size limits of a token.
const (
	MaxNameBytes = 4096 // bytes of an ID, a display name, a path suffix
	MaxMetaBytes = 1 << 16
	MaxNumUses   = 1<<31 - 1
)

// MaxPolicyNames is the maximum number of policies of one token.
const MaxPolicyNames = 10_000

// MaxDepth is the maximum number of ancestors of a token whose creator lacks sudo. While a
// revocation is being reclaimed, each request walks the ancestors of its token under the lock of
// the state.
const MaxDepth = 1 << 14

// UnassignablePolicies are reserved for tokens that the server creates itself.
var UnassignablePolicies = []string{policy.Wrapping, "control-group"}

// CheckPolicies refuses reserved policies, and the root policy unless the parent has it.
func CheckPolicies(ps []string, rootParent bool) error {
	for _, p := range ps {
		if slices.Contains(UnassignablePolicies, p) {
			return apierror.BadRequest("cannot assign policy %q", p)
		}
	}
	if slices.Contains(ps, policy.Root) && !rootParent {
		return apierror.BadRequest("root tokens may not be created without parent token being root")
	}
	return nil
}

// SanitizePolicies trims, lowercases, sorts and deduplicates policy names. The root policy replaces
// all others.
func SanitizePolicies(ps []string, addDefault bool) []string {
	out := make([]string, 0, len(ps)+1)
	for _, p := range ps {
		switch p = strings.ToLower(strings.TrimSpace(p)); p {
		case "":
		case policy.Root:
			return []string{policy.Root}
		default:
			out = append(out, p)
		}
	}
	if addDefault {
		out = append(out, policy.Default)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// MountTTLs returns the effective default and maximum TTL of the mount at path.
func (rq *Context) MountTTLs(path string) (defaultTTL, maxTTL time.Duration) {
	var mt mount.Mount
	rq.Node.Store.View(func(m *fsm.Machine) { mt, _ = m.MountTable().Get(path) })
	return EffectiveTTLs(&mt, rq.Node.DefaultTTL, rq.Node.MaxTTL)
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
		rq.Warn("period of %q exceeded the effective max_ttl of %q; period value is capped accordingly", wire.FormatDuration(asked), wire.FormatDuration(limit))
	default:
		rq.Warn("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly", wire.FormatDuration(asked), wire.FormatDuration(limit))
	}
}
