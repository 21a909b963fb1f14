package restore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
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
	Config  RewindConfig
	History *core.Machine // applies the log
	Past    *core.Machine // the copy; nil before the moment
	moment  core.Metadata // of the copy when it was made
	restore core.LastRestore
	err     error // of making the copy, or of RewindConfig.Reserve
	// Fork tells which objects of a snapshot the history has had. It is zero in the restore to a moment.
	Fork core.Fork

	entry    uint64          // index of the last observed command
	position int             // of that command in its entry, from 1
	undo     map[string]bool // RewindConfig.Undo; true once a name has matched
	later    LaterChanges
	listed   map[laterList]int // counts later.Listed
	Step     rewindStep
	reach    namespace.ID // of the step; see core.ReachOf
	guardian namespace.ID // of the step; see core.GuardianOf
	removals []removal    // in the order of the log
	held     []heldChange
	// taken has the elements of lists that later writes have taken away; see TakeElement.
	taken map[ListElement]bool
	parts []core.Past // see PartOf
	// Changes has what the parts add to the report.
	Changes core.RestoreChanges
	// momentStorage has the storage of the mounts at the moment, by UUID.
	momentStorage ordered.Tree[storage.Store]
	namespaces    replacements

	// Revived has the tokens of the copy whose end or new key in the history is undone.
	Revived map[token.Hash]revival
	// Lost collects the revived tokens of the request in an undo, which takes them from here.
	Lost []token.Hash
	// formerKeys leads to a key of the copy from the hash that the history gives it after an undone
	// rotation, and from the new key of that rotation.
	formerKeys map[token.Hash]token.Hash
	// earlyDeadlines has those that the history has not reached, the earliest first.
	earlyDeadlines []earlyDeadline
}

// RewindMode selects the later changes that a Rewind keeps.
type RewindMode uint8

// The modes of a Rewind.
const (
	RewindForRestore  RewindMode = 0 // keeps all that take access away
	RewindForRecovery RewindMode = 1 // the same, but disabled mounts stay in the copy
	RewindExactly     RewindMode = 2 // keeps none
	RewindForUndo     RewindMode = 3 // as for a restore, but no use, renewal or rotation of a token is undone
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
	// RevertPlugins is the argument of core.Machine.RevertPlugins for the copy.
	RevertPlugins []string
	// ListFrom leaves the earlier changes out of LaterChanges.Listed.
	ListFrom ChangeName
	// Time is that of the moment, if it is later than the last entry. AtEnd reports the end of a timeline instead.
	// Both decide only about batch tokens, which are issued between the entries.
	Time  token.Instant
	AtEnd bool
	// Reserve, unless it is nil, is asked before the Rewind allocates many bytes. Its error ends the Rewind.
	Reserve func(bytes int64) error
}

// NewRewind observes m from now on.
func NewRewind(m *core.Machine, cfg RewindConfig) (*Rewind, error) {
	rw := &Rewind{
		Config: cfg, History: m, reach: namespace.All, undo: map[string]bool{}, Revived: map[token.Hash]revival{},
		formerKeys: map[token.Hash]token.Hash{},
		taken:      map[ListElement]bool{}, listed: map[laterList]int{},
		guardian:   namespace.Root,
		namespaces: replacements{former: map[namespace.ID]namespace.ID{}, replaced: map[namespace.ID]bool{}},
	}
	for _, name := range cfg.Undo {
		rw.undo[name] = false
	}
	if m.Observer = rw.observe; cfg.Before == "" {
		rw.copyState()
	}
	return rw, rw.err
}

// Reserve reports whether RewindConfig.Reserve allows that many further bytes. Otherwise Err has the reason.
func (rw *Rewind) Reserve(bytes int64) bool {
	if rw.err == nil && rw.Config.Reserve != nil {
		rw.err = rw.Config.Reserve(bytes)
	}
	return rw.err == nil
}

func (rw *Rewind) copyState() {
	if !rw.Reserve(rw.History.MemoryUsed()) {
		return
	}
	if rw.Past, rw.err = rw.History.Freeze().Thaw(); rw.err == nil {
		rw.moment, rw.restore = rw.Past.Meta, rw.Past.Restores.Last
		rw.momentStorage, rw.Past.Mounts.Layouts = rw.Past.Mounts.Stores, rw.History.Mounts.Layouts
		rw.err = rw.Past.RevertPlugins(rw.Config.RevertPlugins)
	}
}

