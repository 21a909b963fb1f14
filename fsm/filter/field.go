package filter

import (
	"fmt"
	"slices"
	"strings"
)

// Field is a property of a token that a condition reads. The numbers are never stored.
type Field uint8

// The fields. A condition on "ttl" reads Expires.
const (
	Accessor    Field = 0
	DisplayName Field = 1
	Path        Field = 2
	Policies    Field = 3
	Role        Field = 4
	MetaValue   Field = 5
	MetaKeys    Field = 6
	Type        Field = 7
	BoundCIDRs  Field = 8
	Entity      Field = 9
	Renewable   Field = 10
	Orphan      Field = 11
	Parent      Field = 12
	Ancestor    Field = 13
	Created     Field = 14
	Expires     Field = 15
	NumUses     Field = 16
	LastUsed    Field = 17
	Locked      Field = 18
	Owner       Field = 19
	Group       Field = 20
	Issuer      Field = 21
	Budget      Field = 28 // only in lists

	Namespace   Field = 29
	Within      Field = 30
	NamespaceID Field = 31

	// The counts; see Field.IsCount.
	BudgetLeft    Field = 22
	BudgetUsed    Field = 23
	RequestsToday Field = 24
	RequestsMonth Field = 25
	RefusedToday  Field = 26
	RefusedMonth  Field = 27
)

// The operators of a Condition, besides the comparisons of order. Negations are not part of it.
const (
	Equal    = "=="
	Contains = "contains"
	Matches  = "matches"
	IsEmpty  = "is empty"
)

// FieldInfo describes a field for help texts and completion.
type FieldInfo struct {
	Name    string   `json:"name"`
	Aliases []string `json:"aliases,omitempty"`
	// Type is text, list, accessor, boolean, time, duration or number.
	Type string `json:"type"`
	// Operators omits the forms with "not", and `VALUE in FIELD`, which means "contains".
	Operators []string `json:"operators"`
	Help      string   `json:"help"`

	field Field
}

// Fields returns all fields of the language.
func Fields() []FieldInfo {
	equal := []string{Equal, "!="}
	text := []string{Equal, "!=", Contains, Matches, IsEmpty}
	list := []string{Contains, Matches, IsEmpty}
	order := []string{Equal, "!=", "<", "<=", ">", ">="}
	optional := slices.Concat(order, []string{IsEmpty})
	return []FieldInfo{
		{"accessor", nil, "accessor", []string{Equal, "!=", Contains}, "the token's accessor", Accessor},
		{"display_name", nil, "text", text, "display name", DisplayName},
		{"path", nil, "text", text, "source path, such as auth/ci/login", Path},
		{"policies", []string{"token_policies"}, "list", list, `policy names: "prod" in policies`, Policies},
		{"role", nil, "text", text, "token role", Role},
		{
			"meta.KEY", []string{"metadata.KEY"}, "text", text,
			"metadata value; a missing key is empty, but equals and matches nothing", MetaValue,
		},
		{"meta", []string{"metadata"}, "list", list, `metadata keys: "owner" in meta`, MetaKeys},
		{"type", []string{"token_type"}, "text", equal, "service or batch; batch tokens are never listed", Type},
		{"orphan", nil, "boolean", equal, "the token has no parent", Orphan},
		{"parent", nil, "accessor", []string{Equal, "!=", IsEmpty}, "accessor of the parent", Parent},
		{
			"ancestor", []string{"ancestors"}, "accessor", []string{Equal, "!=", Contains, IsEmpty},
			"accessor of any ancestor", Ancestor,
		},
		{
			"created", []string{"creation_time", "issue_time"}, "time", order,
			`creation time or age: created < "1h" is younger than an hour`, Created,
		},
		{
			"expires", []string{"expire_time"}, "time", optional,
			`end of the token or an ancestor: expires < "24h" is within a day; empty if never`, Expires,
		},
		{"ttl", nil, "duration", optional, "remaining lifetime; empty if unlimited", Expires},
		{"num_uses", nil, "number", optional, "remaining uses; unlimited tokens match only == 0 and is empty", NumUses},
		{
			"last_used", nil, "time", optional,
			`last use or its age: last_used > "30d" is unused for 30 days; empty if never`, LastUsed,
		},
		{"bound_cidrs", nil, "list", list, "bound CIDRs, as a lookup shows them", BoundCIDRs},
		{"entity_id", nil, "text", text, "the ID of the entity that the token was issued to", Entity},
		{"owner", nil, "text", []string{Equal, "!=", IsEmpty}, "name or ID of the token's entity", Owner},
		{
			"group", []string{"groups"}, "text", []string{Equal, "!=", Contains, IsEmpty},
			"name or ID of a group of the owner, also an inherited one", Group,
		},
		{
			"issuer", nil, "text", []string{Equal, "!=", IsEmpty},
			"name or ID of the entity that detached the token with sudo or a role", Issuer,
		},
		{"namespace", nil, "text", equal, `path of the token's namespace, or "root"`, Namespace},
		{"within", nil, "text", equal, "path of the token's namespace, or of one above it", Within},
		{"namespace_id", nil, "text", equal, "ID of the token's namespace", NamespaceID},
		{"renewable", nil, "boolean", equal, "the token can be renewed", Renewable},
		{"locked", nil, "boolean", equal, "a lock suspends the token", Locked},
		{"budget_id", nil, "text", equal, "lists only: ID of its budget or of an enclosing one", Budget},
		{"budget_left", nil, "number", optional, "lists only: requests that all its budgets still allow", BudgetLeft},
		{"budget_used", nil, "number", optional, "lists only: spent percentage of its fullest budget", BudgetUsed},
		{"requests_today", nil, "number", optional, "lists only: allowed requests today (UTC)", RequestsToday},
		{"requests_month", nil, "number", optional, "lists only: allowed requests in this month", RequestsMonth},
		{"refused_today", nil, "number", optional, "lists only: refused requests today (UTC)", RefusedToday},
		{"refused_month", nil, "number", optional, "lists only: refused requests in this month", RefusedMonth},
	}
}

// findField returns the field that a selector names.
func findField(selector []string) (FieldInfo, error) {
	name := selector[0] + strings.Repeat(".KEY", len(selector)-1)
	var names []string
	for _, info := range Fields() {
		if info.Name == name || slices.Contains(info.Aliases, name) {
			return info, nil
		}
		names = append(names, info.Name)
	}
	return FieldInfo{}, fmt.Errorf("unknown field %q; the fields are %s",
		strings.Join(selector, "."), strings.Join(names, ", "))
}
