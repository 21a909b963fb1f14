package acl

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/hcl/hcl/ast"
	"golang.org/x/text/unicode/norm"

	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/internal/configtext"
)

// ignoredStanzaKeys are the valid keys of a stanza that have no effect in Grove.
var ignoredStanzaKeys = []string{"control_group", "mfa_methods", "subscribe_event_types"}

// conditionKeys are the keys of a stanza that apply only to a grant. A deny ignores them.
var conditionKeys = []string{"allowed_parameters", "denied_parameters", "required_parameters"}

// maxWarnings is the number of warnings after which Review only looks for errors.
const maxWarnings = 100

// Review returns a warning for each part of a policy that has no effect, or probably another one
// than its author wants. It returns an error for a deny in a template that is not active, because
// ignoring it would leave the path open. api may be nil.
func Review(api API, p *policy.Policy) (warnings []string, err error) {
	if len(p.Rules) == 0 {
		return []string{"this policy has no path: it grants nothing"}, nil
	}
	for _, item := range stanzas(p.Text) { // first, so that other warnings cannot crowd them out
		if len(warnings) <= maxWarnings {
			warnings = append(warnings, ignoredKeys(item)...)
		}
	}
	if warning := controlCharacterWarning(p.Text); warning != "" {
		warnings = append(warnings, warning)
	}
	warnings = append(warnings, configtext.Warnings(p.Text)...)
	l := &linter{api: api, policies: []policy.Policy{*p}}
	for i := range p.Rules {
		r := &p.Rules[i]
		if r.IsTemplate() && p.Templates == nil {
			path := shorten(PatternText(r))
			if r.Capabilities == policy.Deny {
				return nil, fmt.Errorf("path %q: a deny on a template would not apply: "+
					"finish the upgrade of all servers first", path)
			}
			warnings = append(warnings,
				fmt.Sprintf("path %q is a template and does not match yet: finish the upgrade of all servers, "+
					"and write the policy again", path))
		} else if len(warnings) <= maxWarnings {
			warnings = append(warnings, l.review(p.Name, r)...)
		}
	}
	switch {
	case len(warnings) > maxWarnings:
		return append(warnings[:maxWarnings], "further warnings are omitted"), nil
	case l.exhausted():
		return append(warnings, tooLargeWarning), nil
	}
	return warnings, nil
}

// controlCharacterWarning names the first character of a text that can hide or reorder its rules on a
// screen.
func controlCharacterWarning(text string) string {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	i := strings.IndexFunc(text, func(r rune) bool {
		if r == '\n' || r == '\t' {
			return false
		}
		return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
	})
	if i < 0 {
		return ""
	}
	r, _ := utf8.DecodeRuneInString(text[i:])
	return fmt.Sprintf("the text has the control character %U in line %d, which can hide a rule from its reader",
		r, strings.Count(text[:i], "\n")+1)
}

// InactiveTemplatesWarning is the warning for a policy whose templates an earlier release stored.
func InactiveTemplatesWarning(name string) string {
	return fmt.Sprintf("policy %q is from a release without identities, so its templates match nothing: review it, "+
		"and write it again to activate them", name)
}

// reviewRule returns a warning about r, or "".
func reviewRule(r *policy.Rule) string {
	texts, names := splitTemplate(r.Path)
	why := cmp.Or(unreachableReason(strings.Join(texts, "value")), templateProblem(r, texts, names))
	if why == "" {
		return ""
	}
	return fmt.Sprintf("path %q %s", shorten(PatternText(r)), why)
}

// templateProblem returns the likely mistake in the template of r, or "". texts and names are the
// results of splitTemplate.
func templateProblem(r *policy.Rule, texts, names []string) string {
	for _, name := range names {
		if s, _ := selector.Parse(name); !s.IsText() {
			effect := "never matches"
			if r.Capabilities == policy.Deny {
				effect = "denies every value"
			}
			return fmt.Sprintf("%s: %q is not a selector for policies: use identity.entity.FIELD, "+
				"identity.entity.aliases.MOUNT.FIELD, "+
				"identity.groups.ids.ID.FIELD or identity.groups.names.NAME.FIELD, where FIELD is id, "+
				"name or metadata.KEY, "+
				"and for an alias also custom_metadata.KEY", effect, shorten(name))
		}
	}
	globFollowsValue := len(names) > 0 && r.Glob && texts[len(names)] == ""
	if globFollowsValue && r.Capabilities != policy.Deny {
		return "also matches the paths of longer values, such as those of bobby for bob: put a slash before the *"
	}
	return ""
}

