package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/quota"
)

// rateQuotaModel holds the rate limit quotas, sorted by name.
type rateQuotaModel []quota.Rate

// rateQuotaCommand writes or deletes one of a few quotas, so that names and selectors collide.
func (g *generator) rateQuotaCommand() fsm.Command {
	name := oneOf(g, []string{"a", "b", "c", "d"})
	if g.r.IntN(5) == 0 {
		return &fsm.DeleteRateQuota{Caller: g.caller(), Name: name}
	}
	mounts := append(slices.Sorted(maps.Keys(g.m.mounts.uuid)), "", "sys/", "nowhere/")
	c := &fsm.PutRateQuota{Caller: g.caller(), Replaces: g.m.rates.id(name), Quota: quota.Rate{
		Name: name, Scope: quota.Selector{Mount: oneOf(g, mounts)}, Rate: "2.5", Interval: time.Minute,
		GroupBy: quota.ByAddress, ID: g.r.Uint64() | 1,
	}}
	if c.Quota.Scope.Mount != "" {
		c.Quota.Scope.Suffix = oneOf(g, []string{"", "", "x", "x*"})
	}
	if g.r.IntN(10) == 0 {
		c.Replaces++
	}
	return c
}

func (m *model) applyRateQuota(c fsm.Command) fsm.Code {
	switch c := c.(type) {
	case *fsm.DeleteRateQuota:
		m.rates.delete(c.Name)
	case *fsm.PutRateQuota:
		s := c.Quota.Scope
		_, mounted := m.mounts.uuid[s.Mount]
		taken := slices.ContainsFunc(m.rates, func(q quota.Rate) bool { return q.Scope == s && q.Name != c.Quota.Name })
		if m.stage != raised || taken || !mounted && s.Mount != "" && s.Mount != "sys/" {
			return fsm.Invalid
		}
		m.rates.delete(c.Quota.Name)
		m.rates = append(m.rates, c.Quota)
		slices.SortFunc(m.rates, func(a, b quota.Rate) int { return strings.Compare(a.Name, b.Name) })
	}
	return 0
}

func (m rateQuotaModel) id(name string) uint64 {
	if i := slices.IndexFunc(m, func(q quota.Rate) bool { return q.Name == name }); i >= 0 {
		return m[i].ID
	}
	return 0
}

func (m *rateQuotaModel) delete(name string) {
	*m = slices.DeleteFunc(*m, func(q quota.Rate) bool { return q.Name == name })
}

// moveMount moves the quotas of a mount, or deletes them if to is "".
func (m *rateQuotaModel) moveMount(from, to string) {
	*m = slices.DeleteFunc(*m, func(q quota.Rate) bool { return q.Scope.Mount == from && to == "" })
	for i := range *m {
		if s := &(*m)[i].Scope; s.Mount == from {
			s.Mount = to
		}
	}
}

// compare checks the machine's quotas, and that each applies to its own path.
func (m rateQuotaModel) compare(machine *fsm.Machine) error {
	if got := machine.RateQuotas().All(); !slices.Equal(got, m) {
		return fmt.Errorf("rate limit quotas %+v, want %+v", got, m)
	}
	for _, q := range m {
		if got := machine.RateTable().Find(q.Scope.Path(), ""); got == nil || got.Rate != q {
			return fmt.Errorf("the quota of %q is %+v, want %+v", q.Scope.Path(), got, q)
		}
	}
	return nil
}
