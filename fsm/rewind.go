package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Rewind builds the state for a restore to a moment. It copies a machine at that moment, and then
// observes how the machine applies the later log. Each command that takes access away is repeated
// on the copy, unless the operator has named it.
//
// Comparing the two states at the end would not do. A mistaken revocation and a deliberate one
// leave the same state, and the deliberate one may have found its token dead already. Applying the
// later commands to the copy alone would not do either: their callers may be younger than the copy.
//
// Both machines are private to the owner of the Rewind. Neither is a replica.
type Rewind struct {
	cfg     RewindConfig
	history *Machine // applies the log
	past    *Machine // the copy; nil before the moment
	moment  metadata // of the copy when it was made
	restore LastRestore
	err     error // of making the copy

	entry    uint64          // index of the last observed command
	position int             // of that command in its entry, from 1
	undo     map[string]bool // RewindConfig.Undo; true once a name has matched
	later    LaterChanges
	listed   map[laterList]int // counts later.Listed
	step     rewindStep
	removals []removal // in the order of the log
	held     []heldChange
	// taken has the elements of lists that later writes have taken away; see takeElement.
	taken map[listElement]bool
	// enforcedMethods has the methods that each MFA enforcement has had since the moment, by its name.
	enforcedMethods map[string][]string
	// secrets has the last TOTP secrets of the history, by their keys. A destroyed one has no ID.
	secrets ordered.Tree[mfa.Secret]
	// The removals of these objects follow all others. Only Merge fills the lists.
	endedMethods   []endedMethod
	endedCustomers []token.BudgetID
	arrivals       []secretArrival // in the order of the log
	// momentStorage has the storage of the mounts at the moment, by UUID.
	momentStorage ordered.Tree[storage.Store]

	// revived has the tokens of the copy whose end or new key in the history is undone.
	revived map[token.Hash]revival
	// formerKeys leads to a key of the copy from the hash that the history gives it after an undone
	// rotation, and from the new key of that rotation.
	formerKeys map[token.Hash]token.Hash
	// earlyDeadlines has those that the history has not reached, the earliest first.
	earlyDeadlines []earlyDeadline
	// joined has the customers that keys have joined since the moment.
	joined map[token.Accessor]token.BudgetID
	// disabled has the entities that were disabled since the moment; false if that is undone.
	disabled map[identity.ID]bool
	// disabledMounts has the mounts that RewindForRecovery has kept, by UUID.
	disabledMounts map[string]disabledMount
}

// RewindMode selects the later changes that a Rewind keeps.
type RewindMode uint8

// The modes of a Rewind.
const (
	RewindForRestore  RewindMode = 0 // keeps all that take access away
	RewindForRecovery RewindMode = 1 // the same, but disabled mounts stay in the copy
	RewindExactly     RewindMode = 2 // keeps none
)

// RewindConfig describes a Rewind. With the zero value, the moment is the present state of the
// machine, and nothing is undone.
type RewindConfig struct {
	// Before is the ID of a request. The moment is then just before its first command, and the request
	// is undone.
	Before string
	// Undo has names of later changes, IDs of requests, and accessors of the tokens that made them.
	Undo []string
	Mode RewindMode
	// ListFrom leaves the earlier changes out of LaterChanges.Listed.
	ListFrom ChangeName
	// Time is that of the moment, if it is later than the last entry. AtEnd reports the end of a timeline instead.
	// Both decide only about batch tokens, which are issued between the entries.
	Time  token.Instant
	AtEnd bool
}

// NewRewind observes m from now on.
func NewRewind(m *Machine, cfg RewindConfig) (*Rewind, error) {
	rw := &Rewind{
		cfg: cfg, history: m, undo: map[string]bool{}, revived: map[token.Hash]revival{},
		formerKeys: map[token.Hash]token.Hash{}, disabled: map[identity.ID]bool{},
		disabledMounts: map[string]disabledMount{}, joined: map[token.Accessor]token.BudgetID{},
		taken: map[listElement]bool{}, enforcedMethods: map[string][]string{}, listed: map[laterList]int{},
	}
	for _, name := range cfg.Undo {
		rw.undo[name] = false
	}
	if m.rewind = rw; cfg.Before == "" {
		rw.copyState()
	}
	return rw, rw.err
}

func (rw *Rewind) copyState() {
	if rw.past, rw.err = rw.history.Freeze().Thaw(); rw.err == nil {
		rw.moment, rw.restore = rw.past.meta, rw.past.maintenance.lastRestore
		rw.momentStorage, rw.past.mounts.layouts = rw.past.mounts.stores, rw.history.mounts.layouts
	}
}

