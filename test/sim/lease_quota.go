package sim

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
)

// leaseQuotaModel models lease count quotas. A quota that is full of living tokens and leases must
// refuse, and one that has room even with the recently ended ones must admit. Between the two, the
// answer depends on the machine's schedule of reclaiming, and the model follows the machine.
type leaseQuotaModel struct {
	all []*leasecount.Quota
	// gone has the dead tokens that the machine has certainly reclaimed.
	gone map[*modelToken]bool
	// machineResult returns the machine's answer to the current command.
	machineResult func() fsm.Result
	// keysDone is the number of keys that the current command has handled, if it is an import.
	keysDone int
}

// machineRefuses reports whether the machine has no room for the token that the model is creating. An
// import that has created a key succeeds, and its report ends before the refused one.
func (m *leaseQuotaModel) machineRefuses() bool {
	r := m.machineResult()
	return r.Code == fsm.TooMany || m.keysDone > 0 && r.Code == 0 && len(r.ImportOutcomes()) == m.keysDone
}

// counted describes a token or a lease.
type counted struct {
	path, role, entity string
	living             bool
}

func countedToken(rec *token.Record) counted {
	c := counted{path: rec.Path, role: rec.Login.Data, entity: ownerOf(rec)}
	if rec.Role != "" && strings.HasPrefix(c.path, "auth/token/create/") {
		c.path = "auth/token/create/" + rec.Role
	}
	return c
}

func countedLease(id string, owner *modelToken) counted {
	return counted{path: path.Dir(id), entity: ownerOf(&owner.rec)}
}

// ownerOf returns the entity of a token, or else that of its creator.
func ownerOf(rec *token.Record) string {
	entity, _, _ := strings.Cut(strings.TrimSpace(rec.Login.Entity+" "+rec.Login.Creators), " ")
	return entity
}

var quotaSelectors = []quota.Selector{
	{}, {Mount: "auth/token/"}, {Mount: "auth/token/", Suffix: "create"}, {Mount: "auth/token/", Suffix: "create*"},
	{Mount: "auth/ci/", Role: "d"},
	{Mount: "auth/ci/"}, {Mount: "auth/ci/", Suffix: "login/*"}, {Mount: "auth/k8s/"}, {Mount: hookMount},
	{Mount: hookMount, Suffix: "a*"},
}

func (g *generator) leaseQuotaCommand() fsm.Command {
	name := []string{"p", "q", "r"}[g.r.IntN(3)]
	if g.r.IntN(5) < 2 {
		return &fsm.DeleteLeaseQuota{Caller: g.caller(), Name: name}
	}
	c := &fsm.PutLeaseQuota{
		Caller: g.caller(), Name: name, Update: (g.m.quotas.find(name) != nil) == (g.r.IntN(10) > 0),
	}
	if g.r.IntN(5) > 0 {
		c.Scope = &quotaSelectors[g.r.IntN(len(quotaSelectors))]
	}
	if g.r.IntN(4) > 0 {
		c.Max = new(g.r.IntN(12))
	}
	if g.r.IntN(2) == 0 {
		c.MaxPerEntity = new(g.r.IntN(3))
	}
	return c
}

func (m *leaseQuotaModel) find(name string) *leasecount.Quota {
	if i := slices.IndexFunc(m.all, func(q *leasecount.Quota) bool { return q.Name == name }); i >= 0 {
		return m.all[i]
	}
	return nil
}

func (m *leaseQuotaModel) remove(name string) {
	m.all = slices.DeleteFunc(m.all, func(q *leasecount.Quota) bool { return q.Name == name })
}

func (m *leaseQuotaModel) moveMount(from, to string) {
	for _, q := range slices.Clone(m.all) {
		if q.Scope.Mount != from {
			continue
		}
		if q.Scope.Mount = to; to == "" {
			m.remove(q.Name)
		}
	}
}

func (m *model) applyLeaseQuota(c fsm.Command) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	put, ok := c.(*fsm.PutLeaseQuota)
	if !ok {
		m.quotas.remove(c.(*fsm.DeleteLeaseQuota).Name)
		return 0
	}
	var q leasecount.Quota
	if old := m.quotas.find(put.Name); old != nil {
		q = *old
	}
	q = put.Merged(q)
	_, mounted := m.mounts.uuid[q.Scope.Mount]
	taken := slices.ContainsFunc(m.quotas.all, func(other *leasecount.Quota) bool {
		return other.Name != q.Name && other.Scope == q.Scope
	})
	if taken || q.Max+q.MaxPerEntity == 0 || !mounted && !q.Scope.Global() && q.Scope.Mount != "auth/token/" {
		return fsm.Invalid
	}
	m.quotas.remove(q.Name)
	m.quotas.all = append(m.quotas.all, &q)
	return 0
}

// specificity ranks a selector for c. It is 0 if the selector does not select c.
func specificity(s quota.Selector, c counted) int {
	prefix, isPrefix := strings.CutSuffix(s.Path(), "*")
	switch {
	case !strings.HasPrefix(c.path, s.Mount):
	case s.Role != "":
		if s.Role == c.role {
			return 2000
		}
	case s.Path() == c.path:
		return 1000
	case s.Suffix == "" || isPrefix && strings.HasPrefix(c.path, prefix):
		return 1 + len(s.Path())
	}
	return 0
}

