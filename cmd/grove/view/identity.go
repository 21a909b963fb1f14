package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/output"
)

// Alias is an account or a group at a login method.
type Alias struct {
	Name          string
	MountAccessor string `json:"mount_accessor"`
	MountPath     string `json:"mount_path"`
}

// String returns the alias in the form in which commands accept it.
func (a Alias) String() string {
	return cmp.Or(strings.TrimSuffix(strings.TrimPrefix(a.MountPath, "auth/"), "/"), a.MountAccessor) + ":" + a.Name
}

// Entity is an entity in a list or a report.
type Entity struct {
	ID, Name  string
	Label     string // "" from an earlier release
	Disabled  bool
	LastLogin time.Time `json:"last_login_time"`
	Policies  []string
	Aliases   []Alias
	// GroupPolicies has the further policies that the entity has through its groups.
	GroupPolicies []string `json:"group_policies"`
}

func (e *Entity) policies() string { return listOrNone(slices.Concat(e.Policies, e.GroupPolicies)) }

func (e *Entity) aliases() string {
	names := make([]string, len(e.Aliases))
	for i, a := range e.Aliases {
		names[i] = a.String()
	}
	return listOrNone(names)
}

func listOrNone(names []string) string { return cmp.Or(strings.Join(names, ", "), "n/a") }

// Entities returns a table of entities.
func Entities(entities []Entity, now time.Time, width int) []output.Line {
	rows := make([][]string, len(entities))
	for i, e := range entities {
		state := "enabled"
		if e.Disabled {
			state = "disabled"
		}
		rows[i] = []string{
			cmp.Or(e.Label, e.Name), e.aliases(), state, relativeTime(e.LastLogin, now, "never"), e.policies(), e.ID,
		}
	}
	return output.FitTable(width, []string{"Name", "Aliases", "State", "Last Login", "Policies", "ID"}, rows)
}

// Group is a group in a list.
type Group struct {
	ID, Name, Type     string
	Policies           []string
	Members, Subgroups int64
	Alias              *Alias
}

// Groups returns a table of groups.
func Groups(groups []Group, width int) []output.Line {
	rows := make([][]string, len(groups))
	for i, g := range groups {
		if g.Alias != nil {
			g.Type += " (" + g.Alias.String() + ")"
		}
		rows[i] = []string{g.Name, g.Type, fmt.Sprint(g.Members), fmt.Sprint(g.Subgroups), listOrNone(g.Policies), g.ID}
	}
	return output.FitTable(width, []string{"Name", "Type", "Members", "Subgroups", "Policies", "ID"}, rows)
}

// Holdings is an entity with its tokens, trees and leases.
type Holdings struct {
	Entity                Entity
	Groups                []string
	Tokens, Trees, Leases int64
	ByPath                map[string]int64 `json:"by_path"`
	LargestTrees          []struct {
		Token
		Label  string
		Tokens int64
	} `json:"largest_trees"`
	FirstLeases []struct {
		ID, Accessor string
		ExpireTime   time.Time `json:"expire_time"`
	} `json:"first_leases"`
}

// Tables returns the entity, and tables of what it holds, each followed by an empty line.
func (h *Holdings) Tables(now time.Time, width int) []output.Line {
	return slices.Concat(h.entityLines(now), countTable(h.ByPath, width, "Tokens", "Path"), h.treeTable(now, width),
		h.leaseTable(now, width))
}

func (h *Holdings) entityLines(now time.Time) []output.Line {
	e := &h.Entity
	title := output.Line{Text: cmp.Or(e.Label, e.Name, "(no stored entity)"), Style: output.Bold}
	if e.Disabled {
		title = output.Line{Text: title.Text + " (disabled)", Style: output.Yellow}
	}
	return []output.Line{
		title,
		{Text: "ID          " + e.ID},
		{Text: "Aliases     " + e.aliases()},
		{Text: "Groups      " + listOrNone(h.Groups)},
		{Text: "Policies    " + e.policies()},
		{Text: "Last login  " + relativeTime(e.LastLogin, now, "never")},
		{},
	}
}

func (h *Holdings) treeTable(now time.Time, width int) []output.Line {
	var rows [][]string
	for _, t := range h.LargestTrees {
		rows = append(rows, []string{
			t.Accessor, fmt.Sprint(t.Tokens), cmp.Or(t.Label, t.DisplayName), relativeTime(t.ExpireTime, now, "never"), t.Path,
		})
	}
	return sampleTable(width, []string{"Tree", "Tokens", "Name", "Expires", "Path"}, rows, h.Trees)
}

func (h *Holdings) leaseTable(now time.Time, width int) []output.Line {
	var rows [][]string
	for _, l := range h.FirstLeases {
		rows = append(rows, []string{l.ID, relativeTime(l.ExpireTime, now, "never"), l.Accessor})
	}
	return sampleTable(width, []string{"Lease", "Expires", "Token"}, rows, h.Leases)
}

// sampleTable shows some of total rows, or nothing if there are none.
func sampleTable(width int, heads []string, rows [][]string, total int64) []output.Line {
	if len(rows) == 0 {
		return nil
	}
	return append(output.FitTable(width, heads, rows), tableEnd(total-int64(len(rows)))...)
}
