package acl

import (
	"reflect"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// Recorded is a request from an audit record. The names of its parameters are known, but not their values.
type Recorded struct {
	Request
	// Question, if set, is the capability for which a gateway or a service has asked. Of Request,
	// only Path counts then.
	Question policy.Capability
	// NeedsSudo and NeedsNoGrant describe the route. MayNeedSudo reports that the route's handler
	// decides whether a request needs sudo.
	NeedsSudo, MayNeedSudo, NeedsNoGrant bool
}

// Verdict is the decision about a recorded request.
type Verdict uint8

// The verdicts, from the best to the worst.
const (
	Allows Verdict = iota
	MayRefuse
	Refuses
)

// Replay evaluates recorded requests for a list of policies, one of which is under review. It never
// authorizes a request.
type Replay struct {
	present, drafted *ACL
	rules            []*ACL // each rule of the reviewed policy alone
}

// NewReplay compiles the other policies with the reviewed one, and with its draft. For anyCase, see
// CompileCaseInsensitive.
func NewReplay(reviewed, draft *policy.Policy, others []policy.Policy, anyCase int) *Replay {
	compile := func(ps ...policy.Policy) *ACL { return CompileCaseInsensitive(ps, anyCase) }
	rest := compile(others...)
	p := &Replay{present: Combine(rest, compile(*reviewed)), drafted: Combine(rest, compile(*draft))}
	for i := range reviewed.Rules {
		alone := *reviewed
		alone.Rules = reviewed.Rules[i : i+1]
		p.rules = append(p.rules, compile(alone))
	}
	return p
}

func (r *Recorded) capability() policy.Capability { return r.Question | r.Op.bit() }

// paths returns the spellings of the path, with or without a final slash, whose rules decide about
// r; see ACL.Grants.
func (r *Recorded) paths() []string {
	externalQuestion := r.Question != 0 && strings.HasPrefix(r.Path, ExternalPrefix)
	if r.Question == policy.List || externalQuestion {
		bare := strings.TrimSuffix(r.Path, "/")
		return []string{bare, bare + "/"}
	}
	return []string{r.Path}
}

// Grants reports whether the present policies have the capability for r.
func (p *Replay) Grants(id Identity, r *Recorded) bool {
	a := p.present.For(id)
	if r.Question != 0 {
		return a.Grants(r.Question, r.Path)
	}
	rule := a.permissionFor(r.Path, r.Op == List)
	hasCapability := rule != nil && rule.bits&r.Op.bit() != 0
	return a.root || r.NeedsNoGrant || hasCapability
}

// Uses yields the index of each reviewed rule that decides about r, with the capabilities of that
// rule that r uses. For a rule that denies, it yields policy.Deny.
func (p *Replay) Uses(id Identity, r *Recorded, yield func(rule int, used policy.Capability)) {
	wanted, list := r.capability()|policy.Deny, r.capability() == policy.List
	if r.NeedsSudo || r.MayNeedSudo {
		wanted |= policy.Sudo
	}
	var found []int
	for _, path := range r.paths() {
		deciding := p.present.For(id).ruleFor(path, list)
		for i, alone := range p.rules {
			if own := alone.For(id).ruleFor(path, list); own.partOf(&deciding) && own.bits&wanted != 0 &&
				!slices.Contains(found, i) {
				found = append(found, i)
				yield(i, own.bits&wanted)
			}
		}
	}
}

// partOf reports whether the match of a single rule has been merged into the deciding one.
func (p *match) partOf(deciding *match) bool {
	if p.permission == nil || deciding.permission == nil {
		return false
	}
	samePattern := p.text == deciding.text && p.glob == deciding.glob && p.incomplete == deciding.incomplete
	sameEffect := p.bits&policy.Deny == deciding.bits&policy.Deny
	return samePattern && sameEffect
}

// Templates yields the reviewed templates that would grant r with other values.
func (p *Replay) Templates(r *Recorded, yield func(rule int, used policy.Capability)) {
	for i, alone := range p.rules {
		for _, t := range alone.layers[0].templates {
			text, _ := t.expand(nil, nil)
			if t.bits&r.capability() != 0 && matchesIncomplete(string(text), t.glob, r.Path) {
				yield(i, t.bits&(r.capability()|policy.Sudo))
			}
		}
	}
}

// Judge tells what the draft would do with a request that the present policies have allowed, and why.
func (p *Replay) Judge(id Identity, r *Recorded) (Verdict, string) {
	a, list := p.drafted.For(id), r.capability() == policy.List
	old, rule := p.present.For(id).permissionFor(r.Path, list), a.permissionFor(r.Path, list)
	switch {
	case a.root, r.Question != 0 && a.Grants(r.Question, r.Path):
		return Allows, ""
	case rule != nil && rule.bits&policy.Deny != 0:
		return Refuses, "a rule denies it"
	case r.NeedsNoGrant && (rule == nil || rule.bits&r.capability() == 0):
		return Allows, ""
	case rule == nil:
		return Refuses, "no rule matches"
	case rule.bits&r.capability() == 0:
		return Refuses, "the deciding rule lacks the capability"
	case r.Question != 0:
		return Refuses, "the rule has conditions, or another spelling of the path is refused"
	case !rule.allowsWrapTTL(&r.Request):
		return Refuses, "the rule demands other wrapping"
	}
	verdict, why := rule.judgeParameters(old, &r.Request)
	switch losesSudo := old != nil && old.bits&^rule.bits&policy.Sudo != 0; {
	case losesSudo && r.NeedsSudo:
		return Refuses, "the route needs sudo"
	case losesSudo && r.MayNeedSudo && verdict == Allows:
		return MayRefuse, "some parameters of this route need sudo"
	}
	return verdict, why
}

// judgeParameters judges a recorded request by the names of its parameters. Their values are
// unknown, but the present rule, old, has allowed them.
func (p *permission) judgeParameters(old *permission, r *Request) (Verdict, string) {
	if old == nil {
		old = &permission{}
	}
	if r.Op == Delete || r.Op == List {
		return Allows, ""
	}
	unchanged := reflect.DeepEqual(p.allowed, old.allowed) && reflect.DeepEqual(p.denied, old.denied) &&
		slices.Equal(p.required, old.required)
	if unchanged {
		return Allows, ""
	}
	for name := range r.Data { // order: the result does not depend on it
		if p.forbids(strings.ToLower(name)) {
			return Refuses, "the rule forbids a parameter"
		}
	}
	for _, name := range p.required {
		if _, sent := r.Data[name]; !sent && !slices.Contains(old.required, name) {
			return Refuses, "the rule requires the parameter " + name
		}
	}
	if p.allowed.listsOtherValues(old.allowed) || p.denied.listsOtherValues(old.denied) {
		return MayRefuse, "the rule restricts values, which the records do not show"
	}
	return Allows, ""
}

func (c constraints) listsOtherValues(old constraints) bool {
	for name, values := range c { // order: the result does not depend on it
		if len(values) > 0 && !reflect.DeepEqual(values, old[name]) {
			return true
		}
	}
	return false
}

// CapabilityNames returns the sorted names of a set of capabilities.
func CapabilityNames(set policy.Capability) []string {
	names := []string{}
	for _, c := range capabilityNames {
		if set&c.bit != 0 {
			names = append(names, c.name)
		}
	}
	return names
}

// CapabilityNamed returns the capability with a name, or 0.
func CapabilityNamed(name string) policy.Capability {
	for _, c := range capabilityNames {
		if c.name == name {
			return c.bit
		}
	}
	return 0
}
