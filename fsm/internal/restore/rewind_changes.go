package restore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// LaterChanges lists the changes after the moment of a restore that take access away from its state.
// The JSON names are part of the wire format between nodes, and of the API.
type LaterChanges struct {
	// Listed has the first changes of each kind that hold, and as many that are undone or end several tokens. It
	// omits the spent uses that hold.
	Listed []LaterChange `json:"listed"`
	Kept   uint64        `json:"kept"`
	Undone uint64        `json:"undone"`
	Uses   uint64        `json:"uses"` // requests whose spent uses hold; not counted in Kept
	// Next is the name of the first change that does not fit into Listed, or "".
	Next string `json:"next,omitempty"`
	// Unlisted counts those of these changes that hold, except for revocations. An intruder could hide a
	// password among them.
	Unlisted uint64 `json:"unlisted,omitempty"`
	// HeldAgain names the first changes that hold although an earlier restore has undone them by name.
	HeldAgain      []string `json:"held_again,omitempty"`
	HeldAgainCount uint64   `json:"held_again_count,omitempty"`
	// MayReturn reports that an earlier restore may have dropped other changes, which the state at the moment
	// contains or which hold.
	MayReturn bool `json:"may_return,omitempty"`
	// Gaps counts the places after the moment at which the archive lacks entries.
	Gaps int `json:"gaps"`
	// LostEnd reports that damage hides the last entries, and no later state tells what they have done.
	LostEnd bool `json:"lost_end,omitempty"`
	// Rules lists the later edits that are undone, although they may have taken access away.
	Rules []core.RestoreChange `json:"rules,omitempty"`
	// AgainstEnd compares the restored state with the end of the archive. It is nil unless the restoring
	// cluster has other tokens, and so compares with an unrelated state.
	AgainstEnd *RestoreReport `json:"against_end,omitempty"`
}

// LaterChange is one command after the moment of a restore.
type LaterChange struct {
	Name    string          `json:"name"` // of a ChangeName
	At      token.Instant   `json:"at"`
	Kind    LaterChangeKind `json:"kind"`
	Target  string          `json:"target"`
	Tokens  uint64          `json:"tokens"`     // of the moment that it ends, with their descendants
	Request string          `json:"request_id"` // "" unless the request was audited
	Caller  token.Accessor  `json:"caller"`     // "" for the system and for batch tokens
	Undone  bool            `json:"undone"`
}

// ChangeName is the number of earlier restores, the log index, and the position in that entry.
type ChangeName [3]uint64

// String returns the name as a report shows it.
func (n ChangeName) String() string { return fmt.Sprintf("%d.%d.%d", n[0], n[1], n[2]) }

// ParseChangeName is the inverse of ChangeName.String.
func ParseChangeName(text string) (n ChangeName, ok bool) {
	_, err := fmt.Sscanf(text, "%d.%d.%d", &n[0], &n[1], &n[2])
	return n, err == nil && n.String() == text
}

// LaterChangeKind classifies a LaterChange.
type LaterChangeKind string

// The kinds of later changes.
const (
	LaterUse         LaterChangeKind = "use" // of a token or a secret ID; also a shortened lifetime
	LaterRevocation  LaterChangeKind = "revocation"
	LaterRotation    LaterChangeKind = "rotation" // of an API key
	LaterDisable     LaterChangeKind = "disable"  // of an entity or a mount
	LaterDeletion    LaterChangeKind = "deletion" // of a policy, role, entity, alias or group, or of data of an engine
	LaterOverwrite   LaterChangeKind = "change"   // of data of an engine, such as a password
	LaterDestruction LaterChangeKind = "destruction"
	LaterRemoval     LaterChangeKind = "removal"     // of a policy or a member from an entity or a group
	LaterEnforcement LaterChangeKind = "enforcement" // of MFA, new or stricter
)

// Bounds of LaterChanges, which has to fit into one message between nodes.
const (
	MaxLaterChanges = 1000 // of each laterList
	maxLaterTarget  = 256
)

// rewindStep describes the command that a Rewind observes.
type rewindStep struct {
	LaterChange // Kind is "" until the command has an effect on the copy
	// byCaller reports that only the accessor of its caller undoes the command.
	byCaller bool
	// Repeats reports that the history lacked the elements that TakeElement is given now.
	Repeats bool
	isLogin bool
	outcome core.Outcome

	// These fields describe the history before the command.
	events, revoked int           // numbers of events, and of tokens that filters have selected
	storage         storage.Store // of the mount of a transaction
}

// beginStep notes what keepEffects needs from the history before it applies c.
func (rw *Rewind) beginStep(c core.Command, request string) {
	h, s := rw.History, &rw.Step
	rw.followHistory()
	rw.reviveExpired()
	*s = rewindStep{
		LaterChange: LaterChange{At: h.Meta.At, Request: request},
		events:      len(h.Meta.Events.List), revoked: h.Tokens.Forest.SetRevocations().Len(),
		outcome: c.GoingBack(h),
	}
	if ref := h.Tokens.Forest.Find(core.CallerOf(c).Token); ref != 0 {
		s.Caller = new(h.Tokens.Forest.Token(ref).Copy()).Accessor()
	}
	s.Undone = rw.IsMistake()
	if len(rw.undo) > 0 {
		byName, byRequest, byCaller := rw.isNamed(rw.StepName().String()), rw.isNamed(request), rw.isNamed(string(s.Caller))
		s.byCaller = byCaller && !(s.Undone || byName || byRequest)
		s.Undone = s.Undone || byName || byRequest || byCaller
	}
	if rw.undoesRemovals() {
		rw.dropGivenAgain()
	}
	for _, hook := range h.Hooks.BeforeLaterCommand {
		hook(rw, c)
	}
}

