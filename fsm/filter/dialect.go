package filter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/unicode15"
)

// Dialect is a version of the language. A lock, a notice and a revocation store the dialect of
// their filter, so its meaning never changes. The numbers are on disk: never reuse one.
type Dialect uint8

const (
	// Original is the dialect of the cluster versions 2 and 3. A missing metadata key counts as an
	// empty value, all texts compare exactly, "expires" ignores the ancestors, and a scan fails if
	// its patterns are too expensive for the tokens.
	Original Dialect = 0
	// Current is the dialect that the manual describes.
	Current Dialect = 1
)

// Dialect returns the dialect that the filter was parsed in.
func (f *Filter) Dialect() Dialect {
	if f == nil {
		return Current
	}
	return f.dialect
}

// CheckOriginal returns an error if a filter of the current dialect has a condition that selects
// unintended tokens in the original one.
func (f *Filter) CheckOriginal() error {
	for _, c := range f.Conditions() {
		switch {
		case c.Field == MetaValue && c.Operator != IsEmpty && c.MatchText(""):
			return fmt.Errorf("a condition on meta.%.64s would also hold for tokens without that key", c.Key)
		case c.Field == Policies && c.Operator == Equal && c.Value != c.lower,
			c.Field == Path && c.Operator == Equal && c.userAt > 0 &&
				c.Value[c.userAt:] != unicode15.ToLower(c.Value[c.userAt:]),
			c.Field == Policies && c.Operator == Matches && hasCapital(c.Value),
			c.Field == Path && c.Searches() && hasCapital(afterLogin(c.Value)):
			return fmt.Errorf("%.64q would be compared with its letter case", c.Value)
		}
	}
	return nil
}

func afterLogin(path string) string {
	_, user, _ := strings.Cut(path, "login/")
	return user
}

// hasCapital reports whether a pattern that respects letter case has a capital letter. Escapes such
// as \S do not count.
func hasCapital(pattern string) bool {
	return !foldFlag.MatchString(pattern) &&
		slices.ContainsFunc(patternCharacter.FindAllString(pattern, -1), func(s string) bool {
			return s[0] != '\\' && s != unicode15.ToLower(s)
		})
}
