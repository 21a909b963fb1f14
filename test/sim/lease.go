package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// hookMount is the mount that issues leases.
const hookMount = "hook/"

var leasePrefixes = []string{"hook/a", "hook/b/", "hook", "hook/none", ""}

// modelLease is a lease of the model, from its intent until its revocation is finished.
type modelLease struct {
	id         string
	owner      *modelToken
	mount      string
	state      lease.State
	issued     token.Instant
	expires    token.Instant
	max        time.Duration
	renewable  bool
	data       []byte
	until      token.Instant // the deadline of an intent
	canceled   bool
	revocation revocation
}

// revocation is the progress of revoking a lease.
type revocation struct {
	attempts uint32
	parked   bool
	forced   bool
	forcing  bool // forced by prefix; takes effect at the end of the entry
}

// leaseModel models leases and their revocations.
type leaseModel struct {
	rows []*modelLease
	// machineRevocation looks up a revocation in the machine. The model does not predict the order
	// of the queue, so it takes each turn from there.
	machineRevocation func(id string) (fsm.LeaseRevocation, bool)
	counter           int
	amendments        int // makes the data of each one new
}

func (m *leaseModel) find(id string) *modelLease {
	i := slices.IndexFunc(m.rows, func(l *modelLease) bool { return l.id == id })
	if i < 0 {
		return nil
	}
	return m.rows[i]
}

// usable reports whether the lease is active and unexpired, and its owner is alive.
func (l *modelLease) usable(at token.Instant) bool {
	return l.state == lease.Active && at < l.expires && l.owner.alive(at)
}

// leaseCommand makes a command about leases.
func (g *generator) leaseCommand() fsm.Command {
	rows := g.m.leases.rows
	id := "hook/a/none"
	if len(rows) > 0 {
		id = rows[g.r.IntN(len(rows))].id
	}
	r, _ := g.m.leases.machineRevocation(id)
	turn, attempts := r.Revocation.Turn, r.Revocation.Attempts
	if g.r.IntN(10) == 0 {
		turn++
	}
	switch n := g.r.IntN(24); {
	case n < 5:
		return &fsm.IssueLease{Step: g.leaseStep(), Draft: g.draft()}
	case n < 9:
		return &fsm.BeginLease{Step: g.leaseStep(), Draft: g.draft()}
	case n < 12:
		return g.commit()
	case n < 13 && g.r.IntN(2) == 0:
		g.m.leases.amendments++
		return &fsm.AmendLease{ID: id, Data: fmt.Append(nil, g.m.leases.amendments)}
	case n < 13:
		return &fsm.AbandonLease{ID: id}
	case n < 15:
		return &fsm.RenewLease{
			Step: g.leaseStep(), ID: id, Expires: g.m.at.Add(g.seconds(-5, 90)), MaxTTL: g.seconds(30, 120),
		}
	case n < 16:
		return &fsm.RevokeLease{Caller: g.caller(), ID: id}
	case n < 17:
		return &fsm.RevokeForce{Caller: g.caller(), Prefix: leasePrefixes[g.r.IntN(len(leasePrefixes))]}
	case n < 18:
		return &fsm.RevokePrefix{Caller: g.caller(), Prefix: leasePrefixes[g.r.IntN(len(leasePrefixes))]}
	case n < 19:
		return &fsm.RetryRevocation{Caller: g.caller(), ID: id, Forced: g.r.IntN(3) == 0}
	case n < 20:
		return &fsm.Prepare{Step: g.leaseStep()}
	case n < 22:
		return &fsm.FailRevocation{
			ID: id, Turn: turn, Attempts: attempts, Error: "no", Wait: g.seconds(0, 10), Park: g.r.IntN(3) == 0,
		}
	}
	return &fsm.FinishRevocation{ID: id, Turn: turn}
}

