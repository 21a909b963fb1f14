package acl

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/hcl/hcl/ast"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// ParseExpiration parses a time in RFC 3339 or in seconds since 1970. It moves a time that an instant
// cannot hold to the nearest one, and never returns 0, which would mean no expiration.
func ParseExpiration(text string) (token.Date, error) {
	const lastSecond = math.MaxInt64/int64(time.Second) - 1
	t, err := time.Parse(time.RFC3339, text)
	if seconds, e := strconv.ParseInt(text, 10, 64); e == nil {
		t = time.Unix(min(max(seconds, 0), lastSecond), 0)
	} else if err != nil {
		return 0, fmt.Errorf("invalid expiration time %.64q: want a time such as 2030-01-31T18:00:00Z, "+
			"or seconds since 1970", text)
	}
	switch {
	case t.Unix() <= 0:
		return 1, nil
	case t.Unix() > lastSecond:
		t = time.Unix(lastSecond, 0)
	}
	return token.DateOf(t), nil
}

// ToClusterTime converts the expiration of each rule of a parsed policy from a date to cluster
// time.
func ToClusterTime(calendar token.Calendar, p *policy.Policy) {
	for i := range p.Rules {
		p.Rules[i].Expiration = calendar.InstantOfDate(p.Rules[i].Expiration)
	}
}

// stanzasOf returns the stanzas that belong to the rules of p. It omits the stanzas of expired
// rules, which the text still has but p.Rules may lack.
func stanzasOf(p *policy.Policy) []*ast.ObjectItem {
	items := stanzas(p.Text)
	if len(items) == len(p.Rules) {
		return items
	}
	// The text has dates and the rules have cluster time, so their expirations cannot be compared.
	// The missing rules are those with the earliest dates.
	end := func(item *ast.ObjectItem) token.Date {
		r, _ := parseRule(pathOf(item), item.Val)
		return cmp.Or(r.Expiration, math.MaxInt64)
	}
	ends := make([]token.Date, len(items))
	for i, item := range items {
		ends[i] = end(item)
	}
	slices.Sort(ends)
	expired := ends[:max(0, len(items)-len(p.Rules))]
	return slices.DeleteFunc(items, func(item *ast.ObjectItem) bool {
		_, found := slices.BinarySearch(expired, end(item))
		return found
	})
}