// observe applies c to the history, and repeats on the copy what must hold.
func (rw *Rewind) observe(c core.Command) core.Result {
	h := rw.History
	if rw.entry != h.Meta.Index {
		rw.entry, rw.position = h.Meta.Index, 0
	}
	rw.position++
	request := requestOf(c)
	first := rw.Past == nil && rw.err == nil && request == rw.Config.Before
	if first {
		rw.copyState()
	}
	if rw.Past == nil || rw.err != nil || rw.Config.Mode == RewindExactly {
		return h.ApplyCommand(c)
	}
	inner := core.Innermost(c)
	rw.reach, rw.guardian = core.ReachOf(c), core.GuardianOf(c)
	rw.beginStep(inner, request)
	r := h.ApplyCommand(c)
	if !r.Stale {
		rw.keepEffects(inner, &r)
		for _, hook := range h.Hooks.AfterLaterCommand {
			hook(rw, inner, &r)
		}
		rw.finishStep()
	} else if first && rw.Config.Mode == RewindForUndo {
		rw.Past, rw.parts = nil, nil // the request starts again on a later state
	}
	return r
}

// Reach returns the namespace that the step is confined to, or namespace.All.
func (rw *Rewind) Reach() namespace.ID { return rw.reach }

// IsMistake reports whether the step is a command of the request RewindConfig.Before.
func (rw *Rewind) IsMistake() bool {
	return rw.Step.Request != "" && rw.Step.Request == rw.Config.Before
}

// requestOf returns the ID of the request that c carries, "" if it has none.
func requestOf(c core.Command) string {
	if r, ok := c.(*core.ForRequest); ok {
		return r.Request
	}
	return ""
}

// EntryHasRequest reports whether a log entry has a command of the request with that ID.
func EntryHasRequest(entry []byte, id string) bool {
	e, _ := core.DecodeEntry(entry) // Apply reports damage
	return slices.ContainsFunc(e.Groups, func(g core.Group) bool {
		return slices.ContainsFunc(g.Items, func(it core.Item) bool {
			var c core.ForRequest
			return it.Kind == core.KindForRequest && core.DecMode.Unmarshal(it.Body, &c) == nil && c.Request == id
		})
	})
}

