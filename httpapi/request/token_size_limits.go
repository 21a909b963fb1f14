package request

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/apierror"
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