// undoesRemovals reports whether the step is undone, and may take away or give again what a removal describes.
func (rw *Rewind) undoesRemovals() bool {
	return rw.Step.Undone && len(rw.removals) > 0 && rw.Step.outcome.Fate() == core.RemovalsHold
}

// StepName returns the name by which an operator undoes the step.
func (rw *Rewind) StepName() ChangeName {
	return ChangeName{rw.History.Restores.Last.StoreEpoch, rw.entry, uint64(rw.position)}
}

// StepEvents returns the events of the step in the history.
func (rw *Rewind) StepEvents() []core.Event { return rw.History.Meta.Events.List[rw.Step.events:] }

// isNamed reports whether the operator undoes the changes with that name.
func (rw *Rewind) isNamed(name string) bool {
	if _, named := rw.undo[name]; !named || name == "" {
		return false
	}
	rw.undo[name] = true
	return true
}

// Record describes the step by an effect that it has on the copy. Any other effect outranks a use.
func (rw *Rewind) Record(kind LaterChangeKind, target string) {
	if s := &rw.Step; s.Kind == "" || s.Kind == LaterUse {
		s.Kind, s.Target = kind, shortTarget(target)
	}
}

func shortTarget(target string) string {
	return strings.Clone(strings.ToValidUTF8(target[:min(len(target), maxLaterTarget)], ""))
}

// finishStep adds the step to the list.
func (rw *Rewind) finishStep() {
	s, l := &rw.Step, &rw.later
	switch {
	case s.Kind == "":
		return
	case s.Undone:
		l.Undone++
	case s.Kind == LaterUse:
		l.Uses++
		return
	default:
		l.Kept++
	}
	list, name := laterList{s.Kind, s.Undone}, rw.StepName()
	if !s.Undone && s.Kind != LaterRevocation {
		rw.held = append(rw.held, heldChange{name.String(), s.Request, s.Caller, s.At})
	}
	if s.Tokens > 1 && rw.listed[list] == MaxLaterChanges {
		list.further = true
	}
	switch {
	case slices.Compare(name[:], rw.Config.ListFrom[:]) < 0:
	case rw.listed[list] < MaxLaterChanges:
		s.Name = name.String()
		rw.listed[list]++
		l.Listed = append(l.Listed, s.LaterChange)
	default:
		if l.Next = cmp.Or(l.Next, name.String()); !s.Undone && s.Kind != LaterRevocation {
			l.Unlisted++
		}
	}
}

// laterList is a part of LaterChanges.Listed with a bound of its own, so that neither the revocations
// of ordinary traffic nor undone changes hide a changed password.
type laterList struct {
	kind    LaterChangeKind
	further bool // for the undone changes, and for those with several tokens when the first part is full
}

// DescribeUnlisted returns the risk of the unlisted changes, "" if there is none.
func (l *LaterChanges) DescribeUnlisted() string {
	if l.Unlisted == 0 {
		return ""
	}
	return fmt.Sprintf("the list lacks later changes that are kept (%d), such as passwords, rotations or deletions, and "+
		"an intruder may have made them", l.Unlisted)
}

// Annotate adds a note to the target of a listed change.
func (rw *Rewind) Annotate(change, note string) {
	if i := slices.IndexFunc(rw.later.Listed, func(c LaterChange) bool { return c.Name == change }); i >= 0 {
		rw.later.Listed[i].Target += shortTarget(note)
	}
}

// keepEffects repeats on the copy what c has taken away in the history. The events name all tokens that
// were alive there. The command itself is needed for revived tokens, and for all other objects.
func (rw *Rewind) keepEffects(c core.Command, r *core.Result) {
	if r.Code == 0 || r.Code == core.NotFound && core.TraitsOf(c).KeptIfNotFound {
		rw.Step.outcome.Keep(rw)
	}
	if rw.undoesRemovals() {
		rw.confirmRemovals()
	}
	var expired bool // the copy has deadlines of its own, for a token and for the descendants that follow it
	for _, e := range rw.StepEvents() {
		if expired = e.Type == core.EventTokenExpired || expired && e.Cause == core.CauseParent; !expired {
			rw.keepForGood(e.Type != core.EventTokenRevoked, func() { rw.keepEvent(&e) })
		}
	}
	if r.Caller != nil {
		uses := token.Record{Accessor: r.Caller.Accessor, UsesLeft: r.Caller.UsesLeft} // its deadline may be undone
		rw.keepForGood(true, func() { rw.keepUses(&uses) })
	}
}

// keepForGood calls keep. In an undo, a final effect holds although its step is undone.
func (rw *Rewind) keepForGood(final bool, keep func()) {
	if final && rw.Step.Undone && rw.Config.Mode == RewindForUndo {
		rw.Step.Undone = false
		defer func() { rw.Step.Undone = true }()
	}
	keep()
}
