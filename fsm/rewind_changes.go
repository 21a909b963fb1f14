package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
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
	Rules []RestoreChange `json:"rules,omitempty"`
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
	maxLaterChanges = 1000 // of each laterList
	maxLaterTarget  = 256
)

// rewindStep describes the command that a Rewind observes.
type rewindStep struct {
	LaterChange // Kind is "" until the command has an effect on the copy
	// byCaller reports that only the accessor of its caller undoes the command.
	byCaller bool
	// repeats reports that the history lacked the elements that takeElement is given now.
	repeats bool
	isLogin bool

	// These fields describe the history before the command.
	events, revoked int           // numbers of events, and of tokens that filters have selected
	mount           mount.Mount   // of a DisableMount
	entities        []string      // the IDs that a DeleteEntities ends, merged ones included
	storage         storage.Store // of the mount of a transaction
	rights          identityRights
	mfa             MFA
}

// beginStep notes what keepEffects needs from the history before it applies c.
func (rw *Rewind) beginStep(c Command, request string) {
	h, s := rw.history, &rw.step
	rw.followHistory()
	rw.reviveExpired()
	*s = rewindStep{
		LaterChange: LaterChange{At: h.meta.at, Request: request},
		events:      len(h.meta.events.list), revoked: h.tokens.forest.SetRevocations().Len(),
		rights: rightsBefore(h.Identities(), c), mfa: h.mfa,
	}
	if t, isLogin := transactionOf(c); t != nil {
		s.storage, s.isLogin = ordered.At(h.mounts.stores, t.UUID), isLogin
	}
	if ref := h.tokens.forest.Find(callerOf(c).Token); ref != 0 {
		s.Caller = new(h.tokens.forest.Token(ref).Copy()).Accessor()
	}
	s.Undone = request != "" && request == rw.cfg.Before
	if len(rw.undo) > 0 {
		byName, byRequest, byCaller := rw.isNamed(rw.stepName().String()), rw.isNamed(request), rw.isNamed(string(s.Caller))
		s.byCaller = byCaller && !(s.Undone || byName || byRequest)
		s.Undone = s.Undone || byName || byRequest || byCaller
	}
	if rw.undoesRemovalsOf(c) {
		rw.dropGivenAgain()
	}
	switch c := c.(type) {
	case *DisableMount:
		if s.mount = ordered.At(h.mounts.byPath, c.Path); rw.cfg.Mode == RewindForRecovery {
			rw.disabledMounts[s.mount.UUID] = h.beforeDisabling(&s.mount)
		}
	case *DeleteEntities:
		for _, id := range c.IDs[:min(len(c.IDs), identity.MaxBatch)] {
			s.entities = append(s.entities, h.Identities().AllIDs(id.String())...)
		}
	}
}

// undoesRemovalsOf reports whether c is undone, and may take away or give again what a removal describes.
func (rw *Rewind) undoesRemovalsOf(c Command) bool {
	return rw.step.Undone && len(rw.removals) > 0 && slices.Contains(rewindKinds[rewindRemovals], c.Kind())
}

func (rw *Rewind) stepName() ChangeName {
	return ChangeName{rw.history.maintenance.lastRestore.StoreEpoch, rw.entry, uint64(rw.position)}
}

// isNamed reports whether the operator undoes the changes with that name.
func (rw *Rewind) isNamed(name string) bool {
	if _, named := rw.undo[name]; !named || name == "" {
		return false
	}
	rw.undo[name] = true
	return true
}

// record describes the step by an effect that it has on the copy. Any other effect outranks a use.
func (rw *Rewind) record(kind LaterChangeKind, target string) {
	if s := &rw.step; s.Kind == "" || s.Kind == LaterUse {
		s.Kind, s.Target = kind, shortTarget(target)
	}
}

func shortTarget(target string) string {
	return strings.Clone(strings.ToValidUTF8(target[:min(len(target), maxLaterTarget)], ""))
}

