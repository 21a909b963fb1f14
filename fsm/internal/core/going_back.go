package core

import (
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Outcome is what becomes of a later command in a restore to a moment. It is a Fate, or a result of Fate.By.
type Outcome interface {
	Fate() Fate
	// Keep repeats on the earlier state what must hold. It runs after the history has accepted the command.
	Keep(Past)
}

// Fate classifies an Outcome. A command that takes access away must not be Undone.
type Fate string

// The fates. The restore of a snapshot has no log, so it keeps only what the areas take from the present.
const (
	// TokensHold keeps the tokens ended, used, renewed or rotated, as the events of the command name
	// them. Its other effects are undone.
	TokensHold Fate = "tokens"
	// RemovalsHold keeps what Outcome.Keep takes away, unless a later command with this fate gives it
	// again. Without a Keep, the command can only give something again, and is otherwise undone.
	RemovalsHold Fate = "removals"
	// Repeated holds as far as Outcome.Keep repeats it.
	Repeated Fate = "repeats"
	// FromPresent is for an effect that a Merger takes from the present state, so no name undoes it.
	FromPresent Fate = "present"
	// Undone is for a command that adds something, changes data or limits, or is housekeeping.
	Undone Fate = "undoes"
	// AsInner lets the command in a wrapper decide.
	AsInner Fate = "inner"
)

func (f Fate) Fate() Fate { return f }
func (Fate) Keep(Past)    {}

// By returns the outcome that has this fate because of what keep does.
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

// DeletionHolds is the outcome of a command that deletes one object. target names that for the operator.
func DeletionHolds(deletion Command, target string, exists func(*Machine) bool) Outcome {
	return RemovalsHold.By(func(p Past) { p.KeepDeletion(deletion, target, exists) })
}
