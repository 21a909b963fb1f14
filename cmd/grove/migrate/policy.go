package migrate

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	policyFolder = "sys/policies/acl/"
	aliasPrefix  = "identity.entity.aliases."

	slashesField   = "allow_slashes_in_identity_templates"
	wildcardsField = "allow_wildcards_in_identity_templates"

	// ownTokensPath is the part of Grove's policy default that Vault's lacks.
	ownTokensPath = "sys/grove/own/"
	ownTokensRule = `

# A token may list, lock and revoke its own tokens.
path "sys/grove/own/*" {
    capabilities = ["read", "update", "delete", "list"]
}
`
)

// policyFields are the fields of a policy that come along, or that only describe it.
var policyFields = []string{"policy", slashesField, wildcardsField, "name", "version", "modified"}

var aliasTemplate = lazyregexp.New(regexp.QuoteMeta(aliasPrefix) + `[^.\s}]+`)

// listPolicies comes before the login methods, whose changes may be withheld because of a policy.
func (m *migration) listPolicies() error {
	paths, err := m.listBoth(policyFolder)
	m.policies = slices.DeleteFunc(paths, func(path string) bool {
		return path == policyFolder+"root" || path == policyFolder+"response-wrapping"
	})
	m.policyRules = sync.OnceValues(m.readRules)
	m.slashRule = sync.OnceValues(m.readSlashRule)
	m.ownText = sync.OnceValue(func() string { return m.findOwnText(m.policies) })
	return err
}

func (m *migration) copyPolicies() error {
	probe, err := m.mayProbe()
	if err != nil {
		return err
	}
	if m.widerRoles, err = m.findWiderRoles(); err != nil {
		return err
	}
	m.keptValues = sync.OnceValue(m.findKeptValues)
	m.copyEach(Policies, m.policies, func(path string) (o outcome, err error) {
		old, present, err := m.readListed(path)
		if err == nil {
			o, err = m.copyPolicy(path, old, present)
		}
		if err != nil {
			m.stopPolicy(path, old)
		} else if probe {
			err = m.probePolicy(path, old.text("policy"))
		}
		return o, err
	})
	return nil
}

func (m *migration) copyPolicy(path string, old, present object) (outcome, error) {
	text := m.rewriteAccessors(path, old.text("policy"))
	if err := checkPolicy(old, text); err != nil {
		return 0, err
	}
	if old.flag(wildcardsField) {
		m.note(path, "The policy allows wildcards in the values of its templates. This setting does not come along.")
	}
	if path == policyFolder+policy.Default {
		text = m.keepOwnTokens(text, present.text("policy"))
	}
	m.checkFields(path, old, policyFields)
	m.checkTemplatedDenies(path, text)
	slashes, err := m.allowsSlashes(path, old, present)
	if err != nil {
		return 0, err
	}
	want := object{"policy": text, slashesField: slashes}
	if err := m.assumeDefaults(path); err != nil {
		return 0, err
	}
	if _, err := m.rehearse(path, path, want); err != nil {
		return 0, err
	}
	text = m.withholdText(path, text, present)
	if want["policy"] = text; present != nil {
		m.withholdChanges(path, want, present, slashesField)
	}
	m.noteText(path, text)
	c := compare(path, want, nil)
	if present != nil {
		c.present, c.derived = present.only("policy", slashesField), differentCapabilities(text, present.text("policy"))
	}
	if present.flag("inactive_templates") {
		c.derived = append(c.derived, "inactive_templates")
	}
	return m.copyPolicyWithoutGain(c)
}