// applyObserved applies a command that is not a repeated one of its session.
func (m *Machine) applyObserved(c Command) Result {
	if m.rewind != nil {
		return m.rewind.observe(c)
	}
	return m.applyCommand(c)
}

// observe applies c to the history, and repeats on the copy what must hold.
func (rw *Rewind) observe(c Command) Result {
	h := rw.history
	if rw.entry != h.meta.index {
		rw.entry, rw.position = h.meta.index, 0
	}
	rw.position++
	request := requestOf(c)
	if rw.past == nil && rw.err == nil && request == rw.cfg.Before {
		rw.copyState()
	}
	if rw.past == nil || rw.cfg.Mode == RewindExactly {
		return h.applyCommand(c)
	}
	inner := innermost(c)
	rw.beginStep(inner, request)
	r := h.applyCommand(c)
	if !r.Stale {
		rw.keepEffects(inner, &r)
		rw.finishStep()
	}
	return r
}

// requestOf returns the ID of the request that c carries, "" if it has none.
func requestOf(c Command) string {
	if r, ok := c.(*ForRequest); ok {
		return r.Request
	}
	return ""
}

// innermost returns c without its wrappers.
func innermost(c Command) Command {
	for {
		w, ok := c.(wrapper)
		if !ok || w.unwrap() == nil {
			return c
		}
		c = w.unwrap()
	}
}

// EntryHasRequest reports whether a log entry has a command of the request with that ID.
func EntryHasRequest(entry []byte, id string) bool {
	e, _ := DecodeEntry(entry) // Apply reports damage
	return slices.ContainsFunc(e.Groups, func(g Group) bool {
		return slices.ContainsFunc(g.Items, func(it Item) bool {
			var c ForRequest
			return it.Kind == KindForRequest && decMode.Unmarshal(it.Body, &c) == nil && c.Request == id
		})
	})
}

// Continue replaces the history with m, the next state that the log does not lead to: that after a
// restore, or after a gap of lost entries. ok is false if m has the tokens of another cluster. The
// history then ends before m.
func (rw *Rewind) Continue(m *Machine) (gap, ok bool) {
	h, last := rw.history, m.maintenance.lastRestore
	if rw.past == nil || m.meta.cluster.Salt != h.meta.cluster.Salt {
		return false, false
	}
	restored := last.StoreEpoch != h.maintenance.lastRestore.StoreEpoch
	// A restored state has the index and the time of the last entry before it. A demoted cluster archives no more.
	if gap = !restored || m.meta.at != last.Restored || h.maintenance.archive.Role != RoleDemoting &&
		m.meta.cluster.ClusterID == h.meta.cluster.ClusterID && m.meta.index != h.meta.index; gap {
		rw.later.Gaps++
	}
	if restored {
		rw.noteEarlierRestore(last)
	}
	rw.history.rewind, rw.history, m.rewind = nil, m, rw
	rw.past.meta.cluster = m.meta.cluster
	rw.followHistory()
	for _, ref := range rw.pastTokens() {
		// A restore removes the tokens that are younger than its snapshot, and nobody has revoked those.
		if rec := rw.past.tokens.forest.Record(ref); restored && rec.Created >= last.Snapshot &&
			m.tokens.forest.FindAccessor(rec.Accessor) == 0 {
			rw.reviveFrom(&h.tokens, rw.past.tokens.forest.Token(ref))
		}
	}
	rw.keepTokenStates()
	return gap, true
}

// HasGaps reports whether the history lacks entries after the moment.
func (rw *Rewind) HasGaps() bool { return rw.later.Gaps > 0 || rw.later.LostEnd }

// NoteGap records lost entries that Continue cannot see. atEnd reports that no later state follows them.
func (rw *Rewind) NoteGap(atEnd bool) {
	if atEnd {
		rw.later.LostEnd = true
	} else {
		rw.later.Gaps++
	}
}

// followHistory gives the copy the position of the history, so that repeated changes get its stamps.
func (rw *Rewind) followHistory() {
	p, h := rw.past, rw.history
	p.meta.index, p.meta.at = h.meta.index, max(p.meta.at, h.meta.at)
	p.maintenance.lastRestore = h.maintenance.lastRestore
	p.meta.events.reset()
}