// leaseStep makes the transaction of a lease command. Occasionally it has no caller.
func (g *generator) leaseStep() fsm.Transact {
	t, _ := g.transact(hookMount, g.m.mounts.uuid[hookMount]).(*fsm.Transact)
	t.Login = nil
	if t.Caller = g.caller(); g.r.IntN(20) == 0 {
		t.Caller = fsm.Caller{Epoch: g.m.config.epoch}
	}
	return *t
}

func (g *generator) draft() fsm.LeaseDraft {
	g.m.leases.counter++
	id := fmt.Sprintf("hook/%s/%d", []string{"a", "ab", "b/c"}[g.r.IntN(3)], g.m.leases.counter-g.r.IntN(2))
	ttl := g.seconds(1, 60)
	return fsm.LeaseDraft{
		ID: id, TTL: ttl, MaxTTL: ttl + g.seconds(0, 60), Renewable: g.r.IntN(4) != 0,
		Resource: []string{"", "r", "s"}[g.r.IntN(3)], Data: []byte(id),
	}
}

// commit makes a CommitLease, usually for an open intent and with its owner as the caller.
func (g *generator) commit() fsm.Command {
	c := &fsm.CommitLease{Caller: g.caller(), ID: "hook/a/none"}
	for _, l := range g.m.leases.rows {
		if l.state == lease.Intended && g.r.IntN(2) == 0 {
			c.ID = l.id
			if g.r.IntN(8) != 0 {
				c.Caller.Token = l.owner.rec.Hash
			}
		}
	}
	return c
}

// leaseStepOf returns the transaction of a lease command, or nil.
func leaseStepOf(c fsm.Command) *fsm.Transact {
	switch c := c.(type) {
	case *fsm.IssueLease:
		return &c.Step
	case *fsm.BeginLease:
		return &c.Step
	case *fsm.RenewLease:
		return &c.Step
	case *fsm.Prepare:
		return &c.Step
	}
	return nil
}

// freeOfCharge reports whether c costs no use, because a later command of the request is charged.
func freeOfCharge(c fsm.Command) bool {
	switch c.(type) {
	case *fsm.BeginLease, *fsm.Prepare:
		return true
	}
	return false
}

// applyLease applies a command made by leaseCommand.
func (m *model) applyLease(c fsm.Command, caller *modelToken) fsm.Code {
	switch c := c.(type) {
	case *fsm.IssueLease:
		return m.addLease(&c.Step, &c.Draft, caller, lease.Active)
	case *fsm.BeginLease:
		if caller != nil && caller.rec.NumUses > 0 && caller.rec.UsesLeft <= 1 {
			return fsm.Invalid
		}
		return m.addLease(&c.Step, &c.Draft, caller, lease.Intended)
	case *fsm.Prepare:
		code, _ := m.transact(&c.Step)
		return code
	case *fsm.CommitLease:
		return m.leases.commit(c, caller)
	case *fsm.AbandonLease:
		if l := m.leases.find(c.ID); l != nil {
			l.revoke()
		}
	case *fsm.AmendLease:
		l := m.leases.find(c.ID)
		if l == nil || l.data == nil || m.stage != raised {
			return fsm.Invalid
		}
		l.data = c.Data
		l.unpark()
	case *fsm.RenewLease:
		return m.renewLease(c)
	case *fsm.RevokeLease:
		if l := m.leases.find(c.ID); l != nil && l.state != lease.Intended {
			l.revoke()
			l.unpark()
		}
	case *fsm.RevokeForce:
		if strings.Trim(c.Prefix, "/") == "" {
			return fsm.Invalid
		}
		m.leases.revokeBelow(c.Prefix, true)
		m.certificates.revokeBelow(strings.TrimRight(c.Prefix, "/") + "/")
		m.revokeTokensBelow(strings.TrimRight(c.Prefix, "/") + "/")
	}
	return m.leases.applyRevocation(c, m.at)
}

