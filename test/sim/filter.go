package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// filters maps the text of each filter to its meaning. None matches the root token, which half of
// the commands need as their caller.
var filters = map[string]func(n *modelToken, at token.Instant, d filter.Dialect) bool{
	`meta.n == "1"`: func(n *modelToken, _ token.Instant, _ filter.Dialect) bool { return n.rec.Meta["n"] == "1" },
	`meta.n matches "^2?$" and "a" in policies`: func(n *modelToken, _ token.Instant, d filter.Dialect) bool {
		value, present := n.rec.Meta["n"]
		return (present || d == filter.Original) && (value == "" || value == "2") && n.rec.HasPolicy("a")
	},
	`"B" in policies`: func(n *modelToken, _ token.Instant, d filter.Dialect) bool {
		return d == filter.Current && n.rec.HasPolicy("b")
	},
	`num_uses < 3`: func(n *modelToken, _ token.Instant, _ filter.Dialect) bool {
		return n.rec.UsesLeft > 0 && n.rec.UsesLeft < 3 // 0 means unlimited, also for a caller at its last use
	},
	`orphan == true and "a" in policies`: func(n *modelToken, _ token.Instant, _ filter.Dialect) bool {
		return n.parent == nil && n.rec.HasPolicy("a")
	},
	`path matches "^auth/ci/" and expires < "20s"`: func(n *modelToken, at token.Instant, d filter.Dialect) bool {
		end := n.rec.Deadline
		if d == filter.Current {
			end = n.end()
		}
		return strings.HasPrefix(n.rec.Path, "auth/ci/") && end != 0 && end.Sub(at) < 20*time.Second
	},
	`last_used is empty and "b" in policies and "c" in policies`: func(n *modelToken, _ token.Instant, _ filter.Dialect) bool {
		return n.lastUsed == 0 && n.rec.HasPolicy("b") && n.rec.HasPolicy("c")
	},
}

// constantFilters are the filters whose result never changes, which a lock of descendants needs.
var constantFilters = []string{`meta.n == "1"`, `meta.n matches "^2?$" and "a" in policies`, `"B" in policies`}

// end returns the earliest deadline of n and its ancestors, 0 if none has one.
func (n *modelToken) end() (end token.Instant) {
	for ; n != nil; n = n.parent {
		if d := n.rec.Deadline; d != 0 && (end == 0 || d < end) {
			end = d
		}
	}
	return end
}

// filterTexts are the keys of filters, and one invalid filter.
var filterTexts = append(slices.Sorted(maps.Keys(filters)), "color == 1")

// filterModel models the locks and the expiry notice.
type filterModel struct {
	locks  map[string]fsm.Lock
	notice fsm.Notice // zero if there is none
	sent   []fsm.Expiry
}

const noticeName = "n"

// filterCommand makes a command that involves a filter or the last use of a token.
func (g *generator) filterCommand() fsm.Command {
	text, lock := filterTexts[g.r.IntN(len(filterTexts))], []string{"x", "y"}[g.r.IntN(2)]
	dialect := []filter.Dialect{filter.Original, filter.Current, filter.Current}[g.r.IntN(3)]
	switch n := g.r.IntN(20); {
	case n < 3:
		return &fsm.RevokeByFilter{Caller: g.caller(), Filter: text, Dialect: dialect}
	case n < 6:
		return &fsm.RevokeByFilter{Caller: g.caller(), Filter: text, Dialect: dialect, Expect: new(uint64(g.r.IntN(3)))}
	case n < 10:
		l := fsm.Lock{
			Name: lock, Filter: text, Dialect: dialect, Descendants: g.r.IntN(2) == 0,
			Until: g.m.at.Add(g.seconds(-5, 60)),
		}
		return &fsm.PutLock{Caller: g.caller(), Lock: l}
	case n < 12:
		return &fsm.DeleteLock{Caller: g.caller(), Name: lock}
	case n < 15:
		at := forest.SecondsOf(g.m.at.Add(g.seconds(-20, 5)))
		return &fsm.RecordUses{Uses: []fsm.Use{{Token: g.target(), At: at}, {Token: g.target(), At: at}}}
	case n < 17:
		version := g.m.filters.notice.Version + uint64(g.r.IntN(8)/7)
		return &fsm.PutNotice{
			Caller: g.caller(),
			Notice: fsm.Notice{
				Name: noticeName, Filter: text, Dialect: dialect, Before: g.seconds(1, 60), Version: version,
			},
		}
	case n < 19:
		due := g.m.dueExpiries()
		return &fsm.RecordNotices{Name: noticeName, Sent: due[:g.r.IntN(len(due)+1)]}
	}
	return &fsm.DeleteNotice{Caller: g.caller(), Name: noticeName}
}

