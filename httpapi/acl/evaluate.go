package acl

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/policy"
)

// Operation is the kind of access that a request needs.
type Operation uint8

// The operations. Each requires the capability of the same name, except Help, which is always
// allowed.
const (
	Create  Operation = 1
	Read    Operation = 2
	Update  Operation = 3
	Delete  Operation = 4
	List    Operation = 5
	Patch   Operation = 6
	Help    Operation = 7
	Recover Operation = 8
)

// bit returns the capability that o requires. An unknown operation gets 0, which no rule grants.
func (o Operation) bit() policy.Capability {
	switch o {
	case Create:
		return policy.Create
	case Read:
		return policy.Read
	case Update:
		return policy.Update
	case Delete:
		return policy.Delete
	case List:
		return policy.List
	case Patch:
		return policy.Patch
	case Recover:
		return policy.Recover
	}
	return 0
}

// Request is a request to authorize.
type Request struct {
	Op   Operation
	Path string         // without /v1/; leading slashes are ignored
	Data map[string]any // body or query, numbers as json.Number; read only
	// Decoder is nil if no handler reads Data. Constraints then judge it only as it is written.
	Decoder Decoder
	// Wrapped reports whether a wrapped response is requested, with WrapTTL as its TTL.
	Wrapped bool
	WrapTTL time.Duration
	// Unknown, if set, reports the parameters whose values are unknown. They count as present for
	// required_parameters, although Data lacks them. It is for a request that is reconstructed from
	// its effect.
	Unknown func(name string) bool
	// Named is a parameter that a reconstructed request must have had, although the spelling of its
	// value is unknown. The value is among the defaults of Decoder.
	Named string
	// Opaque stands for a request with any parameters. Every constraint on them refuses it.
	Opaque bool
	// Bounded refuses a request that needs more than MaxComparisons. It is set outside of the root namespace.
	Bounded bool

	comparisons int64 // so far, if Bounded is set
}

// leavesOpen reports whether Data lacks a parameter because its value is unknown.
func (r *Request) leavesOpen(name string) bool {
	if _, sent := r.Data[name]; sent {
		return false
	}
	if r.Named != "" && name == r.Named {
		return true
	}
	return r.Unknown != nil && r.Unknown(name)
}

// Decision is the result of an authorization.
type Decision struct {
	Allowed bool
	Root    bool // allowed by the root policy
	Sudo    bool // the path has the sudo capability, or Root is set, or the operation is Help
	// RefusedByLimits reports that the token's own policies allow the request, and a limit does not.
	RefusedByLimits bool
	// TooManyComparisons reports a refusal because of Request.Bounded.
	TooManyComparisons bool
}

// Allowed authorizes r. It does not allocate unless the rule has parameter constraints or merges
// several rules, or a template for the path has a "+" or denies without a value.
func (a *ACL) Allowed(r Request) Decision {
	r.Path = a.ruled(r.Path)
	d := a.ownDecision(&r)
	if a.limits != nil && r.Op != Help {
		d = a.limitDecision(d, &r)
	}
	d.TooManyComparisons = r.comparisons > MaxComparisons
	return d
}

// ownDecision is Allowed without the limits.
func (a *ACL) ownDecision(r *Request) Decision {
	if a.root {
		return Decision{Allowed: true, Root: true, Sudo: true}
	}
	if r.Op == Help {
		return Decision{Allowed: true, Sudo: true}
	}
	p := a.permissionFor(r.Path, r.Op == List)
	if p == nil || p.bits&policy.Deny != 0 {
		return Decision{}
	}
	allowed := p.bits&r.Op.bit() != 0 && p.conditionsHold(r)
	sudoForRead := r.Op == Read && p.bits&policy.SudoRead != 0
	return Decision{Allowed: allowed, Sudo: p.bits&policy.Sudo != 0 || sudoForRead}
}

// conditionsHold reports whether r meets the conditions of p on wrapping and on parameters.
func (p *permission) conditionsHold(r *Request) bool {
	if !p.allowsWrapTTL(r) {
		return false
	}
	if !r.affords(p) { // bounds the cost of the comparisons below
		return false
	}
	return p.allowsData(r) && p.allowsIndirect(r)
}

// Capabilities returns the sorted capabilities on path, or ["deny"] if there are none.
func (a *ACL) Capabilities(path string) []string {
	path = a.ruled(path)
	if a.limits != nil {
		return a.permissionWithinLimits(path, true).capabilities()
	}
	if a.root {
		return []string{policy.Root}
	}
	if p := a.permissionFor(path, true); p != nil {
		return p.capabilities()
	}
	return []string{"deny"}
}

func (p *permission) capabilities() []string {
	var out []string
	for _, c := range capabilityNames {
		if p.bits&c.bit != 0 {
			out = append(out, c.name)
		}
	}
	if out == nil || p.bits&policy.Deny != 0 {
		return []string{"deny"}
	}
	return out
}

// permissionFor returns the permission that applies to path, or nil if there is none.
func (a *ACL) permissionFor(path string, list bool) *permission {
	return a.ruleFor(path, list).permission
}

// ruleFor is permissionFor with the deciding pattern.
func (a *ACL) ruleFor(path string, list bool) match {
	m := a.findRule(path, list)
	if a.hasDeny && !m.isDeny() {
		m = a.orDenyOfName(m, path, list)
	}
	if a.onlyDenies && !m.isDeny() {
		return exactMatch(path, &everyPermission)
	}
	return m
}

