package core

import (
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Outcome tells how a restore to a moment treats a command that was applied after that moment. It is
// a Fate, or a result of Fate.By.
type Outcome interface {
	Fate() Fate
	// Keep repeats on the earlier state those effects of the command that must survive the restore.
	// It runs after the replay of the later log has accepted the command.
	Keep(Past)
}

// Fate classifies an Outcome. A command that takes access away must not be Undone.
type Fate string

// The fates. They apply only to a restore to a moment. The restore of a snapshot has no log, so it
// keeps only what it can take from the present state.
const (
	// TokensHold means that the tokens in the events of the command stay ended, used, renewed or
	// rotated. The other effects of the command are undone.
	TokensHold Fate = "tokens"
	// RemovalsHold means that the access which Outcome.Keep removes stays removed, unless a later
	// command with this fate grants it again. A command without a Keep can only cancel such an
	// earlier removal, and is otherwise undone.
	RemovalsHold Fate = "removals"
	// Repeated means that the command stays in effect as far as Outcome.Keep repeats it.
	Repeated Fate = "repeats"
	// FromPresent is for an effect that a Merger takes from the present state. An operator cannot
	// undo such a command by naming it in the restore.
	FromPresent Fate = "present"
	// Undone is for a command that adds something, changes data or limits, or is housekeeping.
	Undone Fate = "undoes"
	// AsInner is for a wrapper, whose fate is that of the command inside.
	AsInner Fate = "inner"
)

func (f Fate) Fate() Fate { return f }
func (Fate) Keep(Past)    {}

// By returns an Outcome with this fate, whose method Keep calls keep.
func (f Fate) By(keep func(Past)) Outcome { return keptOutcome{f, keep} }

type keptOutcome struct {
	Outcome
	keep func(Past)
}

func (o keptOutcome) Keep(p Past) { o.keep(p) }

// Past is the state at the moment of a restore, while the later log is replayed. Package restore
// implements and describes these methods, and offers more of them to features.
type Past interface {
	Repeat(Command)
	KeepDeletion(deletion Command, target string, exists func(*Machine) bool)
	KeepWrites(t *Transact, before storage.Store, isLogin bool)
	KeepDisabledMount(path, uuid string)
	KeepOrphaning(Target)
	RevokeRevivedToken(*RevokeToken)
	RevokeRevivedKey(RevokeKey)
	RevokeRevivedCaller(key token.Hash)
}

// DeletionHolds returns the outcome of a command that deletes one object. target names the object
// for the operator, and exists reports whether a state has it.
func DeletionHolds(deletion Command, target string, exists func(*Machine) bool) Outcome {
	return RemovalsHold.By(func(p Past) { p.KeepDeletion(deletion, target, exists) })
}
