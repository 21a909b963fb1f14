package identityui

import (
	"cmp"
	"slices"
	"time"

	"github.com/tokengrove/grove/httpapi/wire"
)

// object is an entity or a group, as a read or a search describes it.
type object struct {
	ID, Name string
	Policies []string
	Metadata map[string]string
	Created  time.Time `json:"creation_time"`

	// These fields belong to an entity.
	ListedAs           string `json:"label"` // only in a search
	Disabled, Implicit bool
	LastLogin          *time.Time `json:"last_login_time"`
	Aliases            []alias
	MergedIDs          []string `json:"merged_entity_ids"`
	GroupPolicies      []string `json:"group_policies"` // only in a search

	// These fields belong to a group. Only a search has the numbers of members.
	Type               string
	Alias              alias
	Members, Subgroups int

	// Inherited is set in a search by membership if that exists only through a subgroup.
	Inherited bool
}

// External reports whether a login method decides about the members of a group.
func (o *object) External() bool { return o.Type == "external" }

// AllPolicies returns the policies of an entity in a search, followed by those of its groups.
func (o object) AllPolicies() []string { return slices.Concat(o.Policies, o.GroupPolicies) }

// Label returns the name under which pages show the object.
func (o object) Label() string { return cmp.Or(o.ListedAs, wire.EntityLabel(o.Name, o.Aliases)) }

type alias = wire.Alias