// applyRevocation applies a command with which a worker or an operator advances a revocation.
func (m *leaseModel) applyRevocation(c fsm.Command, at token.Instant) fsm.Code {
	switch c := c.(type) {
	case *fsm.RetryRevocation:
		l := m.find(c.ID)
		if l == nil || !m.queued(l, at) {
			return fsm.NotFound
		}
		l.unpark()
		l.revocation.forced = l.revocation.forced || c.Forced
	case *fsm.FinishRevocation:
		if l := m.queuedAs(c.ID, c.Turn, at); l != nil {
			m.remove(l)
		}
	case *fsm.FailRevocation:
		l := m.queuedAs(c.ID, c.Turn, at)
		switch {
		case l == nil || l.revocation.attempts != c.Attempts:
		case l.revocation.forced:
			m.remove(l)
		default:
			l.revocation.attempts++
			l.revocation.parked = c.Park
		}
	}
	return 0
}

// queuedAs returns a queued lease if the machine assigned it this turn before the current entry.
func (m *leaseModel) queuedAs(id string, turn uint64, at token.Instant) *modelLease {
	l := m.find(id)
	if r, ok := m.machineRevocation(id); l == nil || !ok || r.Revocation.Turn != turn || !m.queued(l, at) {
		return nil
	}
	return l
}

// queued reports whether a lease is in the revocation queue. The machine queues the leases of dead
// tokens on its own schedule, and the model follows it.
func (m *leaseModel) queued(l *modelLease, at token.Instant) bool {
	if _, ok := m.machineRevocation(l.id); ok && l.state == lease.Active && !l.usable(at) {
		l.revoke()
	}
	return l.state == lease.Revoking
}

func (m *leaseModel) remove(l *modelLease) {
	m.rows = slices.DeleteFunc(m.rows, func(o *modelLease) bool { return o == l })
}

// revoke starts the revocation of the lease, unless it has already started.
func (l *modelLease) revoke() {
	if l.state != lease.Revoking {
		*l = modelLease{
			id: l.id, owner: l.owner, mount: l.mount, state: lease.Revoking, data: l.data,
			revocation: revocation{forcing: l.revocation.forcing},
		}
	}
}

func (l *modelLease) unpark() {
	if l.revocation.parked {
		l.revocation.parked, l.revocation.attempts = false, 0
	}
}

func (m *model) addLease(step *fsm.Transact, d *fsm.LeaseDraft, caller *modelToken, state lease.State) fsm.Code {
	switch {
	case caller == nil, d.TTL <= 0 || d.MaxTTL < d.TTL, caller.rec.NumUses > 0 && caller.rec.UsesLeft == 0,
		slices.ContainsFunc(step.Writes, badWrite):
		return fsm.Invalid
	case m.quotaRefuses(countedLease(d.ID, caller)):
		return fsm.TooMany
	case m.leases.find(d.ID) != nil:
		return fsm.Invalid
	}
	if code, _ := m.transact(step); code != 0 {
		return code
	}
	l := &modelLease{
		id: d.ID, owner: caller, mount: step.UUID, state: state, issued: m.at, expires: m.at.Add(d.TTL),
		max: d.MaxTTL, renewable: d.Renewable, data: d.Data,
	}
	if state == lease.Intended {
		l.until = m.at.Add(lease.IntentLife)
	}
	m.leases.rows = append(m.leases.rows, l)
	return 0
}

func badWrite(w fsm.Write) bool { return w.Kind == fsm.WritePut && strings.Contains(w.Key, "//") }

func (m *leaseModel) commit(c *fsm.CommitLease, caller *modelToken) fsm.Code {
	l := m.find(c.ID)
	switch {
	case caller == nil || l == nil || l.state != lease.Intended:
		return fsm.Invalid
	case l.owner != caller, l.canceled, caller.rec.NumUses > 0 && caller.rec.UsesLeft == 0:
		l.revoke()
		return fsm.Invalid
	}
	l.state, l.until = lease.Active, 0
	return 0
}

func (m *model) renewLease(c *fsm.RenewLease) fsm.Code {
	l := m.leases.find(c.ID)
	if l == nil || !l.usable(m.at) || !l.renewable || l.mount != c.Step.UUID {
		return fsm.Invalid
	}
	expires := min(c.Expires, l.issued.Add(min(l.max, c.MaxTTL)))
	if expires <= m.at {
		return fsm.Invalid
	}
	if code, _ := m.transact(&c.Step); code != 0 {
		return code
	}
	l.expires = expires
	return 0
}

