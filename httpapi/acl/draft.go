package acl

import (
	"reflect"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/internal/configtext"
)

// ParseDraft parses the text of a policy that is about to be written. The text may have any line
// ends. The Text of the result is the one to store: Parse gets the same rules from it, also in
// earlier releases. It differs from text only if that is necessary, because tools such as Terraform
// compare the two.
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

// HasHiddenRules reports whether a CR without an LF hides a part of a stored text from Parse.
// Writing the same text again would change the policy, or be refused.
func HasHiddenRules(text string) bool {
	if !configtext.HasLoneCR(text) {
		return false
	}
	p, err := ParseDraft("", text)
	return err != nil || p.Text != text
}
