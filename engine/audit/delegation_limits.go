package audit

import (
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// Limits describes what restricts a token beyond its policies. Each entry of a list is one text, so
// that a record can shorten it like any other.
type Limits struct {
	Addresses bool     `json:"addresses,omitempty"`
	Ancestors []string `json:"ancestors,omitempty"` // the policies of each, separated by commas
	MaxDepth  *int     `json:"max_depth,omitempty"`
	Rules     []string `json:"rules,omitempty"` // those of each creation, separated by spaces
}

// NewLimits describes the limits of a token, and returns nil if none takes effect. Its ceilings
// appear only if the cluster enforces them.
func NewLimits(packed token.PackedLimits, enforced bool) *Limits {
	if packed == "" || !enforced && !packed.Narrowed() {
		return nil
	}
	l := packed.Unpack()
	out := &Limits{Addresses: l.Addresses}
	if l.Generations > 0 {
		out.MaxDepth = new(l.Generations - 1)
	}
	for _, set := range l.Rules {
		rules := set.Allow
		for _, pattern := range set.Deny {
			rules = append(rules, "deny:"+pattern)
		}
		out.Rules = append(out.Rules, strings.Join(rules, " "))
	}
	for i := 0; enforced && i < len(l.Ceilings); i++ {
		out.Ancestors = append(out.Ancestors, strings.Join(l.Ceilings[i].Policies, ","))
	}
	return out
}

// bounded returns a shortened copy of l, which may be nil.
func (l *Limits) bounded() *Limits {
	if l == nil {
		return nil
	}
	return &Limits{
		Addresses: l.Addresses, MaxDepth: l.MaxDepth, Ancestors: shortenTexts(l.Ancestors, maxTexts),
		Rules: shortenTexts(l.Rules, maxTexts),
	}
}