// revokeBelow revokes the leases below a prefix. Intents are marked, so that their commit fails.
func (m *leaseModel) revokeBelow(prefix string, forced bool) {
	prefix = strings.TrimRight(prefix, "/")
	for _, l := range m.rows {
		exact := l.id == prefix && l.state == lease.Active
		if !exact && !strings.HasPrefix(l.id, prefix+"/") {
			continue
		}
		if l.state == lease.Intended {
			l.canceled = true
			continue
		}
		l.revoke()
		if exact {
			l.revocation.forced = forced
		} else {
			l.revocation.forcing = l.revocation.forcing || forced
		}
	}
}

// endEntry forces and expires leases, as the machine does after the commands of an entry.
func (m *leaseModel) endEntry(at token.Instant) {
	for _, l := range m.rows {
		if l.revocation.forcing {
			l.unpark()
			l.revocation.forced, l.revocation.forcing = true, false
		}
		if (l.state == lease.Intended && l.until <= at) || (l.state == lease.Active && l.expires <= at) {
			l.revoke()
		}
	}
}

// compare checks the machine's leases against the model. Exactly the dead leases whose revocation
// is unfinished must be pending.
func (m *leaseModel) compare(machine *fsm.Machine, at token.Instant) error {
	want := map[string]*modelLease{}
	for _, l := range m.rows {
		got, ok := machine.Leases().Get(l.id, at)
		if alive := l.usable(at); ok != alive || (ok && got.Expires != l.expires) {
			return fmt.Errorf("lease %s alive %v until %d, want %v until %d", l.id, ok, got.Expires, alive, l.expires)
		}
		if l.state == lease.Revoking || (l.state == lease.Active && !l.usable(at)) {
			want[l.id] = l
		}
	}
	rows := machine.Leases().Revocations("", 1<<20, at, func(*lease.Lease) bool { return true })
	for _, r := range rows {
		l := want[r.ID]
		if l == nil {
			return fmt.Errorf("unexpected revocation of %s, which is alive or already removed", r.ID)
		}
		if v := r.Revocation; v.Attempts != l.revocation.attempts || v.Parked != l.revocation.parked ||
			v.Forced != l.revocation.forced || r.Mount.UUID != l.mount {
			return fmt.Errorf("revocation of %s: %+v of mount %q, want %d attempts, parked %v, forced %v, mount %q",
				r.ID, v, r.Mount.UUID, l.revocation.attempts, l.revocation.parked, l.revocation.forced, l.mount)
		}
	}
	if t := machine.Leases().CountRevocations(at); len(rows) != len(want) ||
		t.Pending+t.Retrying+t.Parked != len(want) {
		return fmt.Errorf("%d revocations, counted %+v, want %d", len(rows), t, len(want))
	}
	return checkRevocationOrder(machine, at)
}

// checkRevocationOrder checks that only the first revocation of each resource is due.
func checkRevocationOrder(machine *fsm.Machine, at token.Instant) (mismatch error) {
	first := map[string]uint64{}
	for _, r := range machine.Leases().Revocations("", 1<<20, at,
		func(l *lease.Lease) bool { return l.Revocation.Turn > 0 && !l.Revocation.Parked }) {
		key := r.Lease.Mount + " " + r.Resource
		if r.Resource != "" && (first[key] == 0 || r.Revocation.Turn < first[key]) {
			first[key] = r.Revocation.Turn
		}
	}
	machine.Leases().DueRevocations(at, func(r fsm.LeaseRevocation) bool {
		if key := r.Lease.Mount + " " + r.Resource; r.Resource != "" && first[key] != r.Revocation.Turn {
			mismatch = fmt.Errorf("revocation %d of resource %s is due, the first is %d",
				r.Revocation.Turn, key, first[key])
		}
		return mismatch == nil
	})
	return mismatch
}
