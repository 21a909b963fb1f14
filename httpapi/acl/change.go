package acl

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ChangedRules returns the patterns whose rules differ, sorted.
func ChangedRules(calendar token.Calendar, before, after *policy.Policy) []wire.RuleChange {
	old, next := describeRules(calendar, before), describeRules(calendar, after)
	paths := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(next))
	slices.Sort(paths)
	changes := []wire.RuleChange{}
	for _, path := range slices.Compact(paths) {
		if !slices.Equal(old[path], next[path]) {
			changes = append(changes, wire.RuleChange{Path: path, Before: wire.OrEmpty(old[path]), After: wire.OrEmpty(next[path])})
		}
	}
	return changes
}

// describeRules returns the sorted descriptions of the rules for each pattern.
func describeRules(calendar token.Calendar, p *policy.Policy) map[string][]string {
	all := map[string][]string{}
	for i := range p.Rules {
		r := &p.Rules[i]
		text := describeRule(calendar, r)
		if r.IsTemplate() && !p.TemplatesActive() {
			text += "; inactive"
		}
		all[PatternText(r)] = append(all[PatternText(r)], text)
	}
	for path, texts := range all { // order: fills a map
		slices.Sort(texts)
		all[path] = slices.Compact(texts)
	}
	return all
}

// describeRule returns the capabilities of r, followed by its other keys.
func describeRule(calendar token.Calendar, r *policy.Rule) string {
	parts := []string{cmp.Or(strings.Join(CapabilityNames(r.Capabilities), ", "), "no capabilities")}
	add := func(set bool, format string, args ...any) {
		if set {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	addParameters := func(key string, values map[string][]string) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			add(true, "%s.%s = [%s]", key, name, strings.Join(values[name], ", "))
		}
	}
	add(len(r.RequiredParameters) > 0, "required_parameters = %s", strings.Join(r.RequiredParameters, ", "))
	addParameters("allowed_parameters", r.AllowedParameters)
	addParameters("denied_parameters", r.DeniedParameters)
	add(r.MinWrappingTTL > 0, "min_wrapping_ttl = %s", r.MinWrappingTTL)
	add(r.MaxWrappingTTL > 0, "max_wrapping_ttl = %s", r.MaxWrappingTTL)
	add(r.Expiration != 0, "expiration = %s", calendar.Time(r.Expiration).Format(time.RFC3339Nano))
	return strings.Join(parts, "; ")
}

// PolicyList holds the names of a list of policies, and those of them that exist.
type PolicyList struct {
	Names      []string
	Existing   []policy.Policy
	OnlyDenies bool // see Ceiling
}

// Holder has all that decides the requests of a token; see Limit.
type Holder struct {
	Own      PolicyList
	Rules    []token.RuleSet
	Ceilings []PolicyList
}

// The bounds of a Change: about a second of work, and a response of a few megabytes.
const (
	maxChangeSteps = 1 << 22
	stepsPerRule   = 8 // to compile it twice
	stepsPerGrant  = 128
)

// Change compares the rights of holders before and after the write of a policy. It treats each
// selector in a template as a literal text, so the result holds for every entity that has a value
// for the selector.
type Change struct {
	before, after policy.Policy
	patterns      []pattern // those that the versions treat differently
	mounts        Mounts
	steps         int
}

// NewChange compares two versions of a policy. before has only the name if the policy is new. mounts may be nil.
func NewChange(before, after policy.Policy, mounts Mounts) *Change {
	c := &Change{before: before, after: after, mounts: mounts}
	versions := [2]map[string]pattern{{}, {}}
	for i, p := range []policy.Policy{before, after} {
		for _, one := range Compile([]policy.Policy{withLiteralTemplates(p)}).patterns() {
			versions[i][PatternText(&policy.Rule{Path: one.text, Glob: one.glob})] = one
		}
	}
	either := maps.Clone(versions[0])
	maps.Copy(either, versions[1])
	for _, text := range slices.Sorted(maps.Keys(either)) {
		if !reflect.DeepEqual(versions[0][text].permission, versions[1][text].permission) {
			c.patterns = append(c.patterns, either[text])
			for _, version := range versions {
				if p, ok := version[text]; ok {
					c.patterns = append(c.patterns, p.sectionPatterns(mounts)...)
				}
			}
		}
	}
	return c
}

// Exhausted reports whether the work has reached its bound, so that effects may be missing.
func (c *Change) Exhausted() bool { return c.steps > maxChangeSteps }

func (c *Change) spend(steps int) bool {
	c.steps += steps
	return !c.Exhausted()
}

