package remote

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/tokengrove/grove/fsm/namespace"
)

// confinements holds the Outside of each namespace that has used an engine.
type confinements struct {
	mu    sync.Mutex
	byID  map[namespace.ID]confinement
	teams map[namespace.ID]*teamTraffic
}

type confinement struct {
	outside *Outside
	allowed []string // the addresses with which it was made
}

// For returns what the engines of a namespace may reach. Only the root namespace has the rights of o. Any other
// has no files and no environment, and its connections pass the guard. members returns the addresses of the nodes.
//
// The result is the same until the namespace's allowed addresses change, and no other namespace gets it. So
// caches share nothing between namespaces, and serve no connection whose allowance was withdrawn.
func (o *Outside) For(id namespace.ID, table namespace.Table, members func() []string) *Outside {
	if id == namespace.Root {
		return o
	}
	o = o.orNode()
	allowed, cs := table.AllowanceOf(id).Addresses, &o.confinements
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c, known := cs.byID[id]
	if known && slices.Equal(c.allowed, allowed) {
		return c.outside
	}
	if cs.byID == nil {
		cs.byID, cs.teams = map[namespace.ID]confinement{}, map[namespace.ID]*teamTraffic{}
	} else if len(cs.byID) > 2*table.Len()+maxServers {
		maps.DeleteFunc(cs.byID, func(id namespace.ID, _ confinement) bool { return !table.Used(id) })
		maps.DeleteFunc(cs.teams, func(id namespace.ID, _ *teamTraffic) bool { return !table.Used(id) })
	}
	team := cmp.Or(table.TeamOf(id), id)
	if cs.teams[team] == nil {
		cs.teams[team] = newTeamTraffic()
	}
	c = confinement{o.confined(allowed, &guard{node: o, members: members, team: cs.teams[team]}), allowed}
	c.outside.team, cs.byID[id] = team, c
	return c.outside
}

// Team returns the team for which For has made o, and otherwise the root namespace.
func (o *Outside) Team() namespace.ID {
	if o == nil {
		return namespace.Root
	}
	return cmp.Or(o.team, namespace.Root)
}

func (o *Outside) confined(allowed []string, g *guard) *Outside {
	if o.DialFunc == nil {
		return new(Outside)
	}
	for _, text := range allowed {
		if d, err := ParseDestination(text); err == nil { // the API stores no other text
			g.allowed = append(g.allowed, d)
		}
	}
	return &Outside{DialFunc: g.dial, LookupHostFunc: o.LookupHostFunc, answers: g.team.answers}
}
