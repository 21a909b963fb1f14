package wire

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"

	"github.com/tokengrove/grove/fsm/token"
)

// CountsText returns numbers of credentials as a phrase, such as "3 tokens, 1 secret ID".
func CountsText(c fsm.CredentialCounts) string {
	var parts []string
	add := func(n uint64, noun string) {
		if n == 1 {
			parts = append(parts, "1 "+noun)
		} else if n > 1 {
			parts = append(parts, fmt.Sprint(n, " ", noun, "s"))
		}
	}
	add(c.Tokens, "token")
	add(c.Wrapping, "wrapping token")
	add(c.SecretIDs, "secret ID")
	add(c.Certificates, "certificate")
	add(c.Leases, "lease")
	return cmp.Or(strings.Join(parts, ", "), "0 stored credentials")
}

// Field returns the field of a request that takes Name.
func (s *IncidentSource) Field() string {
	if s.Kind == "token" {
		return "accessor"
	}
	return s.Kind
}

// Label names the source for people. Requests accept it in place of Name.
func (s *IncidentSource) Label() string { return cmp.Or(s.Alias, s.Name) }

// SuggestName returns a name for a new incident with this source.
func (s *IncidentSource) SuggestName(now time.Time) string {
	return s.Kind + now.UTC().Format("-0102-150405")
}

// Label names the first credential of a branch for people.
func (c CredentialNames) Label() string {
	isToken := c.Kind == token.LoginStep || c.Kind == token.TokenStep
	if isToken && c.DisplayName != "" {
		return (&TokenData{DisplayName: c.DisplayName, Path: c.Path}).Label(c.OwnerLabel)
	}
	return cmp.Or(c.DisplayName, c.Name, "("+string(c.Kind)+", not stored)")
}

// ShownOwner names the owner for people, or is "" if there is none.
func (c CredentialNames) ShownOwner() string { return cmp.Or(c.OwnerLabel, c.OwnerAlias, c.Owner) }

// NestBranches puts each branch behind its parent, and otherwise keeps the order.
func NestBranches(branches []Branch) []Branch {
	position := func(b Branch) int {
		return slices.IndexFunc(branches, func(top Branch) bool { return top.ID == cmp.Or(b.Parent, b.ID) })
	}
	return slices.SortedStableFunc(slices.Values(branches), func(a, b Branch) int { return position(a) - position(b) })
}

// Sorted returns the incidents that are not released, and then the others, each the newest first.
func (l *IncidentList) Sorted() []Incident {
	rank := map[bool]int{true: -1}
	return slices.SortedFunc(maps.Values(l.KeyInfo), func(a, b Incident) int {
		return cmp.Or(rank[a.ReleasedAt.IsZero()]-rank[b.ReleasedAt.IsZero()], b.ContainedAt.Compare(a.ContainedAt),
			cmp.Compare(a.Name, b.Name))
	})
}