func limitOf(q *leasecount.Quota, perEntity bool) int {
	if perEntity {
		return q.MaxPerEntity
	}
	return q.Max
}

// quotaOf returns the most specific quota that has a limit of one kind for c, or nil.
func (m *leaseQuotaModel) quotaOf(c counted, perEntity bool) (found *leasecount.Quota) {
	best := 0
	for _, q := range m.all {
		if rank := specificity(q.Scope, c); rank > best && limitOf(q, perEntity) > 0 && (!perEntity || c.entity != "") {
			found, best = q, rank
		}
	}
	return found
}

// allCounted yields the tokens and leases that the machine may still count.
func (m *model) allCounted(yield func(counted) bool) {
	for _, n := range m.all {
		if c := countedToken(&n.rec); !m.quotas.gone[n] && (!n.rec.HasPolicy("root") || n.rec.Limits != "") {
			if c.living = n.alive(m.at); !yield(c) {
				return
			}
		}
	}
	for _, l := range m.leases.rows {
		c := countedLease(l.id, l.owner)
		c.living = l.usable(m.at) || l.state == lease.Intended && !l.canceled && l.until > m.at && l.owner.alive(m.at)
		if !yield(c) {
			return
		}
	}
	for _, cert := range m.certificates.rows {
		if cert.holder == nil {
			continue
		}
		// An expired certificate, or one of a disabled mount, counts until the end of the entry.
		if !yield(counted{path: certificatePath, entity: ownerOf(&cert.holder.rec), living: cert.good(m.at)}) {
			return
		}
	}
}

// count returns the numbers of the living and of the recently ended tokens and leases that match.
func (m *model) count(match func(counted) bool) (living, ended int) {
	for c := range m.allCounted {
		switch {
		case !match(c):
		case c.living:
			living++
		default:
			ended++
		}
	}
	return living, ended
}

// sameEntity reports whether two tokens name one entity, or entities that were merged.
func (s *identityModel) sameEntity(a, b string) bool {
	e := s.entityOf(a)
	return a == b || e != nil && !e.deleted && e == s.entityOf(b)
}

func (m *model) quotaRefusesToken(rec *token.Record) bool {
	return (!rec.HasPolicy("root") || rec.Limits != "") && m.quotaRefuses(countedToken(rec))
}

func (m *model) quotaRefuses(c counted) bool {
	maybeFull := false
	for _, perEntity := range []bool{false, true} {
		q := m.quotas.quotaOf(c, perEntity)
		if q == nil {
			continue
		}
		living, ended := m.count(func(other counted) bool {
			return m.quotas.quotaOf(other, perEntity) == q &&
				(!perEntity || m.identities.sameEntity(c.entity, other.entity))
		})
		if living >= limitOf(q, perEntity) {
			return true
		}
		reserve := 0 // only some callers may use it
		if !perEntity && q.Scope.Global() {
			reserve = q.Max / 10
		}
		maybeFull = maybeFull || living+ended >= limitOf(q, perEntity)-reserve
	}
	return maybeFull && m.quotas.machineRefuses()
}

// resultOfLast applies the beginning of the next entry to a copy of the machine.
func (r *run) resultOfLast(g fsm.Group) fsm.Result {
	replica, err := r.machine.Freeze().Thaw()
	if err != nil {
		return fsm.Result{} // compareReplica reports it
	}
	results, err := replica.Apply(r.index+1, fsm.AppendEntry(nil, fsm.Entry{At: r.model.at, Groups: []fsm.Group{g}}))
	if err != nil {
		return fsm.Result{}
	}
	return results[len(results)-1]
}

// isClean reports whether the machine has no dead token, and no other work is pending.
func isClean(machine *fsm.Machine, at token.Instant) bool {
	next := machine.Tokens().NextDeadline()
	return !machine.ReclaimPending() && machine.Tokens().PendingDeaths(1).Steps == 0 && (next == 0 || next > at)
}

// compareLeaseQuotas checks the quotas and their counters. These are exact whenever the machine has
// no dead token.
func (m *model) compareLeaseQuotas(machine *fsm.Machine) error {
	clean := isClean(machine, m.at)
	if clean {
		m.quotas.gone = map[*modelToken]bool{}
		for _, n := range m.all {
			m.quotas.gone[n] = !n.alive(m.at)
		}
	}
	if all := machine.LeaseQuotas().All(); len(all) != len(m.quotas.all) {
		return fmt.Errorf("lease count quotas %+v, want %d", all, len(m.quotas.all))
	}
	for _, q := range m.quotas.all {
		got, _ := machine.LeaseQuotas().Get(q.Name)
		living, ended := m.count(func(c counted) bool { return m.quotas.quotaOf(c, q.Max == 0) == q })
		if got.Quota != *q || got.Counter < living || got.Counter > living+ended || clean && got.Counter != living {
			return fmt.Errorf("lease count quota %+v, want %+v with %d living and at most %d ended",
				got, *q, living, ended)
		}
	}
	return nil
}
