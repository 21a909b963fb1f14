package core

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// ReclaimStep is the number of dead tokens that one log entry removes. Each costs about a
// microsecond, so the largest step takes no longer than one or two disk syncs.
const ReclaimStep = 4096

// markStep is the number of tokens that one log entry marks as revoked for a revocation by filter.
// These tokens are scattered over memory. After a dry run has frozen the forest, marking each of
// them can cost the copy of a page.
const markStep = 512

// sweepStep is the number of expired idempotency records that one log entry removes. It is larger
// than the number that one entry can add.
const sweepStep = 1024

// ApplyContext describes the log entry that a command came in.
type ApplyContext struct {
	Index uint64
	At    token.Instant
	// Caller is the live token that sent the request; 0 for the system.
	Caller forest.Ref
	// Budget is the nearest token budget of the caller, which may be a batch token; 0 for none.
	Budget token.BudgetID
	paying bool // an enclosing command pays for the request
}

// Apply applies the log entry at index and returns one Result per item, in the order of the groups.
// A refusal is a Result. An error means that this replica can no longer be trusted, and the node
// must stop: unknown version, kind or field, corrupt bytes, or an index that was applied before.
func (m *Machine) Apply(index uint64, entry []byte) ([]Result, error) {
	if index <= m.Meta.Index {
		return nil, fmt.Errorf("entry %d was applied already, the machine is at %d", index, m.Meta.Index)
	}
	e, err := DecodeEntry(entry)
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	commands, err := m.decodeBuffer.decodeEntry(m.Registry, e, entry)
	defer m.decodeBuffer.reset()
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	m.Meta.Events.Reset()
	m.Meta.Index = index
	m.Meta.PreviousAt = m.Meta.At
	m.Meta.At = max(m.Meta.At, e.At)
	for _, s := range m.Areas.sweepers {
		s.Sweep(m)
	}
	sets := m.Tokens.Forest.SetRevocations()
	unmarked := sets.Len()
	results := make([]Result, 0, len(commands))
	for _, g := range e.Groups {
		results = m.applyGroup(g, commands[:len(g.Items)], results)
		commands = commands[len(g.Items):]
	}
	m.Tokens.Forest.ApplyPrefixRevocations(ReclaimStep)
	revokedByEntry := sets.Len() - unmarked
	sets.Apply(m.Meta.markLimit(revokedByEntry))
	if !m.audit.DefersPurge() {
		m.reclaimTokens()
	}
	for _, r := range m.Areas.reclaimers {
		r.Reclaim()
	}
	m.Namespaces.accounting.settle()
	return results, nil
}

// costlyStep is the number of costly tokens after which an entry stops removing dead tokens. A token
// is costly if its removal takes many times as long as that of another one, for example because it
// has tied certificates; see Hooks.CountCostlyTokens.
const costlyStep = 256

// reclaimTokens removes as many dead tokens as one entry may.
func (m *Machine) reclaimTokens() {
	costly := func() (n int) {
		for _, count := range m.Hooks.CountCostlyTokens {
			n += count(m)
		}
		return n
	}
	f := m.Tokens.Forest
	floor := costly() - costlyStep
	for left := ReclaimStep; left > 0 && f.Pending() && costly() > floor; left -= costlyStep {
		f.Reclaim(costlyStep)
	}
}

// Advance records that an entry without commands (a Raft configuration) was passed.
func (m *Machine) Advance(index uint64) { m.Meta.Index = max(m.Meta.Index, index) }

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
			out = append(out, m.Meta.RefuseProposal(NoSession, refusal.SessionNotOpen))
		}
		return out
	}
	s.forget(g.Low, m.Meta.At)
	for i, c := range cs {
		out = append(out, s.applyDeduplicated(g.Items[i].Seq, m, c))
	}
	return out
}

// applyProposal applies a new command of a session, if the features admit it.
func (m *Machine) applyProposal(c Command) Result {
	for _, admit := range m.Hooks.AdmitProposal {
		if r, ok := admit(m, c); !ok {
			return r
		}
	}
	return m.applyObserved(c)
}

