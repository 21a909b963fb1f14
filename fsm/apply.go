package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// reclaimStep is the number of dead tokens that one log entry removes. Each costs about a
// microsecond, so the largest step takes no longer than one or two disk syncs.
const reclaimStep = 4096

// markStep is the number of tokens of a revocation by filter that one log entry marks. Such tokens
// are scattered over memory, and after the freeze of a dry run each can cost the copy of a page.
const markStep = 512

// sweepStep is the number of expired idempotency records that one log entry removes. It is larger
// than the number that one entry can add.
const sweepStep = 1024

// applyContext describes the log entry that a command came in.
type applyContext struct {
	index uint64
	at    token.Instant
	// caller is the live token that sent the request; 0 for the system.
	caller forest.Ref
	// budget is the nearest token budget of the caller, which may be a batch token; 0 for none.
	budget token.BudgetID
	paying bool // an enclosing command pays for the request
}

// Apply applies the log entry at index and returns one Result per item, in the order of the groups.
// A refusal is a Result. An error means that this replica can no longer be trusted, and the node
// must stop: unknown version, kind or field, corrupt bytes, or an index that was applied before.
func (m *Machine) Apply(index uint64, entry []byte) ([]Result, error) {
	if index <= m.meta.index {
		return nil, fmt.Errorf("entry %d was applied already, the machine is at %d", index, m.meta.index)
	}
	e, err := DecodeEntry(entry)
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	commands, err := m.decodeBuffer.decodeEntry(e, entry)
	defer m.decodeBuffer.reset()
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	m.meta.events.reset()
	m.meta.index, m.meta.at = index, max(m.meta.at, e.At)
	for _, s := range m.areas.sweepers {
		s.sweep(m)
	}
	sets := m.tokens.forest.SetRevocations()
	unmarked := sets.Len()
	results := make([]Result, 0, len(commands))
	for _, g := range e.Groups {
		results = m.applyGroup(g, commands[:len(g.Items)], results)
		commands = commands[len(g.Items):]
	}
	m.tokens.forest.ApplyPrefixRevocations(reclaimStep)
	sets.Apply(m.meta.markLimit(sets.Len() - unmarked))
	if !m.audit.defersPurge() {
		m.reclaimTokens()
	}
	m.leases.table.Reclaim(m.meta.at, leaseStep)
	m.certificates.reclaim()
	return results, nil
}

// holderStep is the number of holders of tied certificates after which an entry stops removing dead
// tokens. Ending a holder costs many times as much as removing a token.
const holderStep = 256

// reclaimTokens removes as many dead tokens as one entry may.
func (m *Machine) reclaimTokens() {
	forest, certificates := m.tokens.forest, &m.certificates.table
	floor := certificates.TokenCount() - holderStep
	for left := reclaimStep; left > 0 && forest.Pending() && certificates.TokenCount() > floor; left -= holderStep {
		forest.Reclaim(holderStep)
	}
}

// Advance records that an entry without commands (a Raft configuration) was passed.
func (m *Machine) Advance(index uint64) { m.meta.index = max(m.meta.index, index) }

// applyGroup applies the commands of one session, each at most once.
func (m *Machine) applyGroup(g Group, cs []Command, out []Result) []Result {
	if g.Session == (SessionID{}) {
		for _, c := range cs {
			out = append(out, m.applyObserved(c))
		}
		return out
	}
	s := m.sessions[g.Session]
	if s == nil {
		for range cs {
			out = append(out, m.meta.refuseProposal(NoSession, refusal.SessionNotOpen))
		}
		return out
	}
	s.forget(g.Low, m.meta.at)
	for i, c := range cs {
		out = append(out, s.applyDeduplicated(g.Items[i].Seq, m, c))
	}
	return out
}

// applyCommand checks and charges the caller, applies the effect, and then revokes a caller that
// has no uses left.
func (m *Machine) applyCommand(c Command) Result {
	x := applyContext{index: m.meta.index, at: m.meta.at}
	charged, refused := m.authorizeCaller(c, &x)
	var r Result
	if refused != nil {
		r = *refused
	} else {
		r = m.applyEffect(c, &x)
	}
	r.Index, r.At = m.meta.index, m.meta.at
	m.meta.explain(&r)
	if charged != nil && !m.tokens.refund(c, x.caller, &r) {
		r.Caller = charged
		m.revokeIfUsedUp(x.caller, charged)
	}
	return r
}

// applyEffect is the only way to the apply method of a command, and the only place that refuses
// growth. The command that fills the budget may exceed it: a full budget thus refuses small and
// large growth alike, and freeing one object makes room for another of its size.
func (m *Machine) applyEffect(c Command, x *applyContext) Result {
	if g, ok := c.(grower); ok && m.budget.Limit() > 0 {
		if used := m.MemoryUsed(); used < m.budget.Limit() {
			m.budget.ReserveStart = 0
		} else if !m.budget.admit(g.growth(m), used) {
			return m.budget.refuseGrowth(c.Kind() == KindOnce)
		}
	}
	if x.budget != 0 && !x.paying {
		return m.applyAndSpend(c, x)
	}
	return m.applyIfSupported(c, x)
}

