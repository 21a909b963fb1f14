package acl

import (
	"reflect"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/internal/configtext"
)

// ParseDraft parses a text that is about to be written, with any line ends. Parse gets the same rules from
// the result's Text, also in earlier releases. That Text differs from text only if it has to, because tools
// such as Terraform compare the two.
func ParseDraft(name, text string) (policy.Policy, error) {
	mended, err := parseMended(name, text)
	if err != nil || mended.Text == text || CheckRestrictions(&mended) != nil {
		return mended, err
	}
	if verbatim, err := Parse(name, text); err == nil && reflect.DeepEqual(verbatim.Rules, mended.Rules) {
		return verbatim, nil
	}
	return mended, nil
}

func parseMended(name, text string) (policy.Policy, error) {
	if len(text) > MaxText {
		return Parse(name, text) // refuses it unread
	}
	return configtext.Parse(text, func(text string) (policy.Policy, error) { return Parse(name, text) })
}

// HasHiddenRules reports whether a lone CR hides a part of a stored text. A write of that text changes
// the policy, or is refused.
func HasHiddenRules(text string) bool {
	if !configtext.HasLoneCR(text) {
		return false
	}
	p, err := ParseDraft("", text)
	return err != nil || p.Text != text
}