// preselect offers the machine a preselection of each filter in turn. A revocation uses it some
// steps later, while the restored replicas and the replay scan all tokens.
func (r *run) preselect() error {
	text, round := filterTexts[int(r.index)%len(filters)], int(r.index)/len(filters)
	p, err := fsm.NewPreselection(fsm.PreselectionOf([]fsm.Command{
		&fsm.RevokeByFilter{Filter: text},
		&fsm.RevokeByFilter{Filter: text, Dialect: filter.Current},
		&fsm.PutLock{Lock: fsm.Lock{Filter: text, Dialect: filter.Current, Descendants: true}},
	}[round%3]))
	if err != nil {
		return err
	}
	p.Freeze(r.machine, r.model.at)
	if err := p.Scan(func() {}); err != nil {
		return err
	}
	p.Offer(r.machine)
	return nil
}

// applyFilterCommand applies a command made by filterCommand.
func (m *model) applyFilterCommand(c fsm.Command) fsm.Code {
	switch c := c.(type) {
	case *fsm.RevokeByFilter:
		return m.revokeByFilter(c)
	case *fsm.PutLock:
		if m.stage != raised || filters[c.Lock.Filter] == nil || c.Lock.Until <= m.at {
			return fsm.Invalid
		}
		if c.Lock.Descendants &&
			(c.Lock.Dialect == filter.Original || !slices.Contains(constantFilters, c.Lock.Filter)) {
			return fsm.Invalid
		}
		m.filters.locks[c.Lock.Name] = c.Lock
	case *fsm.DeleteLock:
		if m.filters.locks[c.Name].Until <= m.at {
			return fsm.NotFound
		}
		delete(m.filters.locks, c.Name)
	case *fsm.RecordUses:
		return m.recordUses(c)
	case *fsm.PutNotice:
		if m.stage != raised || filters[c.Notice.Filter] == nil {
			return fsm.Invalid
		}
		m.filters.notice = c.Notice
		m.filters.notice.Version++
	case *fsm.RecordNotices:
		if m.filters.notice.Name == "" {
			return fsm.NotFound
		}
		m.filters.sent = append(m.filters.sent, c.Sent...)
	case *fsm.DeleteNotice:
		m.filters.notice, m.filters.sent = fsm.Notice{}, nil
	}
	return 0
}

// matching returns the live tokens that match a filter, oldest first.
func (m *model) matching(text string, d filter.Dialect) []*modelToken {
	return slices.DeleteFunc(slices.Clone(m.all), func(n *modelToken) bool {
		return !n.alive(m.at) || !filters[text](n, m.at, d)
	})
}

func (m *model) revokeByFilter(c *fsm.RevokeByFilter) fsm.Code {
	if m.stage != raised || filters[c.Filter] == nil {
		return fsm.Invalid
	}
	matches := m.matching(c.Filter, c.Dialect)
	dying := map[*modelToken]bool{}
	for _, n := range m.all { // parents precede their children
		if n.alive(m.at) && (dying[n.parent] || slices.Contains(matches, n)) {
			dying[n] = true
		}
	}
	if c.Expect != nil && *c.Expect != uint64(len(dying)) {
		return fsm.Conflict
	}
	for _, n := range matches {
		n.revoked = true
	}
	m.forgetSelected(func(n *modelToken) bool { return filters[c.Filter](n, m.at, c.Dialect) })
	for _, b := range m.batches.tokens {
		n := m.asToken(b.token)
		if b.token.Parent != "" {
			n.parent = &modelToken{} // the deadlines of the ancestors do not count
		}
		b.revoked = b.revoked || filters[c.Filter](n, m.at, c.Dialect)
	}
	return 0
}