func (m *Machine) applyObserved(c Command) Result {
	for _, hook := range m.Hooks.BeforeCommand {
		hook(m, c)
	}
	if m.Observer != nil {
		return m.Observer(c)
	}
	r := m.ApplyCommand(c)
	if r.LacksRoom() {
		m.refusals.note(ReachOf(c), r.At)
	}
	return r
}

// ApplyCommand checks and charges the caller, applies the effect, and then revokes a caller that
// has no uses left.
func (m *Machine) ApplyCommand(c Command) Result {
	x := ApplyContext{Index: m.Meta.Index, At: m.Meta.At}
	charged, refused := m.authorizeCaller(c, &x)
	var r Result
	if refused != nil {
		r = *refused
	} else {
		r = m.applyEffect(c, &x)
	}
	r.Index, r.At = m.Meta.Index, m.Meta.At
	m.Meta.explain(&r)
	if charged != nil {
		refunded := m.Tokens.refund(c, x.Caller, &r)
		if !refunded {
			r.Caller = charged
			m.revokeIfUsedUp(x.Caller, charged)
		}
	}
	return r
}

// applyEffect runs the method Apply of a command whose caller is authorized. It is the only place
// that refuses growth beyond the memory budget.
//
// It compares the usage before the command with the budget, so the command that fills the budget may
// exceed it. A full budget thus refuses small and large growth alike, and freeing one object makes
// room for another of its size.
func (m *Machine) applyEffect(c Command, x *ApplyContext) Result {
	g, grows := c.(Grower)
	if grows && m.Budget.Limit() > 0 {
		used := m.MemoryUsed()
		if used < m.Budget.Limit() {
			m.Budget.ReserveStart = 0
		} else if !m.Budget.admit(m.growthInCluster(g), used) {
			return m.Budget.refuseGrowth(c.Kind() == KindOnce)
		}
	}
	if grows && m.Namespaces.limited {
		m.Namespaces.growing = g
		if r, ok := m.Namespaces.admitMemory(g); !ok {
			return r
		}
	}
	if x.Budget != 0 && !x.paying {
		return m.applyAndSpend(c, x)
	}
	return m.applyIfSupported(c, x)
}

// applyIfSupported refuses a command below the cluster version that it needs.
func (m *Machine) applyIfSupported(c Command, x *ApplyContext) Result {
	if m.Meta.Prechecking {
		return m.precheckEffect(c, x)
	}
	if v, ok := c.(Versioned); ok {
		if need := v.Needs(); !m.Meta.Supports(need.version) {
			return Refuse(Invalid, need.unsupported, need.version)
		}
	}
	return c.Apply(m, x)
}

// authorizeCaller checks the caller of c and charges it if it has limited uses. It returns the
// charged record, or the refusal. A refused command charges nothing.
func (m *Machine) authorizeCaller(c Command, x *ApplyContext) (*token.Record, *Result) {
	caller := CallerOf(c)
	if caller.Token.IsZero() {
		if m.readsChanged(c) {
			return nil, &Result{Stale: true}
		}
		return nil, nil
	}
	ref := m.Tokens.Forest.Find(caller.Token)
	if ref == 0 || !m.Tokens.Forest.Alive(ref, m.Meta.At) {
		return nil, new(Refuse(Forbidden, refusal.PermissionDenied))
	}
	stored := m.Tokens.Forest.Token(ref)
	source := stored.Path()
	if !m.Namespaces.admits(source) {
		return nil, new(Refuse(Forbidden, refusal.PermissionDenied))
	}

	// The proposer has authorized the request at caller.Epoch. It must do so again if an input of
	// that decision has changed since.
	login := stored.Login()
	home := namespace.Of(source)
	anyPolicy := func(changed func(string) bool) bool { return stored.AnyPolicy(changed) }
	if m.decisionStale(c, caller.Epoch, home, login, anyPolicy) && !TraitsOf(c).AnyEpoch {
		return nil, &Result{Stale: true}
	}
	if m.ceilingsChanged(stored.Limits(), home, login, caller.Epoch) && !TraitsOf(c).AnyEpoch {
		return nil, &Result{Stale: true}
	}
	keyMayHaveEnded := caller.Epoch != m.Rules.Epoch && m.Tokens.Rotations.changedSince(caller.Token, caller.Epoch)
	if keyMayHaveEnded && !TraitsOf(c).AnyEpoch {
		return nil, &Result{Stale: true}
	}
	if m.readsChanged(c) {
		return nil, &Result{Stale: true}
	}
	locks := m.Tokens.LocksOf(ref, m.Meta.At)
	if isSuspended(c, locks, m.Entities.Standing(login)) {
		return nil, &Result{Stale: true}
	}
	isHeld := m.Tokens.withHolds(nil, ref, m.Meta.At) != nil
	if isHeld && !TraitsOf(c).RevokesOthers {
		return nil, &Result{Stale: true}
	}

	x.Caller = ref
	x.Budget = PayingBudget(stored)
	if !stored.UseLimited() || TraitsOf(c).Uncharged {
		return nil, nil
	}
	extra := uint32(TraitsOf(c).Extra)
	if extra > 0 && stored.UsesLeft() <= extra {
		return nil, &Result{Stale: true}
	}
	for range extra {
		stored.Charge()
		m.Tokens.Charges++
	}
	return m.Tokens.chargeUse(ref), nil
}