// Past returns the state at the moment with the later changes that hold so far. Only Merge
// applies the removals, such as those of policies, mounts and rights of identities, and the changes of MFA.
func (rw *Rewind) Past() (*Machine, error) {
	switch {
	case rw.err != nil:
		return nil, fmt.Errorf("copying the state at the moment: %w", rw.err)
	case rw.past == nil:
		return nil, errors.New("the log has no command of the request " + rw.cfg.Before)
	}
	for _, name := range rw.cfg.Undo {
		if !rw.undo[name] {
			return nil, Errorf(Invalid, "undo: %.80q names no change after the moment: use the name of a change, "+
				"the ID of its request or the accessor of its caller, as a dry run lists them", name)
		}
	}
	return rw.past, nil
}

// Moment returns the index and the time of the moment.
func (rw *Rewind) Moment() (index uint64, at token.Instant) { return rw.moment.index, rw.moment.at }

// Merge returns the state that follows the history if it is restored to the moment, with the report
// that DescribeRestore and present complete. present is the history at its end. Afterwards neither
// the Rewind nor the machine that it observed may be used.
func (rw *Rewind) Merge() (m *Machine, report RestoreReport, present *Frozen, err error) {
	if m, err = rw.Past(); err != nil {
		return nil, report, nil, err
	}
	present, rw.history.rewind = rw.history.Freeze(), nil
	rw.followHistory()
	rw.applyRemovals()
	kept := rw.keepEnforcedIdentities()
	rw.keepDeaths()
	rw.keepDisabled()
	omitted := rw.keepLeaseEnds()
	if rw.later.Kept > 0 { // a used-up token must not repeat its last request past a revocation
		m.dedup.answers.DropAllUsedUp()
		m.tokens.receipts.RevokeAll()
		m.tokens.recent = nil
	}
	// The copy has the offboardings that hold. The merge would add the undone ones from this table.
	rw.history.revokedPaths = rw.history.revokedPaths.onlyJoins()
	m.meta.index, m.meta.at, m.maintenance.lastRestore = rw.moment.index, rw.moment.at, rw.restore
	moment := m.StateVersion()
	if report = m.MergeClusterState(rw.history); !rw.cfg.AtEnd {
		m.revokedPaths.AddLostRange(revokedpath.LostRange{
			From: moment, Since: max(rw.cfg.Time, rw.moment.at), To: m.StateVersion(), At: m.meta.at,
		})
	}
	m.tokens.keepJoins(rw.joined)
	report.Effects.Changes = slices.Concat(report.Effects.Changes, omitted, kept)
	m.maintenance.lastRestore.Undo = rw.undoRecord()
	rw.later.Rules = m.revertedRules(present, report.At)
	report.Later = &rw.later
	return m, report, present, nil
}

// keepDisabled disables the entities whose disabling holds. It enables the others in the history,
// from which the merge would take them.
func (rw *Rewind) keepDisabled() {
	for id, holds := range rw.disabled { // order: each entity has a row of its own
		m := rw.history
		if holds {
			m = rw.past
		}
		if e, ok := m.Identities().Entity(id); ok && e.Disabled != holds {
			new(PutEntity{Change: identity.EntityChange{ID: id, Disabled: &holds}}).apply(m, nil)
		}
	}
}

// changeOfLease is the kind of the leases in the report of a restore.
const changeOfLease = "lease"

// keepLeaseEnds ends the leases that are dead in the history, and lists those whose tokens live. No
// name undoes that, because their resources are removed, or may be at any time.
func (rw *Rewind) keepLeaseEnds() (omitted restoreChanges) {
	past, history, now := &rw.past.leases, &rw.history.leases, rw.past.meta.at
	var rows []*lease.Lease
	past.table.Walk("", "", func(l *lease.Lease) bool { rows = append(rows, l); return true })
	for _, l := range rows {
		there, stored := history.table.Row(l.ID)
		if stored && history.alive(there, now) {
			if l.State == lease.Active && there.Expires < l.Expires {
				past.table.Renew(l, there.Renewed, there.Expires)
			}
			continue
		}
		if past.alive(l, now) {
			omitted.add(changeOfLease, RestoreOmits, l.ID)
		}
		if l.State == lease.Intended && stored {
			continue // an engine may still be creating its resource
		}
		past.table.Revoke(l, now, false)
		if l, _ = past.table.Row(l.ID); !stored && l.Certificate == nil {
			past.table.Finish(l.ID, l.Revocation.Turn)
			past.finishDisabledMount(l.Mount)
		}
	}
	return omitted
}
