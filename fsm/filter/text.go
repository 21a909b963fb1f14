package filter

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/internal/unicode15"
)

// loginNameKeys are the metadata keys in which login methods store the names of users and roles.
var loginNameKeys = []string{"username", "role", "role_name", "cert_name"}

// prepareNames finds out which texts the condition compares without letter case. Grove ignores it
// in the names of policies, and in those of the users and roles of login methods. It respects it in
// mounts, token roles and all other metadata.
func (c *Condition) prepareNames() {
	c.lower = unicode15.ToLower(c.Value)
	c.namesLogin = c.Field == DisplayName || c.Field == MetaValue && slices.Contains(loginNameKeys, c.Key)
	switch c.Field {
	case Policies:
		c.lower = strings.TrimSpace(c.lower)
	case Path:
		c.userAt = userOffset(c.Value)
		c.lowerUser = unicode15.ToLower(c.Value[c.userAt:])
	}
}

// userOffset returns the offset of the user's name in the source path of a login, 0 if it has none.
func userOffset(path string) int {
	const login, longestMount = "/login/", 512
	if !strings.HasPrefix(path, "auth/") || strings.HasPrefix(path, "auth/token/") {
		return 0
	}
	if i := strings.Index(path[:min(len(path), longestMount+len(login))], login); i >= 0 {
		return i + len(login)
	}
	return 0
}

// Element returns the element that a list must contain to satisfy a condition with the operator
// Equal.
func (c *Condition) Element() string {
	if c.Field == Policies && c.dialect != Original {
		return c.lower
	}
	return c.Value
}

// MatchText tests the value of a text field or one element of a list.
func (c *Condition) MatchText(s string) bool {
	switch {
	case c.Field == Policies && c.Operator == Equal:
		return s == c.Element()
	case c.matchExactly(s):
		return true
	case c.Field != Path || c.dialect == Original || c.Operator == IsEmpty:
		return false
	case c.Operator == Equal:
		return c.userAt > 0 && strings.HasPrefix(s, c.Value[:c.userAt]) && equalsLower(s[c.userAt:], c.lowerUser)
	}
	// Letter case is ignored only in a match that needs the user's name.
	at := userOffset(s)
	return at > 0 && c.matchFolded(s) && !c.matchFolded(s[:at])
}

// MatchesIfLogin reports whether s, which MatchText has refused, satisfies the condition in the
// token of a login.
func (c *Condition) MatchesIfLogin(s string) bool { return c.namesLogin && c.matchFolded(s) }

// MatchesMissingKey reports whether a token without the metadata key satisfies the condition. match
// is MatchText, or a function that also charges its Cost.
func (c *Condition) MatchesMissingKey(match func(string) bool) bool {
	return c.Operator == IsEmpty || c.dialect == Original && match("")
}

func (c *Condition) matchExactly(s string) bool {
	switch {
	case c.fallback != nil:
		return c.fallback.MatchString(s)
	case c.Operator == Matches:
		return c.run(c.exact, s)
	case c.Operator == Contains:
		return strings.Contains(c.head(s), c.Value) || len(s) > c.limit && c.undecided
	}
	return s == c.Value
}

func (c *Condition) matchFolded(s string) bool {
	switch c.Operator {
	case Matches:
		return c.run(c.folded, s)
	case Contains:
		return strings.Contains(unicode15.ToLower(c.head(s)), c.lower)
	}
	return equalsLower(s, c.lower)
}

func (c *Condition) head(s string) string { return s[:min(len(s), c.limit)] }

func (c *Condition) run(a *automaton, s string) bool {
	matches, decided := a.match(s, c.limit)
	return matches || !decided && c.undecided
}

// equalsLower reports whether unicode15.ToLower(s) == lower. It does not allocate.
func equalsLower(s, lower string) bool {
	for _, r := range s {
		want, size := utf8.DecodeRuneInString(lower)
		if size == 0 || unicode15.LowerRune(r) != want {
			return false
		}
		lower = lower[size:]
	}
	return lower == ""
}

// Cost returns the steps that a scan in the original dialect is charged for MatchText(s).
func (c *Condition) Cost(s string) int64 { return int64(c.patternSize) * int64(len(s)+1) }
