package acl

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/policy"
)

// ACL authorizes requests by the rules of a set of policies.
type ACL struct {
	root   bool
	layers []*layer // the rules of all layers for one pattern merge; see Combine

	upperCase   bool     // see HasUpperCase
	readsGroups bool     // see ReadsGroups
	identity    Identity // see For
	hasDeny     bool     // a rule, a ceiling or an inline rule denies
	mounts      Mounts   // see WithMounts

	limits  *limits  // nil for most; see Limit
	creator Identity // see ForCreator
	prefix  string   // see Below
	// namespaceEnd is the length of the namespace's path in the paths that the rules see. A ceiling has it
	// without the prefix.
	namespaceEnd int
	onlyDenies   bool // see Ceiling
}

// permission is the merged rule of all policies for one pattern.
type permission struct {
	bits                   policy.Capability
	minWrapTTL, maxWrapTTL time.Duration
	allowed                constraints
	denied                 constraints
	required               []string
	// policies names the policies that have a rule for the pattern in this layer, whatever the rule
	// grants. A permission that merges two layers omits them.
	policies []string
}

// Compile merges the rules of all policies for the same pattern. The order of ps does not matter:
//   - Capabilities add up. A deny replaces all other rules for its pattern.
//   - Parameter lists add up. An empty list stands for any value and wins.
//   - The shorter bounds of the wrapping TTL win.
//
// A policy named root allows everything.
func Compile(ps []policy.Policy) *ACL { return CompileCaseInsensitive(ps, 0) }

// CompileCaseInsensitive is Compile for mounts with case-insensitive names. It lowercases each
// rule's path after the first anyCase segments, to match request paths. 0 disables this.
func CompileCaseInsensitive(ps []policy.Policy, anyCase int) *ACL {
	l := &layer{exact: map[string]*permission{}}
	a := &ACL{layers: []*layer{l}}
	plain, wild := map[string]*permissionBuilder{}, map[string]*permissionBuilder{}
	for i := range ps {
		if ps[i].Name == policy.Root {
			a.root = true
		}
		for j := range ps[i].Rules {
			r := &ps[i].Rules[j]
			a.hasDeny = a.hasDeny || r.Capabilities&policy.Deny != 0
			if r.IsTemplate() {
				if ps[i].TemplatesActive() {
					t := newTemplate(&ps[i], r, anyCase)
					l.templates = append(l.templates, t)
					a.readsGroups = a.readsGroups || t.readsGroups()
				}
				continue
			}
			r = lowerPathFrom(r, anyCase)
			a.upperCase = a.upperCase || strings.ToLower(r.Path) != r.Path
			if r.Segments || r.Glob {
				mergeRule(wild, PatternText(r), r, ps[i].Name)
			} else {
				mergeRule(plain, r.Path, r, ps[i].Name)
			}
		}
	}
	for path, d := range plain {
		l.exact[path] = d.permission()
	}
	patterns := make(map[string]pattern, len(wild))
	for text, d := range wild {
		patterns[text] = newPattern(&d.Rule, d.permission())
	}
	l.wild = newWildcards(patterns)
	return a
}

// lowerPathFrom lowercases r's path, starting at segment index from. 0 disables this.
func lowerPathFrom(r *policy.Rule, from int) *policy.Rule {
	lower := lowerFrom(r.Path, from)
	if lower == r.Path {
		return r
	}
	out := *r
	out.Path = lower
	return &out
}

// lowerFrom is lowerPathFrom for the text of a pattern.
func lowerFrom(path string, from int) string {
	at := 0
	for range from {
		next := strings.IndexByte(path[at:], '/')
		if next < 0 {
			return path
		}
		at += next + 1
	}
	if from == 0 || strings.ToLower(path[at:]) == path[at:] {
		return path
	}
	return path[:at] + strings.ToLower(path[at:])
}

// PatternText returns the pattern of r as written in the policy.
func PatternText(r *policy.Rule) string {
	if r.Glob {
		return r.Path + "*"
	}
	return r.Path
}

// permissionBuilder merges the rules for one pattern.
type permissionBuilder struct {
	policy.Rule
	allowed, denied map[string][]string
	policies        []string
}

func mergeRule(into map[string]*permissionBuilder, pattern string, r *policy.Rule, policyName string) {
	if into[pattern] == nil {
		into[pattern] = &permissionBuilder{Rule: policy.Rule{Path: r.Path, Glob: r.Glob, Segments: r.Segments}}
	}
	d := into[pattern]
	d.add(r)
	d.policies = append(d.policies, policyName)
}

func (d *permissionBuilder) add(r *policy.Rule) {
	if (d.Capabilities|r.Capabilities)&policy.Deny != 0 {
		*d = permissionBuilder{policies: d.policies, Rule: policy.Rule{
			Path: r.Path, Glob: r.Glob, Segments: r.Segments, Capabilities: policy.Deny,
		}}
		return
	}
	d.Capabilities |= r.Capabilities
	d.MinWrappingTTL = shorterBound(d.MinWrappingTTL, r.MinWrappingTTL)
	d.MaxWrappingTTL = shorterBound(d.MaxWrappingTTL, r.MaxWrappingTTL)
	d.allowed = mergeParameters(d.allowed, r.AllowedParameters)
	d.denied = mergeParameters(d.denied, r.DeniedParameters)
	for _, k := range r.RequiredParameters {
		if !slices.Contains(d.RequiredParameters, k) {
			d.RequiredParameters = append(d.RequiredParameters, k)
		}
	}
}

// shorterBound returns the shorter of two bounds. A bound that is not positive counts as unset.
func shorterBound(a, b time.Duration) time.Duration {
	if b > 0 && (a <= 0 || b < a) {
		return b
	}
	return max(a, 0)
}

// mergeParameters adds b to a and returns a, which it may modify.
func mergeParameters[M ~map[string][]V, V any](a, b M) M {
	if a == nil && len(b) > 0 {
		a = make(M, len(b))
	}
	for k, vs := range b {
		old, ok := a[k]
		if len(vs) == 0 || (ok && len(old) == 0) {
			a[k] = []V{}
		} else {
			a[k] = slices.Concat(old, vs)
		}
	}
	return a
}

func (d *permissionBuilder) permission() *permission {
	return &permission{
		bits: d.Capabilities, minWrapTTL: d.MinWrappingTTL, maxWrapTTL: d.MaxWrappingTTL,
		allowed: newConstraints(d.allowed), denied: newConstraints(d.denied), required: d.RequiredParameters,
		policies: d.policies,
	}
}
