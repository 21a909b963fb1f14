package core

import (
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
)

const (
	// maxPolicyBytes bounds the total size of the policies of a namespace other than the root
	// namespace. One token may have all of them, and one request may expand their templates and list
	// them.
	maxPolicyBytes = 8 << 20
	// selectorBytes is the size of the longest value that replaces a selector ({{...}}) in a
	// template.
	selectorBytes = 4 << 10
)

// checkPolicyRoom refuses a policy if the policies of its namespace would exceed maxPolicyBytes with
// it. It always admits a policy that is no larger than the one that it replaces.
func (r *Rules) checkPolicyRoom(p *policy.Policy) Result {
	home := namespace.Of(p.Name)
	if home == namespace.Root {
		return Result{}
	}
	sum := expandedBytes(p)
	if old, ok := r.Policy(p.Name); ok && sum <= expandedBytes(&old) {
		return Result{}
	}
	for _, other := range namespace.Entries(r.policies, home) {
		if other.Name != p.Name {
			sum += expandedBytes(&other)
		}
	}
	if sum > maxPolicyBytes {
		return Refuse(Invalid, refusal.PoliciesTooLarge, FormatBytes(maxPolicyBytes), selectorBytes>>10)
	}
	return Result{}
}

func expandedBytes(p *policy.Policy) int {
	n := policy.Footprint(*p)
	for i := range p.Rules {
		n += selectorBytes * strings.Count(p.Rules[i].Path, "{{")
	}
	return n
}
