package acl

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/policy"
)

// unlistedFields are read from the body by handlers that do not declare them.
var unlistedFields = []string{"keys", "questions"}

// maxParameterProblems bounds the warnings about the parameters of one rule.
const maxParameterProblems = 5

func (r *lintedRule) restrictsParameters() bool {
	return len(r.AllowedParameters)+len(r.DeniedParameters)+len(r.RequiredParameters) > 0
}

// refusesParameter reports whether the allowed parameters of r exclude a name.
func (r *lintedRule) refusesParameter(name string) bool {
	_, listed := r.AllowedParameters[strings.ToLower(name)]
	_, all := r.AllowedParameters["*"]
	return len(r.AllowedParameters) > 0 && !listed && !all
}

// parameterProblems reports the constraints of r that cannot apply as they are written.
func (l *linter) parameterProblems(r *lintedRule) (problems []string) {
	external := strings.HasPrefix(r.Path, ExternalPrefix) &&
		(l.api == nil || l.api.MountOf(r.literalStart()).Path == "")
	restrictsWrapping := r.MinWrappingTTL > 0 || r.MaxWrappingTTL > 0
	switch {
	case external && (r.restrictsParameters() || restrictsWrapping):
		return []string{"grants nothing at a gateway, which cannot check parameters or wrapping"}
	case !r.restrictsParameters():
		return nil
	case len(r.RequiredParameters) > 0 && r.Capabilities != 0 &&
		r.Capabilities&^(policy.List|policy.Delete|policy.Sudo) == 0:
		problems = append(problems, "has required_parameters, which do not apply to lists and deletions")
	}
	if len(r.AllowedParameters["*"]) > 0 {
		problems = append(problems,
			`lists values for "*" in allowed_parameters, which have no effect: name each parameter`)
	}
	if i := slices.IndexFunc(r.RequiredParameters, r.refusesParameter); i >= 0 {
		problems = append(problems,
			fmt.Sprintf("requires the parameter %q, which allowed_parameters lacks", shorten(r.RequiredParameters[i])))
	}
	for _, name := range []string{"policies", "token_policies"} {
		if slices.Contains(r.DeniedParameters[name], `"*"`) {
			problems = append(problems,
				fmt.Sprintf(`denies only the policy named "*" in %s: an empty list stands for any value`, name))
		}
	}
	problems = append(problems, l.fieldProblems(r)...)
	return problems[:min(len(problems), maxParameterProblems)]
}

// fieldProblems compares the constraints of r with the fields of the routes that r grants.
func (l *linter) fieldProblems(r *lintedRule) (problems []string) {
	routes := l.reachedRoutes(r)
	known, anyData := knownFields(routes, r.Capabilities)
	if known == nil || anyData || !l.spend(len(known)) {
		return nil
	}
	hint := ""
	if l.api.MountOf(r.literalStart()).KVVersion == 2 {
		hint = ": in KV version 2, the keys of a secret are no parameters"
	}
	for _, name := range constrainedNames(r) {
		switch hasValues := len(r.AllowedParameters[name])+len(r.DeniedParameters[name]) > 0; {
		case len(problems) == maxParameterProblems:
			return problems
		case known[name] == 0 && !slices.Contains(unlistedFields, name):
			problems = append(problems,
				fmt.Sprintf("restricts the parameter %q, which no request of this rule has%s", shorten(name), hint))
		case known[name] == engine.Object && hasValues:
			problems = append(problems,
				fmt.Sprintf("lists values for the object %q, whose contents no rule can restrict%s", name, hint))
		case known[name] == engine.Pairs && len(r.AllowedParameters[name]) > 0:
			problems = append(problems,
				fmt.Sprintf("allows values for %q, and so refuses it as an object, which is how clients send it", name))
		}
	}
	if problems != nil {
		return problems
	}
	if hint != "" && known["data"] != 0 && r.refusesParameter("data") {
		return []string{`refuses each write, because allowed_parameters lacks "data"` + hint}
	}
	reads, _ := knownFields(routes, policy.Read)
	readsAndWrites := r.Capabilities&policy.Read != 0 && r.Capabilities&(policy.Create|policy.Update) != 0
	if readsAndWrites && len(r.RequiredParameters) > 0 && reads != nil {
		return []string{
			fmt.Sprintf("also refuses each read without the required parameter %q", shorten(r.RequiredParameters[0])),
		}
	}
	return nil
}

// constrainedNames returns the names that r restricts. Allowing any value restricts nothing: clients
// send fields that Grove ignores.
func constrainedNames(r *lintedRule) []string {
	names := slices.AppendSeq(slices.Clone(r.RequiredParameters), maps.Keys(r.DeniedParameters))
	for name, values := range r.AllowedParameters { // order: sorted below
		if len(values) > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "*" })
}

// knownFields returns the fields and variables of the operations that the capabilities allow, or nil
// if they allow none. anyData reports that one of them takes every field.
func knownFields(routes []reachedRoute, capabilities policy.Capability) (known engine.Fields, anyData bool) {
	if capabilities&policy.Create != 0 {
		capabilities |= policy.Update
	}
	for _, rt := range routes {
		for op, fields := range rt.Fields { // order: fills a map, in which only Object matters
			if op.bit()&capabilities == 0 {
				continue
			}
			if known == nil {
				known = engine.Fields{}
			}
			anyData = anyData || (op == Update && rt.takesAnyData())
			for name, kind := range fields { // order: fills a map
				if known[name] == 0 || kind != engine.Object {
					known[name] = kind
				}
			}
			for _, name := range rt.Variables {
				known[name] = engine.Text
			}
		}
	}
	return known, anyData
}
