package sim

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// rewind restores the log to a random moment, once as it is and once with the requests "r1" undone.
func (r *run) rewind() error {
	moment := 1 + r.gen.r.IntN(len(r.log))
	for _, undo := range [][]string{nil, {"r1"}} {
		if err := r.rewindTo(moment, undo); err != nil {
			return fmt.Errorf("to index %d, undoing %q: %w", moment, undo, err)
		}
	}
	return nil
}

func (r *run) rewindTo(moment int, undo []string) error {
	history := fsm.New()
	var rw *fsm.Rewind
	var then *fsm.Machine
	var named []token.Accessor // by the later revocations that hold
	for i, e := range r.log {
		results, err := history.Apply(uint64(i+1), e)
		if rw != nil && err == nil {
			named = append(named, revokedByName(e, results, undo)...)
		}
		if i+1 == moment && err == nil {
			if then, err = thaw(history); err == nil {
				rw, err = fsm.NewRewind(history, fsm.RewindConfig{Undo: undo})
			}
		}
		if err != nil {
			return err
		}
	}
	if rows, err := encodeRows(history); err != nil || !bytes.Equal(rows, r.before.rows) {
		return errors.Join(errors.New("the observed machine has other rows"), err)
	}
	m, _, _, err := rw.Merge()
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.Invalid && undo != nil {
		return nil // no such request follows the moment
	} else if err != nil {
		return err
	}
	if m, err = thaw(m); err != nil {
		return err
	}
	for _, a := range named {
		if _, alive := m.LookupAccessor(a, r.model.at); alive {
			return fmt.Errorf("token %s was revoked by its accessor, and lives", a)
		}
	}
	return r.compareRewound(m, then, undo != nil)
}

// revokedByName returns the accessors that the accepted revocations of an entry name, dead or alive.
func revokedByName(entry []byte, results []fsm.Result, undo []string) (named []token.Accessor) {
	e, _ := fsm.DecodeEntry(entry) // it was applied
	for i, it := range e.Groups[0].Items {
		c := mustCommand(it)
		if f, ok := c.(*fsm.ForRequest); ok && (undo == nil || f.Request != undo[0]) {
			c = mustCommand(fsm.Item{Kind: f.Inner, Body: f.Body})
		}
		if revoke, ok := c.(*fsm.RevokeToken); ok && results[i].Code == 0 && !results[i].Stale &&
			revoke.Target.Token.IsZero() {
			named = append(named, revoke.Target.Accessor)
		}
	}
	return named
}

// compareRewound checks the tokens of the moment. Those that live at the end of the log must live in m,
// except for tickets, of which none may.
// Unless something is undone, m has no others, and they have the same uses, deadlines and keys.
func (r *run) compareRewound(m, then *fsm.Machine, undone bool) error {
	now := r.model.at
	for _, a := range then.Freeze().Accessors(0) {
		got, alive := m.LookupAccessor(a, now)
		end, survives := r.machine.LookupAccessor(a, now)
		switch {
		case alive && got.IsTicket():
			return fmt.Errorf("ticket %s has survived", a)
		case undone, end.IsTicket():
		case alive != survives:
			return fmt.Errorf("token %s lives: %v, and at the end of the log: %v", a, alive, survives)
		case alive && (got.UsesLeft != end.UsesLeft || got.Deadline != end.Deadline):
			return fmt.Errorf("token %s is %+v, and at the end of the log %+v", a, got, end)
		case alive && keyOf(m, got.Hash) != keyOf(r.machine, got.Hash):
			return fmt.Errorf("token %s has another key than at the end of the log", a)
		}
	}
	if got, most := m.Tokens().Count(now), then.Tokens().Count(0); got > most && !undone {
		return fmt.Errorf("%d tokens live, but only %d of the moment", got, most)
	}
	return nil
}

func keyOf(m *fsm.Machine, h token.Hash) token.Hash {
	if r := m.Rotations().Of(h); r != nil {
		return r.Key
	}
	return h
}
