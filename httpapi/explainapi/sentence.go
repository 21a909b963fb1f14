package explainapi

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
)

var sentences = map[acl.Reason]string{
	acl.RootPolicy: "The root policy allows everything.",
	acl.Granted:    "The matching pattern with the highest priority grants this capability.",
	acl.NoRule:     "No rule matches this path, and everything is denied by default.",
	acl.DenyRule:   "A rule denies this path. A deny replaces all other rules with the same pattern.",
	acl.DenyWithoutValue: "A template denies this path, because the token has no safe value for it. " +
		"Such a deny overrides all other rules.",
	acl.MissingCapability: "The matching pattern with the highest priority lacks this capability. " +
		"Other patterns do not add to it.",
	acl.WrongWrapping:   "The rule requires a wrapped response with a TTL within its bounds.",
	acl.WrongParameters: "The rule grants this capability, but not with these parameters.",
	NotAllowed:          "The policies or limits of the token do not allow this request.",
	Public:              "This route checks no policy.",
	Locked:              "The token is locked, so its policies do not apply.",
	MissingSudo:         "The rule grants this capability, but the route also needs sudo.",
	Conditional:         "The rule restricts parameters or wrapping, which Grove cannot check for an external path.",
	OtherSpelling: "Another rule refuses this path in another case, or with or without a final slash. " +
		"External servers may not tell these apart.",
}

// Sentence returns the cause of the decision for people.
func (a *Answer) Sentence() string {
	if r := a.RefusedBy; r != nil && r.Message != "" {
		return strings.ToUpper(r.Message[:1]) + strings.TrimSuffix(r.Message[1:], ".") + "."
	}
	return cmp.Or(a.namedGrantSentence(), sentences[a.Reason])
}

// namedGrantSentence explains why a wide pattern does not grant the path, or is "".
func (a *Answer) namedGrantSentence() string {
	start := acl.NamedStart(a.Path)
	if a.Reason != acl.NoRule || start == "" {
		return ""
	} else if strings.HasSuffix(start, "/") {
		start += "*"
	}
	const named = "Only a rule that spells out this path grants it, and a wider pattern such as * or sys/* does not. "
	if acl.IsAccessPath(a.Path) {
		return fmt.Sprintf(named+"Add a rule for %q.", a.Path)
	}
	return fmt.Sprintf(named+"Add a rule for %q with the capabilities read, update and sudo.", start)
}