// unreachableReason returns why a rule with this path misses the requests that its author probably
// means, or "".
func unreachableReason(path string) string {
	switch {
	case strings.HasPrefix(path, "v1/"):
		return "never matches: paths in policies start after /v1/"
	case strings.Contains(path, "*"):
		return "never matches: * stands for anything only at the end, and + for one segment"
	case path != strings.TrimSpace(path):
		return "matches only names with that space at the beginning or the end"
	case !strings.HasPrefix(path, "/") && strings.Contains(path, "://"):
		return "never matches: it is the address of a server"
	case strings.Contains(path, "//"):
		return "never matches: it has an empty segment"
	case !norm.NFC.IsNormalString(path):
		return fmt.Sprintf("does not match the usual spelling %+q of the same text: "+
			"it has a decomposed accent or a similar character (%+q). "+
			"Paths are compared byte by byte: write it in the Unicode form NFC, or add a rule for each spelling",
			shorten(norm.NFC.String(path)), shorten(path))
	case strings.ContainsFunc(path, isInvisible):
		return fmt.Sprintf("matches only names with the same invisible character: %+q", shorten(path))
	case strings.HasPrefix(path, ExternalPrefix):
		return unreachableURLReason(path)
	}
	return ""
}

// These match the parts of a URL that a gateway decodes or removes before policies see the path.
// Only an encoded slash stays as it is.
var (
	urlEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)
	urlQuery  = regexp.MustCompile(`\?[^/]*=`)
)

// unreachableURLReason is unreachableReason for a path that may be copied from a URL.
func unreachableURLReason(path string) string {
	switch {
	case urlEscape.MatchString(strings.ReplaceAll(path, "%2F", "/")):
		return "matches only names with that percent sign: gateways check the decoded path, " +
			"so write the character itself, or %2F for an encoded slash"
	case urlQuery.MatchString(path):
		return "matches only names with that question mark: gateways check the path without its query"
	case strings.Contains(path, "/./"), strings.Contains(path, "/../"):
		return "never matches: it has a dot segment"
	}
	return ""
}

// isInvisible reports whether r has no shape, or looks like a plain space without being one.
func isInvisible(r rune) bool {
	return !unicode.IsPrint(r) || unicode.In(r, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)
}

// stanzas returns the path stanzas of a valid policy, in the order of its rules.
func stanzas(text string) []*ast.ObjectItem {
	list, err := parseObjects(text)
	if err != nil {
		return nil
	}
	addJSONPositions(text, list)
	return list.Filter("path").Items
}

// ignoredKeys returns a warning for each key of a stanza that has no effect.
func ignoredKeys(item *ast.ObjectItem) (warnings []string) {
	body, ok := item.Val.(*ast.ObjectType)
	if !ok {
		return nil
	}
	for _, key := range ignoredStanzaKeys {
		if len(body.List.Filter(key).Items) > 0 {
			warnings = append(warnings,
				fmt.Sprintf("path %q: %s has no effect in Grove, and restricts nothing", shorten(pathOf(item)), key))
		}
	}
	hasKey := func(key string) bool { return len(body.List.Filter(key).Items) > 0 }
	if i := slices.IndexFunc(conditionKeys, hasKey); i >= 0 {
		if r, err := parseRule(pathOf(item), body); err == nil && r.Capabilities == policy.Deny {
			warnings = append(warnings, fmt.Sprintf("path %q denies every request: a deny ignores %s",
				shorten(pathOf(item)), conditionKeys[i]))
		}
	}
	return warnings
}
