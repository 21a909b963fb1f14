package identityui

import (
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// object is an entity or a group, as a read or a search describes it.
type object struct {
	ID, Name string
	Policies []string
	Metadata map[string]string
	Created  time.Time `json:"creation_time"`

	// These fields belong to an entity.
	Disabled, Implicit bool
	LastLogin          *time.Time `json:"last_login_time"`
	Aliases            []alias
	MergedIDs          []string `json:"merged_entity_ids"`

	// These fields belong to a group. Only a search has the numbers of members.
	Type               string
	Alias              alias
	Members, Subgroups int

	// Inherited is set in a search by membership if that exists only through a subgroup.
	Inherited bool
}

// External reports whether a login method decides about the members of a group.
func (o *object) External() bool { return o.Type == "external" }

// Label returns the name under which pages show the object.
func (o object) Label() string { return page.EntityLabel(o.Name, o.Aliases) }

type alias = page.Alias
