package ownerapi

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// entityRow describes an entity in a list or a report.
type entityRow struct {
	ID        string     `json:"id"`
	Name      string     `json:"name"`
	Label     string     `json:"label"`
	Disabled  bool       `json:"disabled"`
	Implicit  bool       `json:"implicit"`
	LastLogin *time.Time `json:"last_login_time"`
	Policies  []string   `json:"policies"`
	Aliases   []aliasRow `json:"aliases"`
	Inherited bool       `json:"inherited,omitempty"`
	// GroupPolicies has the further policies that the entity has through its groups.
	GroupPolicies []string `json:"group_policies,omitempty"`
	Merged        []string `json:"merged_entity_ids,omitempty"`
}

// groupRow describes a group in a list.
type groupRow struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	Type      string    `json:"type"`
	Policies  []string  `json:"policies"`
	Members   int       `json:"members"`
	Subgroups int       `json:"subgroups"`
	Alias     *aliasRow `json:"alias"`
	Inherited bool      `json:"inherited,omitempty"`
}

type aliasRow struct {
	ID            string `json:"id"`
	Name          string `json:"name"`
	MountAccessor string `json:"mount_accessor"`
	MountPath     string `json:"mount_path"`
}

// mountPaths holds the paths of the login methods by their accessors.
type mountPaths map[string]string

func readMountPaths(v fsm.ScopeView) mountPaths {
	paths := mountPaths{}
	for _, mt := range v.MountTable().All() {
		paths[mt.Accessor] = mt.Path
	}
	return paths
}

func (p mountPaths) entityRow(v fsm.ScopeView, e *identity.Entity) entityRow {
	row := entityRow{
		ID: e.ID.String(), Name: e.Name, Label: request.EntityLabel(e, v.MountTable().ByAccessor),
		Disabled: e.Disabled, Implicit: e.Implicit,
		LastLogin: wire.TimeOrNull(v.Calendar(), e.LastLogin),
		Policies:  wire.OrEmpty(e.Policies.List()), Aliases: []aliasRow{}, Merged: e.Merged.Strings(),
	}
	for a := range e.Aliases.All {
		row.Aliases = append(row.Aliases, aliasRow{a.ID.String(), a.Name, a.Mount, p[a.Mount]})
	}
	for _, g := range v.Identities().Groups(e) {
		row.GroupPolicies = append(row.GroupPolicies, g.Policies...)
	}
	slices.Sort(row.GroupPolicies)
	row.GroupPolicies = slices.DeleteFunc(slices.Compact(row.GroupPolicies), func(name string) bool {
		return slices.Contains(row.Policies, name)
	})
	return row
}

func (p mountPaths) groupRow(s fsm.IdentityView, g *identity.Group) groupRow {
	row := groupRow{
		ID: g.ID.String(), Name: g.Name, Type: "internal", Policies: wire.OrEmpty(g.Policies),
		Members: s.MemberCount(g), Subgroups: s.SubgroupCount(g),
	}
	if g.External {
		row.Type = "external"
	}
	if a := g.Alias; a != nil {
		row.Alias = &aliasRow{a.ID.String(), a.Name, a.Mount, p[a.Mount]}
	}
	return row
}