// finishStep adds the step to the list.
func (rw *Rewind) finishStep() {
	s, l := &rw.step, &rw.later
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
	list, name := laterList{s.Kind, s.Undone}, rw.stepName()
	if !s.Undone && s.Kind != LaterRevocation {
		rw.held = append(rw.held, heldChange{name.String(), s.Request, s.Caller, s.At})
	}
	if s.Tokens > 1 && rw.listed[list] == maxLaterChanges {
		list.further = true
	}
	switch {
	case slices.Compare(name[:], rw.cfg.ListFrom[:]) < 0:
	case rw.listed[list] < maxLaterChanges:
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
	return fmt.Sprintf("the list lacks later changes that hold (%d), such as passwords, rotations or deletions, and "+
		"an intruder may have made them", l.Unlisted)
}

// annotate adds a note to the target of a listed change.
func (rw *Rewind) annotate(change, note string) {
	if i := slices.IndexFunc(rw.later.Listed, func(c LaterChange) bool { return c.Name == change }); i >= 0 {
		rw.later.Listed[i].Target += shortTarget(note)
	}
}

// keepEffects repeats on the copy what c has taken away in the history. The events name all tokens that
// were alive there. The command itself is needed for revived tokens, and for all other objects.
func (rw *Rewind) keepEffects(c Command, r *Result) {
	_, orphans := c.(*RevokeOrphan)
	if r.Code == 0 || orphans && r.Code == NotFound {
		rw.keepCommand(c)
		rw.keepIdentityRemovals()
		rw.keepRepeatedRemovals(c)
	}
	if rw.undoesRemovalsOf(c) {
		rw.confirmRemovals()
	}
	var expired bool // the copy has deadlines of its own, for a token and for the descendants that follow it
	for _, e := range rw.history.meta.events.list[rw.step.events:] {
		if expired = e.Type == EventTokenExpired || expired && e.Cause == causeParent; !expired {
			rw.keepEvent(&e)
		}
	}
	if r.Caller != nil {
		rw.keepUses(&token.Record{Accessor: r.Caller.Accessor, UsesLeft: r.Caller.UsesLeft}) // its deadline may be undone
	}
}

func (rw *Rewind) keepCommand(c Command) {
	switch c := c.(type) {
	case *RevokeToken:
		rw.revokeRevivedToken(c)
	case *RevokeKey:
		rw.revokeRevivedKey(*c)
	case *RecordSelfRevocation:
		rw.revokeRevivedCaller(c.Key)
	case *RevokeLease:
		rw.revokeRevivedLease(c.ID)
	case *JoinCustomer:
		rw.joined[c.Key] = c.ID
	case *RevokeOwn:
		rw.revokeRevivedOwn(c)
	case *RevokeOrphan:
		if ref, replaced := rw.findPast(c.Target); replaced == nil { // a previous key is refused
			rw.keepOrphaning(ref)
		}
	case *RevokeByFilter:
		rw.keepFilter(c.Filter, c.Dialect)
	case *Offboard:
		rw.keepOffboarding(c)
	case *PutEntity:
		if c.Change.Disabled != nil {
			rw.noteDisabled(c.Change.ID, *c.Change.Disabled)
		}
	case *DeleteEntities:
		rw.keepEntityDeletions(c.Name)
	case *DisableMount:
		rw.keepDisabledMount(c.Path)
	case *DeletePolicy:
		rw.keepPolicyDeletion(c.Name)
	case *DeleteRole:
		rw.keepRoleDeletion(c.Name)
	case *PutSetting:
		rw.keepSettingDeletion(c)
	case *DeleteGroup:
		rw.keepGroupDeletion(rw.past.Identities().Group(c.ID))
		rw.keepGroupDeletion(rw.past.Identities().GroupByName(c.Name))
	case *DeleteCustomer:
		rw.keepCustomerDeletion(c)
	case *DeleteNotice:
		rw.keepNoticeDeletion(c.Name)
	case *DeleteMFAMethod:
		rw.keepMethodDeletion(c.ID)
	case *AddMFASecret:
		rw.followSecret(c.Secret.Method, c.Secret.Entity)
	case *DestroyMFASecret:
		rw.followSecret(c.Method, c.Entity)
	case *VerifyMFA:
		for _, a := range c.Attempts {
			rw.followSecret(a.Method, c.Entity)
		}
	case *PutMFAEnforcement:
		rw.keepEnforcement(c.Enforcement.Name)
	case *PutMFAMethod:
		rw.keepSelfEnrollmentEnd(c.Method.ID)
	case *DeleteCubbyhole:
		rw.keepCubbyholeDeletion(c)
	case *AddCeilings:
		c.apply(rw.past, nil) // no name undoes it, because the switch that needs the ceilings stays on
	case *ChangeSecretVersions:
		rw.keepDestruction(c)
	default:
		if t, isLogin := transactionOf(c); t != nil {
			rw.keepWrites(t, isLogin)
		}
	}
}

func (rw *Rewind) keepOffboarding(c *Offboard) {
	e, _ := rw.history.Identities().OfToken(c.Entity.String())
	if past, stored := rw.past.Identities().OfToken(c.Entity.String()); stored {
		rw.record(LaterRevocation, "offboarding of "+past.Name)
	}
	rw.keepFilter(OwnerFilter(c.Entity), rw.history.FilterDialect())
	if !rw.step.Undone {
		rw.past.recordOffboarding(c.Entity, &e)
	}
	if c.Disable {
		rw.noteDisabled(c.Entity, true)
	}
}

// noteDisabled follows the flag of an entity for keepDisabled.
func (rw *Rewind) noteDisabled(id identity.ID, disabled bool) {
	e, stored := rw.past.Identities().Entity(id)
	if !stored {
		there, _ := rw.history.Identities().Entity(id)
		e, stored = rw.lostEntity(there.Name)
	}
	switch {
	case !disabled && !rw.step.Undone:
		delete(rw.disabled, id)
	case disabled && stored && !e.Disabled:
		rw.record(LaterDisable, "entity "+entityLabel(&e))
		rw.disabled[e.ID] = rw.disabled[e.ID] || !rw.step.Undone
	}
}

// lostEntity returns the entity of the copy with that name, unless the history has it too.
func (rw *Rewind) lostEntity(name string) (identity.Entity, bool) {
	e, stored := rw.past.Identities().EntityByName(name)
	_, survives := rw.history.Identities().Entity(e.ID)
	return e, stored && !survives
}

// keepEntityDeletions deletes the entities of the step from the copy. name may be "".
func (rw *Rewind) keepEntityDeletions(name string) {
	var ids []identity.ID
	var names []string
	if e, lost := rw.lostEntity(name); lost {
		rw.step.entities = append(rw.step.entities, e.ID.String())
	}
	for _, id := range rw.step.entities {
		if e, stored := rw.past.Identities().OfToken(id); stored && e.ID.String() == id && !slices.Contains(ids, e.ID) {
			ids, names = append(ids, e.ID), append(names, entityLabel(&e))
		}
	}
	if len(ids) > 0 {
		rw.record(LaterDeletion, "entity "+strings.Join(names, ", "))
	}
	for _, id := range ids {
		if !rw.step.Undone {
			new(DeleteEntities{IDs: []identity.ID{id}}).apply(rw.past, nil)
		}
	}
}

// keepDestruction destroys the same versions in the copy. A secret that was erased and written again
// has the same numbers for other versions, and one that was moved has another name.
func (rw *Rewind) keepDestruction(c *ChangeSecretVersions) {
	if c.Action != kv.Destroy {
		return
	}
	own := c.Path
	own.UUID = rw.pastMount(own.Mount, own.UUID).UUID
	past, history, name := rw.past.secrets.Table(own.UUID), rw.history.secrets.Table(c.Path.UUID), c.Path.Name
	numbers := c.Versions
	if s, _ := history.Secret(name); len(numbers) == 0 {
		numbers = []uint64{s.Current}
	}
	var same []uint64
	for _, n := range numbers {
		v, stored := past.Version(name, n)
		if there, known := history.Version(name, n); stored && !v.Destroyed && (!known || there.Created == v.Created) {
			same = append(same, n)
		}
	}
	destroyed := rw.originsOf(rw.arrivedValues(c.Path, numbers))
	if len(same) > 0 {
		destroyed = append([]secretVersions{{own, same}}, destroyed...)
	}
	for _, d := range destroyed {
		rw.record(LaterDestruction, fmt.Sprint(d.path.Mount, d.path.Name, ", versions ", d.numbers))
		if t := rw.past.secrets.Table(d.path.UUID); !rw.step.Undone {
			rw.past.secrets.setTable(d.path.UUID, t.ChangeVersions(d.path.Name, kv.Destroy, d.numbers, rw.past.meta.at))
		}
	}
}
