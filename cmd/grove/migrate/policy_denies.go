package migrate

import (
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// withheldMark is a line in each policy whose grants a run has withheld.
const withheldMark = "# grove migrate withholds the new grants of this policy, and adds its denies.\n"

// findOwnText returns the name of a policy that cannot be copied or has a restriction in conflict, and of which
// Grove keeps a text that the operator has not accepted. It returns "" if there is none.
func (m *migration) findOwnText(paths []string) string {
	if slices.Contains(m.Accept, Restriction) {
		return ""
	}
	var mu sync.Mutex
	var found []string
	m.inParallel(paths, func(path string) {
		if _, inGrove := m.sides(path); !inGrove {
			return
		}
		old, present, err := m.readListed(path)
		canBeCopied := err == nil && checkPolicy(old, old.text("policy")) == nil
		if canBeCopied && !m.lacksNewRestriction(path, old, present) {
			return
		}
		if isRefusal(err) {
			present, err = m.read(m.New, path, nil)
		}
		if err != nil && !isRefusal(err) {
			m.abort(fmt.Errorf("reading %s: %w", path, err))
		}
		if err != nil || canBeCopied || m.keepsOwnText(path, present) {
			mu.Lock()
			defer mu.Unlock()
			found = append(found, strings.TrimPrefix(path, policyFolder))
		}
	})
	if len(found) == 0 {
		return ""
	}
	return slices.Min(found)
}

// policyText returns the text of a policy in Grove, or else at the old server, and whether it grants nothing
// now or after the operator's acceptance.
func (m *migration) policyText(name string) (text string, onlyDenies bool, err error) {
	p, err := m.read(m.New, policyFolder+name, nil)
	if p == nil && err == nil {
		p, err = m.readOptional(m.Old, policyFolder+name)
	}
	text = p.text("policy")
	rules := rulesOf(text)
	grants := slices.ContainsFunc(rules, func(r policy.Rule) bool { return r.Capabilities&policy.Deny == 0 })
	isStandIn := p != nil && m.standIns[name] != nil && !m.keepsOwnText(policyFolder+name, p)
	return text, isStandIn || len(rules) > 0 && !grants && !strings.Contains(text, withheldMark), err
}

// deniesOf returns the name of a policy that has the denies of the named one, and no grants. That is "" for
// a policy without denies, unless a name is needed.
func (m *migration) deniesOf(name string, needed bool) (string, error) {
	text, onlyDenies, err := m.policyText(name)
	if err != nil || onlyDenies {
		return name, err
	}
	denies := denyRules(slices.DeleteFunc(rulesOf(text), func(r policy.Rule) bool { return !restricts(r) }))
	if denies == "" && !needed {
		return "", nil
	}
	path, text := policyFolder+name+deniesSuffix, "# grove migrate has written the denies of a withheld policy here.\n"+denies
	present, err := m.read(m.New, path, nil)
	if err == nil && !m.DryRun && present.text("policy") != text {
		_, err = m.call(m.New, http.MethodPost, path, nil, object{"policy": text})
	}
	return name + deniesSuffix, err
}

// restricts reports whether a rule denies its path, or limits the requests to it.
func restricts(r policy.Rule) bool {
	return r.Capabilities&policy.Deny != 0 || r.MinWrappingTTL+r.MaxWrappingTTL != 0 ||
		len(r.AllowedParameters)+len(r.DeniedParameters)+len(r.RequiredParameters) > 0
}

// denyRules returns a text that denies the paths of the rules.
func denyRules(rules []policy.Rule) string {
	var lines []string
	for _, r := range rules {
		if r.Glob {
			r.Path += "*"
		}
		lines = append(lines, fmt.Sprintf("path %q { capabilities = [\"deny\"] }\n", r.Path))
	}
	return strings.Join(sortedSet(lines), "")
}

// withholdText returns the text to write over present. If the new text may allow more, present stays, and
// denies the paths on which the new text restricts more.
func (m *migration) withholdText(path, text string, present object) string {
	before, after := rulesOf(present.text("policy")), rulesOf(text)
	staysAsItIs := present != nil && (m.KeepExisting || m.changedInGrove(path, present.pick("policy")))
	if text == present.text("policy") || staysAsItIs || !widens(before, after) ||
		!m.withholds() || present == nil && !m.hasCopiedHolders() {
		return text
	}
	m.reportWithheld(path)
	tightened := slices.Concat(
		slices.DeleteFunc(slices.Clone(after), func(r policy.Rule) bool { return !restricts(r) || hasRule(before, r) }),
		slices.DeleteFunc(slices.Clone(before), func(r policy.Rule) bool {
			return r.Capabilities&^capabilitiesAt(after, r) == 0
		}))
	tightened = slices.DeleteFunc(tightened, func(r policy.Rule) bool { return capabilitiesAt(before, r)&policy.Deny != 0 })
	if present != nil && len(tightened) == 0 {
		return present.text("policy")
	}
	text = present.text("policy") + "\n" + withheldMark + denyRules(tightened)
	isJSON := strings.HasPrefix(strings.TrimSpace(text), "{") // takes no more
	if _, err := acl.Parse("", text); err != nil || isJSON || acl.HasHiddenRules(text) {
		text = withheldMark + denyRules(slices.Concat(before, tightened))
	}
	return text
}

// widens reports whether the rules after may allow a request that the rules before refuse.
func widens(before, after []policy.Rule) bool {
	return slices.ContainsFunc(after, func(r policy.Rule) bool {
		return r.Capabilities&policy.Deny == 0 && (r.Capabilities&^capabilitiesAt(before, r) != 0 ||
			restricts(r) && !hasRule(before, r))
	}) || slices.ContainsFunc(before, func(r policy.Rule) bool {
		return restricts(r) && !hasRule(after, r) && capabilitiesAt(after, r)&policy.Deny == 0
	})
}

func hasRule(rules []policy.Rule, r policy.Rule) bool {
	return slices.ContainsFunc(rules, func(other policy.Rule) bool { return reflect.DeepEqual(r, other) })
}

// capabilitiesAt returns the capabilities of the rules with the pattern of r.
func capabilitiesAt(rules []policy.Rule, r policy.Rule) (all policy.Capability) {
	for _, other := range rules {
		if other.Path == r.Path && other.Glob == r.Glob {
			all |= other.Capabilities
		}
	}
	return all
}

// hasCopiedHolders reports whether an earlier run has copied an object that may name a new policy.
func (m *migration) hasCopiedHolders() bool {
	for name, copied := range m.inventory {
		if copied && (strings.HasPrefix(name, "identity/") || strings.HasPrefix(name, "auth/") && !isMount(name)) {
			return true
		}
	}
	return false
}