// chargeUse consumes one use of a use-limited token and returns its record.
func (ts *Tokens) chargeUse(ref forest.Ref) *token.Record {
	ts.Forest.Token(ref).Charge()
	ts.Charges++
	return new(ts.Forest.Record(ref))
}

// refund gives the charged uses back to the caller if r is a retryable refusal, because the command
// was not applied and will be sent again. It reports whether it did so. At cluster version 0 the use
// is lost.
func (ts *Tokens) refund(c Command, caller forest.Ref, r *Result) bool {
	if !ts.Meta.Supports(refundVersion) || !r.retryable() {
		return false
	}
	for range 1 + TraitsOf(c).Extra {
		ts.Forest.Token(caller).Refund()
	}
	return true
}

// revokeIfUsedUp revokes a token that was charged for the last time.
func (m *Machine) revokeIfUsedUp(ref forest.Ref, charged *token.Record) {
	if charged.UsesLeft > 0 {
		return
	}
	if m.Dedup.Answers.Len() > 0 && m.Tokens.Forest.Alive(ref, m.Meta.At) {
		m.Dedup.Answers.KeepAfterDeath(charged.Hash, m.Dedup.afterDeathOf(ref, charged))
	}
	m.Tokens.EndTree(ref, EventTokenUsedUp, "")
}

// markLimit returns how many tokens an entry marks as revoked, given the number that the entry
// itself has revoked by filter. An entry with a large revocation leaves the marking to later
// entries, because requests have already waited for the scan of that revocation.
func (md *Metadata) markLimit(revoked int) int {
	switch {
	case !md.Supports(markStepVersion):
		return ReclaimStep
	case revoked > markStep:
		return 0
	}
	return markStep
}

// ReclaimPending reports whether the next log entry has clean-up work: dead tokens, their
// idempotency records, or the work of a Reclaimer. Dead tokens that must be audited first do not
// count, because they wait for a PurgeDead.
func (m *Machine) ReclaimPending() bool {
	f := m.Tokens.Forest
	if f.Pending() && !m.audit.DefersPurge() {
		return true
	}
	if f.PrefixRevocationPending() || f.SetRevocations().Pending() {
		return true
	}
	return m.Dedup.Answers.Pending() || slices.ContainsFunc(m.Areas.reclaimers, Reclaimer.ReclaimPending)
}

// Tick advances the machine's time and reclaims dead tokens, as every entry does. A new leader
// proposes one to commit an entry of its own term.
type Tick struct{}

func (*Tick) Kind() Kind                 { return KindTick }
func (*Tick) GoingBack(*Machine) Outcome { return FromPresent }
func (*Tick) Traits() Traits             { return Traits{OperatesCluster: true} }

// Apply has nothing to do: Machine.Apply advances the time and reclaims tokens for every entry.
func (*Tick) Apply(*Machine, *ApplyContext) Result { return Result{} }
