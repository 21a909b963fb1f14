package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// configModel models policies and roles, and the epoch of each configuration change.
type configModel struct {
	epoch   uint64
	policy  map[string]modelPolicy
	roles   map[string]bool
	changed map[string]uint64 // by policy name, "role "+name, "mount "+path or auditChanged
}

type modelPolicy struct {
	text        string
	rewrites    int64
	casRequired bool
	end         token.Instant // 0 for none
}

// putPolicy sometimes has an expiry or a check-and-set.
func (g *generator) putPolicy(name string) fsm.Command {
	c, n := &fsm.PutPolicy{Caller: g.caller()}, g.r.IntN(100)
	c.Policy = policy.Policy{Name: name, Text: fmt.Sprint(n), CASRequired: n%16 == 0}
	if n%5 == 0 {
		c.TTL = time.Duration(1+n) * time.Second
	}
	if n%4 == 0 {
		c.CAS = new(g.m.config.policy[name].rewrites + int64(n%3) - 1)
	}
	return c
}

func newConfigModel() configModel {
	return configModel{policy: map[string]modelPolicy{}, roles: map[string]bool{}, changed: map[string]uint64{}}
}

func (m *configModel) markChanged(name string) {
	m.epoch++
	m.changed[name] = m.epoch
}

// anyChanged reports whether one of the named policies has changed since epoch.
func (m *configModel) anyChanged(names []string, epoch uint64) bool {
	return slices.ContainsFunc(names, func(p string) bool { return m.changed[p] > epoch })
}

// staleIssue reports whether the role or a policy of a new batch token has changed since epoch.
func (m *configModel) staleIssue(c fsm.Command, epoch uint64) bool {
	i, ok := c.(*fsm.IssueBatch)
	return ok && (m.changed["role "+i.Role] > epoch || m.anyChanged(i.Policies, epoch))
}

// expire deletes the policies that have ended, in the order of their ends and names.
func (m *configModel) expire(now token.Instant) {
	names := slices.Sorted(maps.Keys(m.policy))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(m.policy[a].end, m.policy[b].end) })
	for _, name := range names {
		if end := m.policy[name].end; end != 0 && end <= now {
			delete(m.policy, name)
			m.markChanged(name)
		}
	}
}

func (m *configModel) putPolicy(c *fsm.PutPolicy, now token.Instant, raised bool) fsm.Code {
	name, next := c.Policy.Name, modelPolicy{text: c.Policy.Text, casRequired: c.Policy.CASRequired}
	old, exists := m.policy[name]
	switch {
	case name == "root" || name == "" || name == "default" && c.TTL > 0,
		!raised && (c.TTL > 0 || c.CAS != nil || next.casRequired),
		c.CAS == nil && (old.casRequired || next.casRequired),
		c.CAS != nil && (exists && *c.CAS != old.rewrites+1 || !exists && *c.CAS > 0):
		return fsm.Invalid
	case exists && raised:
		next.rewrites = old.rewrites + 1
	}
	if c.TTL > 0 {
		next.end = now.Add(c.TTL)
	}
	m.policy[name] = next
	m.markChanged(name)
	return 0
}

// apply applies any other command that changes a policy or a role.
func (m *configModel) apply(c fsm.Command) fsm.Code {
	switch c := c.(type) {
	case *fsm.DeletePolicy:
		if c.Name == "root" || c.Name == "default" {
			return fsm.Invalid
		}
		if _, ok := m.policy[c.Name]; ok {
			delete(m.policy, c.Name)
			m.markChanged(c.Name)
		}
	case *fsm.PutRole:
		m.roles[c.Role.Name] = true
		m.markChanged("role " + c.Role.Name)
	case *fsm.DeleteRole:
		if m.roles[c.Name] {
			delete(m.roles, c.Name)
			m.markChanged("role " + c.Name)
		}
	}
	return 0
}