// everyPermission is never modified.
var everyPermission = permission{bits: everyCapability}

func (a *ACL) findRule(path string, list bool) match {
	path = strings.TrimLeft(path, "/")
	bare, folder := strings.CutSuffix(path, "/")
	folder = folder && list
	var buffer [4]match
	templates := a.appendTemplateMatches(buffer[:0], path)
	withSlash := len(templates)
	if folder {
		templates = a.appendTemplateMatches(templates, bare)
	}
	for i := range templates {
		if templates[i].incomplete {
			return templates[i]
		}
	}
	if m := a.findExact(path, templates[:withSlash]); m.permission != nil {
		return m
	}
	if !folder {
		return a.ifNamed(a.findWildcard(path, templates), path, false)
	}
	if m := a.findExact(bare, templates[withSlash:]); m.permission != nil {
		return m
	}
	return a.ifNamed(a.findList(path, [2][]match{templates[:withSlash], templates[withSlash:]}), path, true)
}

// allowsWrapTTL reports whether the wrapping TTL of r is within the bounds. Merged bounds may
// exclude every TTL.
func (p *permission) allowsWrapTTL(r *Request) bool {
	if p.maxWrapTTL > 0 && (!r.Wrapped || r.WrapTTL > p.maxWrapTTL) {
		return false
	}
	return p.minWrapTTL <= 0 || (r.Wrapped && r.WrapTTL >= p.minWrapTTL)
}

// Resultant returns the permissions on exact paths and on prefixes, in the JSON form that user
// interfaces expect. Prefixes have no "*" at the end. Patterns with "+" are omitted, as in Vault.
func (a *ACL) Resultant() (exact, prefixes map[string]any) {
	if a.limits != nil {
		return a.resultantWithinLimits()
	}
	return a.ownResultant()
}

// ownResultant is Resultant without the limits.
func (a *ACL) ownResultant() (exact, prefixes map[string]any) {
	exact, prefixes = map[string]any{}, map[string]any{}
	e := a.expand()
	for _, l := range e.layers {
		for path := range l.exact { // order: fills a map
			exact[path] = e.onPath(path, e.exactPermission(path)).resultant()
		}
		for _, h := range l.wild {
			for i := range h.patterns {
				if p := &h.patterns[i]; p.prefixOnly {
					prefixes[h.text] = e.onPrefix(h.text, e.wildcardPermission(h.text, p)).resultant()
				}
			}
		}
	}
	return exact, prefixes
}

func (p *permission) resultant() map[string]any {
	out := map[string]any{"capabilities": p.capabilities()}
	if p.minWrapTTL > 0 {
		out["min_wrapping_ttl"] = int64(p.minWrapTTL / time.Second)
	}
	if p.maxWrapTTL > 0 {
		out["max_wrapping_ttl"] = int64(p.maxWrapTTL / time.Second)
	}
	if len(p.allowed) > 0 {
		out["allowed_parameters"] = p.allowed
	}
	if len(p.denied) > 0 {
		out["denied_parameters"] = p.denied
	}
	if len(p.required) > 0 {
		out["required_parameters"] = p.required
	}
	return out
}

// GrantsBelow reports whether the rules grant any capability on a path that starts with prefix.
// prefix ends in a slash.
func (a *ACL) GrantsBelow(prefix string) bool {
	prefix = a.ruled(prefix)
	if a.limits != nil && !a.limitsGrantBelow(prefix) {
		return false
	}
	if a.root {
		return true
	}
	if p := a.permissionFor(prefix, false); p != nil && p.grants() {
		return true
	}
	e := a.expand()
	return e.onPrefix(prefix, nil) == nil &&
		slices.ContainsFunc(e.layers, func(l *layer) bool { return e.layerGrantsBelow(l, prefix) })
}

// layerGrantsBelow is GrantsBelow for the patterns of one layer, which other layers may deny.
func (e expansion) layerGrantsBelow(l *layer, prefix string) bool {
	for path := range l.exact { // order: the result does not depend on it
		if strings.HasPrefix(path, prefix) && e.onPath(path, e.exactPermission(path)).grants() {
			return true
		}
	}
	for _, h := range l.wild {
		for i := range h.patterns {
			if p := &h.patterns[i]; p.grants() && p.matchesBelow(h.text, prefix) &&
				e.onPrefix(h.text, e.wildcardPermission(h.text, p)).grants() {
				return true
			}
		}
	}
	return false
}

func (p *permission) grants() bool { return p.bits != 0 && p.bits&policy.Deny == 0 }

// matchesBelow reports whether p matches a path that starts with prefix. A prefixOnly pattern
// shorter than prefix does not count, because a longer one may override it; GrantsBelow uses
// permissionFor for that case.
func (p *pattern) matchesBelow(head, prefix string) bool {
	if p.prefixOnly {
		return strings.HasPrefix(head, prefix)
	}
	want := strings.Split(p.text, "/")
	for i, have := range strings.Split(strings.TrimSuffix(prefix, "/"), "/") {
		switch {
		case i == len(want)-1:
			return p.glob && strings.HasPrefix(have, want[i])
		case want[i] != "+" && want[i] != have:
			return false
		}
	}
	return true
}