// Effect returns what h gains and loses. Like Excess, it tries the most general path that a changed pattern
// has in common with each other one.
func (c *Change) Effect(h Holder) wire.RightsChange {
	e := wire.RightsChange{Gains: []wire.Grant{}, Loses: []wire.Grant{}, Conditions: []wire.Grant{}}
	if len(c.patterns) == 0 || c.Exhausted() {
		return e
	}
	before, after := c.compile(h, c.before), c.compile(h, c.after)
	others, seen := slices.Concat(before.patternsWithLimits(), after.patternsWithLimits()), map[string]bool{}
	for i := 0; i < len(c.patterns) && c.spend(len(others)); i++ {
		changed := &c.patterns[i]
		path, _ := commonPath(changed, changed)
		general := differenceOn(before, after, path)
		report := func(d difference, path string, glob bool) {
			if shown := showPath(path, glob); d != (difference{}) && !seen[shown] && c.spend(stepsPerGrant) {
				seen[shown] = true
				d.addTo(&e, shown)
			}
		}
		report(general, path, changed.glob)
		for j := range others {
			if path, ok := commonPath(changed, &others[j]); ok {
				if d := differenceOn(before, after, path); d != general {
					report(d, path, changed.glob && others[j].glob)
				}
			}
		}
	}
	return e
}

// compile returns the ACL of h with one version of the changed policy.
func (c *Change) compile(h Holder, version policy.Policy) *ACL {
	compileList := func(list PolicyList) *ACL {
		ps := slices.DeleteFunc(slices.Clone(list.Existing), func(p policy.Policy) bool { return p.Name == version.Name })
		if slices.Contains(list.Names, version.Name) {
			ps = append(ps, version)
		}
		for i := range ps {
			c.spend(stepsPerRule * (1 + len(ps[i].Rules)))
			ps[i] = withLiteralTemplates(ps[i])
		}
		return Compile(ps)
	}
	var ceilings []Ceiling
	for _, list := range h.Ceilings {
		ceilings = append(ceilings, Ceiling{ACL: compileList(list), OnlyDenies: list.OnlyDenies})
	}
	return Limit(compileList(h.Own), h.Rules, ceilings, 0).WithMounts(c.mounts)
}

// patternsWithLimits returns the patterns of a, of its ceilings and of its inline rules.
func (a *ACL) patternsWithLimits() []pattern {
	all := a.patterns()
	for _, c := range a.limits.ceilings {
		all = append(all, c.ACL.patterns()...)
	}
	for _, rules := range a.limits.rules {
		for _, r := range slices.Concat(rules.allow, rules.deny) {
			all = append(all, r.pattern)
		}
	}
	return all
}

// difference is the effect on one path.
type difference struct{ gains, loses, conditions policy.Capability }

func differenceOn(before, after *ACL, path string) difference {
	on := func(a *ACL) (policy.Capability, *permission) {
		p, list := a.permissionWithinLimits(path, false), a.permissionWithinLimits(strings.TrimSuffix(path, "/")+"/", true)
		bits := p.bits&^(policy.List|policy.SudoRead) | list.bits&policy.List
		p.bits = 0
		if !p.conditional() {
			return bits, nil
		}
		return bits, p
	}
	old, oldConditions := on(before)
	next, nextConditions := on(after)
	d := difference{gains: next &^ old, loses: old &^ next}
	if !reflect.DeepEqual(oldConditions, nextConditions) {
		d.conditions = old & next
	}
	return d
}

func (d difference) addTo(e *wire.RightsChange, path string) {
	add := func(list *[]wire.Grant, bits policy.Capability) {
		if bits != 0 {
			*list = append(*list, wire.Grant{Path: path, Capabilities: CapabilityNames(bits)})
		}
	}
	add(&e.Gains, d.gains)
	add(&e.Loses, d.loses)
	add(&e.Conditions, d.conditions)
}

// These replacers hide the braces and slashes of a selector from the matching of paths, and show
// them again. They use control characters, which no request has.
var (
	hideSelector = strings.NewReplacer("{{", "\x01", "}}", "\x02", "/", "\x03")
	showSelector = strings.NewReplacer("\x01", "{{", "\x02", "}}", "\x03", "/")
)

// withLiteralTemplates turns each selector of p into plain text, and drops the templates that never match.
func withLiteralTemplates(p policy.Policy) policy.Policy {
	if !p.HasTemplates() {
		return p
	}
	rules := make([]policy.Rule, 0, len(p.Rules))
	for _, r := range p.Rules {
		texts, names := splitTemplate(r.Path)
		matches := len(names) == 0 || p.TemplatesActive()
		for i, name := range names {
			s, _ := selector.Parse(name)
			matches = matches && (s.IsText() || r.Capabilities == policy.Deny)
			texts[i] += hideSelector.Replace("{{" + strings.TrimSpace(name) + "}}")
		}
		r.Path = strings.Join(texts, "")
		if matches {
			r.Segments = hasSegments(r.Path)
			rules = append(rules, r)
		}
	}
	p.Rules = rules
	return p
}

// showPath writes a result of commonPath as a pattern. glob reports whether both patterns end in "*".
func showPath(path string, glob bool) string {
	if !glob && strings.HasSuffix("/"+path, "/"+unlikelyText) {
		path = strings.TrimSuffix(path, unlikelyText) + "+"
	}
	return showSelector.Replace(showWildcards(path))
}