// Continue replaces the history with m, the next state that the log does not lead to: that after a
// restore, or after a gap of lost entries. ok is false if m has the tokens of another cluster. The
// history then ends before m. demoted reports that the history ends with the demotion of its cluster.
func (rw *Rewind) Continue(m *core.Machine, demoted bool) (gap, ok bool) {
	h, last := rw.History, m.Restores.Last
	if rw.Past == nil || m.Meta.Cluster.Salt != h.Meta.Cluster.Salt {
		return false, false
	}
	restored := last.StoreEpoch != h.Restores.Last.StoreEpoch
	// A restored state has the index and the time of the last entry before it. A demoted cluster archives no more.
	if gap = !restored || m.Meta.At != last.Restored || !demoted &&
		m.Meta.Cluster.ClusterID == h.Meta.Cluster.ClusterID && m.Meta.Index != h.Meta.Index; gap {
		rw.later.Gaps++
	}
	if restored {
		rw.noteEarlierRestore(last)
	}
	rw.History.Observer, rw.History, m.Observer = nil, m, rw.observe
	rw.Past.Meta.Cluster = m.Meta.Cluster
	rw.followHistory()
	if gap {
		keepRenewals(rw.Past, m, h.Meta.At+1)
		lost := core.RestoreMerge{Restored: rw.Past, Present: m, SnapshotVersion: h.StateVersion()}
		rw.ChangeIdentities(func(_ *identity.Store, stamp identity.Stamp) { lost.KeepOffboardings(stamp) })
	} else {
		rw.noteDroppedRenewals()
	}
	for _, ref := range rw.pastTokens() {
		// A restore removes the tokens that are younger than its snapshot, and nobody has revoked those.
		if rec := rw.Past.Tokens.Forest.Record(ref); restored && rec.Created >= last.Snapshot &&
			m.Tokens.Forest.FindAccessor(rec.Accessor) == 0 {
			rw.reviveFrom(&h.Tokens, rw.Past.Tokens.Forest.Token(ref))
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
	p, h := rw.Past, rw.History
	p.Meta.Index, p.Meta.At = h.Meta.Index, max(p.Meta.At, h.Meta.At)
	p.Restores.Last = h.Restores.Last
	p.Meta.Events.Reset()
}

// returnToMoment takes followHistory back, so that the merge sees the copy as a snapshot of the moment.
func (rw *Rewind) returnToMoment() {
	p := rw.Past
	p.Meta.Index, p.Meta.At, p.Restores.Last = rw.moment.Index, rw.moment.At, rw.restore
	p.Meta.Events.Reset()
}

// endFreeRepeats keeps the used-up tokens of m from repeating their last requests past a later revocation.
func endFreeRepeats(m *core.Machine) {
	m.Dedup.Answers.DropAllUsedUp()
	m.Tokens.Receipts.RevokeAll()
	m.Tokens.Recent = nil
}

// Result returns the state at the moment with the later changes that hold so far. Only Merge
// applies the removals, such as those of policies, mounts and rights of identities, and the changes of MFA.
func (rw *Rewind) Result() (*core.Machine, error) {
	switch {
	case rw.err != nil:
		return nil, fmt.Errorf("copying the state at the moment: %w", rw.err)
	case rw.Past == nil:
		return nil, errors.New("the log has no command of the request " + rw.Config.Before)
	}
	for _, name := range rw.Config.Undo {
		if !rw.undo[name] {
			return nil, core.Errorf(core.Invalid, "undo: %.80q names no change after the moment: use the name of a change, "+
				"the ID of its request or the accessor of its caller, as a dry run lists them", name)
		}
	}
	return rw.Past, nil
}

// Err returns the error after which the copy must not be used.
func (rw *Rewind) Err() error { return rw.err }

// Moment returns the index and the time of the moment.
func (rw *Rewind) Moment() (index uint64, at token.Instant) { return rw.moment.Index, rw.moment.At }

// Merge returns the state that follows the history if it is restored to the moment, with the report
// that DescribeRestore and present complete. present is the history at its end. Afterwards neither
// the Rewind nor the machine that it observed may be used.
func (rw *Rewind) Merge() (m *core.Machine, report RestoreReport, present *core.Frozen, err error) {
	if m, err = rw.Result(); err != nil {
		return nil, report, nil, err
	}
	present, rw.History.Observer = rw.History.Freeze(), nil
	rw.followHistory()
	rw.applyRemovals()
	rw.call(m.Hooks.RemovalsApplied)
	rw.keepDeaths()
	rw.call(m.Hooks.DeathsApplied)
	if rw.later.Kept > 0 {
		endFreeRepeats(m)
	}
	// The copy has the offboardings that hold. The merge would add the undone ones from this table.
	rw.History.RevokedPaths = rw.History.RevokedPaths.OnlyJoins()
	rw.returnToMoment()
	moment := m.StateVersion()
	passwords := keepPasswords(m, rw.History, rw.hasAllEdits())
	if report = mergeAreas(m, rw.History, core.Way{}, passwords); !rw.Config.AtEnd {
		lost := revokedpath.LostRange{From: moment, Since: max(rw.Config.Time, rw.moment.At), To: m.StateVersion(), At: m.Meta.At}
		if m.Meta.Supports(core.EndedCredentialsVersion) {
			lost.FromAt = rw.moment.At
		}
		m.RevokedPaths.AddLostRange(lost)
	}
	rw.call(m.Hooks.MomentMerged)
	for m.Namespaces.ReclaimPending() { // or else the report lists the content of deleted namespaces as returning
		m.Namespaces.Reclaim()
	}
	m.RecountUsage()
	report.Effects.Changes = append(report.Effects.Changes, rw.Changes...)
	m.Restores.Last.Undo = rw.undoRecord()
	rw.later.Rules = revertedRules(m, present, report.At)
	report.Later = &rw.later
	return m, report, present, rw.err
}

func (rw *Rewind) call(h []func(core.Past)) {
	for _, hook := range h {
		hook(rw)
	}
}