func (m *model) recordUses(c *fsm.RecordUses) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	for _, u := range c.Uses {
		if n := m.tokens[u.Token]; n != nil {
			n.lastUsed = max(n.lastUsed, min(u.At, forest.SecondsOf(m.at)).Instant())
		}
	}
	return 0
}

// locksOf returns the sorted names of the locks that suspend a token.
func (m *model) locksOf(n *modelToken) (names []string) {
	for name, l := range m.filters.locks {
		for above := n; above != nil && l.Until > m.at && (above == n || l.Descendants); above = above.parent {
			if filters[l.Filter](above, m.at, l.Dialect) {
				names = append(names, name)
				break
			}
		}
	}
	names = append(names, m.holderLocksOf(n)...)
	slices.Sort(names)
	return names
}

// inLockedTree reports whether a lock covers n with its descendants.
func (m *model) inLockedTree(n *modelToken) bool {
	return m.holderLocksOf(n) != nil ||
		slices.ContainsFunc(m.locksOf(n), func(name string) bool { return m.filters.locks[name].Descendants })
}

// suspended reports whether a lock on the caller prevents c.
func (m *model) suspended(c fsm.Command, caller *modelToken) bool {
	return m.identities.refusesToken(caller) || c.Kind() != fsm.KindDeleteLock && len(m.locksOf(caller)) > 0
}

// dueExpiries returns the deadlines that the notice has to announce, oldest token first.
func (m *model) dueExpiries() (due []fsm.Expiry) {
	notice := m.filters.notice
	if notice.Name == "" {
		return nil
	}
	for _, n := range m.matching(notice.Filter, notice.Dialect) {
		e := fsm.Expiry{Accessor: n.rec.Accessor, Deadline: n.end()}
		if e.Deadline != 0 && e.Deadline <= m.at.Add(notice.Before) && !slices.Contains(m.filters.sent, e) {
			due = append(due, e)
		}
	}
	return due
}

// compareFilter checks the matches of one filter against the model, with their locks and last uses.
func (m *model) compareFilter(state *fsm.Frozen, text string) error {
	f, err := filter.Parse(text)
	if err != nil {
		return err
	}
	page, err := state.Search(m.at).List(forest.Query{Filter: f, Sort: filter.Created, Limit: len(m.all)})
	if err != nil {
		return err
	}
	var got, want []string
	for _, t := range page.Tokens {
		got = append(got, fmt.Sprint(t.Record.Accessor, slices.Sorted(slices.Values(t.Locks)), t.LastUsed))
	}
	for _, n := range m.matching(text, filter.Current) {
		want = append(want, fmt.Sprint(n.rec.Accessor, m.locksOf(n), n.lastUsed))
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("%s lists the accessors, locks and last uses %q, want %q", text, got, want)
	}
	return nil
}

// compareNotice checks the due expiries against the model.
func (m *model) compareNotice(state *fsm.Frozen, notices fsm.Notices) error {
	notice, exists := notices.Get(noticeName)
	if want := m.filters.notice.Version; notice.Version != want {
		return fmt.Errorf("the notice has version %d, want %d", notice.Version, want)
	}
	if !exists {
		return nil
	}
	got, err := state.DueExpiries(&notice, m.at)
	want := m.dueExpiries()
	if err != nil || len(got) != len(want) ||
		slices.ContainsFunc(got, func(e fsm.Expiry) bool { return !slices.Contains(want, e) }) {
		return fmt.Errorf("the due expiries are %v, error %v, want %v", got, err, want)
	}
	return nil
}