// checkPolicy returns why a policy cannot be copied. text is its text with Grove's accessors.
func checkPolicy(old object, text string) error {
	_, parseErr := acl.Parse("", text)
	switch ignored := acl.IgnoredRestrictions(text); {
	case !isUnset(old["expiration"]):
		return &objectError{kind: Restriction, text: "The policy expires, so it is not copied. Write it in Grove " +
			"with -expiration and add -accept=restriction. Or wait for its end, and then delete its stand-in in Grove, " +
			"which does not expire."}
	case parseErr != nil: // such as OpenBao's scan or pagination_limit
		return unsupportedPolicy(strings.Join(strings.Fields(parseErr.Error()), " "))
	case len(ignored) > 0:
		return unenforceable(ignored)
	case old.flag("inactive_templates"):
		return conflict("the templates of the policy match nothing at the old server, but would apply in Grove: " +
			"review it, and write it again there")
	case acl.HasHiddenRules(text):
		return conflict("a comment with an old Mac line end (CR) hides rules at the old server, which would apply in " +
			"Grove: review the policy, and write it again there with LF")
	}
	return nil
}

func unsupportedPolicy(reason string) error {
	return &objectError{kind: Restriction, text: "Grove does not support a part of this policy (" + reason + "), " +
		"so it is not copied. Remove that part at the old server and run again, or write the policy without it " +
		"in Grove and add -accept=restriction."}
}

// rulesOf returns the rules of a policy. One that does not parse has none.
func rulesOf(text string) []policy.Rule {
	p, _ := acl.Parse("", text)
	return p.Rules
}

// differentCapabilities describes the paths on which two policies have different capabilities.
func differentCapabilities(a, b string) (fields []string) {
	if a == b {
		return nil
	}
	byPath := map[string][2]policy.Capability{}
	for side, text := range []string{a, b} {
		for _, r := range rulesOf(text) {
			if r.Glob {
				r.Path += "*"
			}
			both := byPath[r.Path]
			both[side] |= r.Capabilities
			byPath[r.Path] = both
		}
	}
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		if both := byPath[path]; both[0] != both[1] {
			fields = append(fields, "capabilities on "+strconv.Quote(path))
		}
	}
	return fields
}

// keepOwnTokens returns the old server's policy default, with the rule for one's own tokens if Grove's
// present one has it. It does not override a rule of the old server, and cannot add to JSON.
func (m *migration) keepOwnTokens(text, present string) string {
	const path = policyFolder + policy.Default
	covers := func(r policy.Rule) bool {
		literal, _, _ := strings.Cut(r.Path, "+")
		return strings.HasPrefix(r.Path, ownTokensPath) ||
			(r.Glob || r.Segments) && strings.HasPrefix(ownTokensPath, literal)
	}
	grants := func(r policy.Rule) bool { return r.Path == ownTokensPath && r.Capabilities&policy.Deny == 0 }
	switch {
	case !slices.ContainsFunc(rulesOf(present), grants) || slices.ContainsFunc(rulesOf(text), grants):
		return text
	case m.oldIsGrove || slices.ContainsFunc(rulesOf(text), covers) ||
		len(rulesOf(text+ownTokensRule)) <= len(rulesOf(text)):
		m.note(path, "The old server's policy has no rule for sys/grove/own/*. Add one, "+
			"or holders may lose the routes for their own tokens.")
		return text
	}
	m.note(path, "Grove adds its rule for sys/grove/own/*, so that holders keep the routes for their own tokens. "+
		"If Terraform manages the policy, add the rule there.")
	return text + ownTokensRule
}

// rewriteAccessors replaces the mount accessors in the templates of a policy with Grove's.
func (m *migration) rewriteAccessors(path, text string) string {
	m.checkTemplateReferences(path, text)
	return m.replaceAccessors(path, text, "A template names the accessor of a login method that does not come along, "+
		"so its rule matches nothing. Edit the policy, above all if the rule denies.")
}

// replaceAccessors puts Grove's mount accessors into the templates of a text. It notes lostAdvice if a login
// method does not come along.
func (m *migration) replaceAccessors(path, text, lostAdvice string) string {
	return aliasTemplate.ReplaceAllStringFunc(text, func(template string) string {
		accessor, comesAlong := m.accessors[strings.TrimPrefix(template, aliasPrefix)]
		if !comesAlong {
			m.note(path, lostAdvice)
		}
		if accessor == "" {
			return template
		}
		return aliasPrefix + accessor
	})
}
