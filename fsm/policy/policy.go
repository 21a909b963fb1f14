// Package policy defines ACL policies as the machine stores them: the operator's text and the
// parsed rules.
//
// Contract: the machine never parses text. The proposing node parses it and sends the rules along,
// so that every replica holds equal bytes.
package policy

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// The names of the built-in policies.
const (
	Root    = "root"    // allows everything; has no text; cannot be changed
	Default = "default" // attached unless a request opts out; can be edited, not deleted
	// Wrapping is reserved for response-wrapping tokens and cannot be changed.
	Wrapping = "response-wrapping"
)

// Capability is a set of rights on a path, as a bit mask.
// The numbers are on disk: never renumber or reuse one.
type Capability uint32

// The capabilities of Vault's ACLs.
const (
	Deny      Capability = 1
	Create    Capability = 2
	Read      Capability = 4
	Update    Capability = 8
	Delete    Capability = 16
	List      Capability = 32
	Sudo      Capability = 64
	Patch     Capability = 128
	Subscribe Capability = 256
	Recover   Capability = 512
)

// SudoRead counts as Sudo for reads. No text names it: the server adds it to the rule for saving
// snapshots when a policy is written.
const SudoRead Capability = 1 << 16

// Rule is one path stanza of a policy.
type Rule struct {
	// Path is the pattern without a leading slash and, for globs, without the trailing "*". A
	// pattern with "{{" is an identity template; see Policy.Templates.
	Path string `cbor:"1,keyasint"`
	// Glob says that Path is a prefix.
	Glob bool `cbor:"2,keyasint,omitempty"`
	// Segments says that Path has "+" segments.
	Segments       bool          `cbor:"3,keyasint,omitempty"`
	Capabilities   Capability    `cbor:"4,keyasint"`
	MinWrappingTTL time.Duration `cbor:"5,keyasint,omitempty"`
	MaxWrappingTTL time.Duration `cbor:"6,keyasint,omitempty"`
	// AllowedParameters holds values as canonical JSON. An empty list allows any value.
	AllowedParameters  map[string][]string `cbor:"7,keyasint,omitempty"`
	DeniedParameters   map[string][]string `cbor:"8,keyasint,omitempty"`
	RequiredParameters []string            `cbor:"9,keyasint,omitempty"`
	// Expiration is the end of the rule, 0 if it has none.
	Expiration token.Instant `cbor:"10,keyasint,omitempty"`
}

// Policy is a named policy.
type Policy struct {
	Name  string `cbor:"1,keyasint"`
	Text  string `cbor:"2,keyasint,omitempty"`
	Rules []Rule `cbor:"3,keyasint,omitempty"`
	// Templates is nil if the policy was written before cluster version 5, or has no templates.
	Templates *Templates `cbor:"4,keyasint,omitempty"`
	// Expiration is the end of the policy, 0 if it has none.
	Expiration token.Instant `cbor:"5,keyasint,omitempty"`
	// CASRequired makes the next write name the version that it replaces.
	CASRequired bool `cbor:"6,keyasint,omitempty"`
	// Rewrites counts the writes after the first one, from cluster version 9 on. The machine sets it.
	Rewrites uint64 `cbor:"7,keyasint,omitempty"`
}

// Version returns the number that a check-and-set compares. That of a new policy is 1.
func (p *Policy) Version() int64 { return int64(p.Rewrites) + 1 }

// Templates says how the templates of a policy take effect.
type Templates struct {
	// AllowSlashes says that a value may span several segments of a path.
	AllowSlashes bool `cbor:"1,keyasint,omitempty"`
	// Mounts lists the paths by which the templates name login methods. A change of one of these
	// mounts changes the meaning of the policy.
	Mounts []string `cbor:"2,keyasint,omitempty"`
}

// IsTemplate reports whether the path of r has selectors.
func (r *Rule) IsTemplate() bool { return strings.Contains(r.Path, "{{") }

// HasTemplates reports whether a rule of p is a template.
func (p *Policy) HasTemplates() bool {
	return slices.ContainsFunc(p.Rules, func(r Rule) bool { return r.IsTemplate() })
}

// HasInactiveTemplates reports whether p has templates that match nothing until it is written again.
func (p *Policy) HasInactiveTemplates() bool { return !p.TemplatesActive() && p.HasTemplates() }

// TemplatesActive reports whether the templates of p take effect. Those that an earlier release has
// stored matched nothing, and an upgrade must not grant access. The default policy is the
// exception, because every cluster has stored its templates for a token's own entity.
func (p *Policy) TemplatesActive() bool {
	return p.Templates != nil || namespace.NameOf(p.Name) == Default
}

// Estimated memory of policies without their texts, including the record of the last change.
const (
	policyBytes    = 320
	ruleBytes      = 96
	templatesBytes = 32
)

// Footprint returns the estimated memory of a policy.
func Footprint(p Policy) int {
	n := policyBytes + footprint.Texts(p.Name, p.Name, p.Text)
	if p.Templates != nil {
		n += templatesBytes + footprint.Lists(p.Templates.Mounts)
	}
	for i := range p.Rules {
		r := &p.Rules[i]
		n += ruleBytes + footprint.Texts(r.Path) + footprint.Lists(r.RequiredParameters) +
			footprint.Map(r.AllowedParameters, footprint.Lists) + footprint.Map(r.DeniedParameters, footprint.Lists)
	}
	return n
}

// GrantsBelow reports whether p has a rule with the capability for a path that starts with
// prefix. auth/token/revoke-self does not count, because every token may use it.
func (p *Policy) GrantsBelow(capability Capability, prefix string) bool {
	return slices.ContainsFunc(p.Rules, func(rule Rule) bool {
		if rule.Capabilities&(capability|Deny) != capability {
			return false
		}
		path := rule.Path
		if rule.Segments {
			path = fillWildcards(path, prefix)
		}
		return strings.HasPrefix(path, prefix) && !strings.HasPrefix(path, "auth/token/revoke-self") ||
			rule.Glob && strings.HasPrefix(prefix, path)
	})
}

// fillWildcards replaces the segments "+" of a pattern with the segments that prefix has there.
func fillWildcards(pattern, prefix string) string {
	wanted := strings.Split(prefix, "/")
	segments := strings.SplitN(pattern, "/", len(wanted)+1)
	for i := range min(len(segments), len(wanted)) {
		if segments[i] == "+" {
			segments[i] = wanted[i]
		}
	}
	return strings.Join(segments, "/")
}