// applyIfSupported refuses a command below the cluster version that it needs.
func (m *Machine) applyIfSupported(c Command, x *applyContext) Result {
	if v, ok := c.(versioned); ok {
		if need := v.needs(); !m.meta.supports(need.version) {
			return refuse(Invalid, need.unsupported, need.version)
		}
	}
	return c.apply(m, x)
}

// authorizeCaller checks the caller of c and charges it if it has limited uses. It returns the
// charged record, or the refusal. A refused command charges nothing.
func (m *Machine) authorizeCaller(c Command, x *applyContext) (*token.Record, *Result) {
	caller := callerOf(c)
	if caller.Token.IsZero() {
		if m.readsChanged(c) {
			return nil, &Result{Stale: true}
		}
		return nil, nil
	}
	ref := m.tokens.forest.Find(caller.Token)
	if ref == 0 || !m.tokens.forest.Alive(ref, m.meta.at) {
		return nil, new(refuse(Forbidden, refusal.PermissionDenied))
	}
	login := m.tokens.forest.Token(ref).Login()
	if m.decisionStale(c, caller.Epoch, login, func(changed func(string) bool) bool {
		return m.tokens.forest.Token(ref).AnyPolicy(changed)
	}) && !traitsOf(c).anyEpoch {
		return nil, &Result{Stale: true}
	}
	if m.ceilingsChanged(m.tokens.forest.Token(ref).Limits(), login, caller.Epoch) && !traitsOf(c).anyEpoch {
		return nil, &Result{Stale: true}
	}
	if caller.Epoch != m.rules.epoch && m.tokens.rotations.changedSince(caller.Token, caller.Epoch) &&
		!traitsOf(c).anyEpoch {
		return nil, &Result{Stale: true} // the caller's key may have ended
	}
	if m.readsChanged(c) || isSuspended(c, m.tokens.locksOf(ref, m.meta.at), m.identities.standing(login)) ||
		m.tokens.isHeld(ref, m.meta.at) && !traitsOf(c).revokesOthers {
		return nil, &Result{Stale: true}
	}
	x.caller, x.budget = ref, payingBudget(m.tokens.forest.Token(ref))
	if !m.tokens.forest.Token(ref).UseLimited() || traitsOf(c).uncharged {
		return nil, nil
	}
	extra := uint32(traitsOf(c).extra)
	if extra > 0 && m.tokens.forest.Token(ref).UsesLeft() <= extra {
		return nil, &Result{Stale: true}
	}
	for range extra {
		m.tokens.forest.Token(ref).Charge()
		m.tokens.charges++
	}
	return m.tokens.chargeUse(ref), nil
}

// chargeUse consumes one use of a use-limited token and returns its record.
func (ts *Tokens) chargeUse(ref forest.Ref) *token.Record {
	ts.forest.Token(ref).Charge()
	ts.charges++
	return new(ts.forest.Record(ref))
}

// refund returns the uses to the caller of an unavailable command: it was not applied, and will be
// sent again. At cluster version 0 the use is lost.
func (ts *Tokens) refund(c Command, caller forest.Ref, r *Result) bool {
	if !ts.meta.supports(refundVersion) || !r.retryable() {
		return false
	}
	for range 1 + traitsOf(c).extra {
		ts.forest.Token(caller).Refund()
	}
	return true
}

// revokeIfUsedUp revokes a token that was charged for the last time.
func (m *Machine) revokeIfUsedUp(ref forest.Ref, charged *token.Record) {
	if charged.UsesLeft > 0 {
		return
	}
	if m.dedup.answers.Len() > 0 && m.tokens.forest.Alive(ref, m.meta.at) {
		m.dedup.answers.KeepAfterDeath(charged.Hash, m.dedup.afterDeathOf(ref, charged))
	}
	m.tokens.endTree(ref, EventTokenUsedUp, "")
}

// markLimit returns how many tokens an entry marks, given the number that the entry itself has
// revoked by filter. A large revocation leaves the marking to later entries, because requests have
// already waited for its scan.
func (md *metadata) markLimit(revoked int) int {
	switch {
	case !md.supports(markStepVersion):
		return reclaimStep
	case revoked > markStep:
		return 0
	}
	return markStep
}

// ReclaimPending reports whether the next log entry has clean-up work: dead tokens, their leases,
// certificates or idempotency records, or a recount for quotas. Tokens whose deaths are not audited
// wait for PurgeDead and do not count.
func (m *Machine) ReclaimPending() bool {
	return m.tokens.forest.Pending() && !m.audit.defersPurge() || m.tokens.forest.PrefixRevocationPending() ||
		m.tokens.forest.SetRevocations().Pending() || m.leases.table.Pending() || m.dedup.answers.Pending() ||
		m.certificates.table.Pending() || m.leaseQuotas.Recounting()
}

// Tick advances the machine's time and reclaims dead tokens, as every entry does. A new leader
// proposes one to commit an entry of its own term.
type Tick struct{}

func (*Tick) Kind() Kind { return KindTick }

// apply has nothing to do: Machine.Apply advances the time and reclaims tokens for every entry.
func (*Tick) apply(*Machine, *applyContext) Result { return Result{} }
