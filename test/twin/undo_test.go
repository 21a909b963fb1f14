package twin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot/derived"
)

// undoMode tells what happens to an undo.
type undoMode string

const (
	dryRun      undoMode = "dry run"
	interrupted undoMode = "interrupted" // its node dies
	contested   undoMode = "contested"   // a rival may run between its steps
	rival       undoMode = "rival"
)

var errInterrupted = errors.New("interrupted")

// busyCluster implements fsm.UndoCluster, and lets other requests come first.
type busyCluster struct {
	*twins
	mode    undoMode
	history *fsm.Machine
}

func (w *twins) undo(mode undoMode) fsm.UndoReport {
	w.script = append(w.script, "UNDO "+string(mode))
	history, err := w.before.Thaw()
	w.check(err)
	u, err := fsm.NewUndo(history, fsm.UndoRequest{
		ID: mistakeID, Run: fmt.Sprint(len(w.script)), DryRun: mode == dryRun, Now: w.now, StepTokens: pick(w, 1, 2, 0),
	}, w.mistaken.UndoneRequests())
	w.check(err)
	report, err := u.Run(busyCluster{w, mode, history})
	if !errors.Is(err, errInterrupted) {
		w.check(err)
	}
	w.script = append(w.script, fmt.Sprintf("REPORT %v, away %v", report.Returned, report.StaysAway))
	if mode != dryRun {
		w.noteWithheldAccess(&report)
	}
	for _, g := range slices.Concat(report.Returned, report.StaysAway) {
		if err == nil {
			w.counts[g.Kind+" "+cmp.Or(string(g.Reason), "returned")] += g.Count
		}
	}
	return report
}

// followAdvice revokes the tokens that the report names. An undo without StillDetached can report success.
func (w *twins) followAdvice(r fsm.UndoReport) {
	w.grantWithheldAccess()
	for a := range strings.FieldsSeq(r.WouldHaveEnded) {
		if len(r.StillDetached) == 0 {
			w.failf("the undo reports success, but advises to revoke %s", a)
		}
		w.script = append(w.script, "ADVICE revoke "+a)
		w.counts["advice"]++
		w.apply(w.mistaken, &fsm.RevokeToken{Target: fsm.Target{Accessor: token.Accessor(a)}})
	}
	if r.WouldHaveEnded != "" && w.undo(dryRun).WouldHaveEnded != "" {
		w.failf("the undo has further advice after the first was followed")
	}
}

func (c busyCluster) CatchUp() error {
	for _, entry := range c.log[c.history.Index()-c.before.Index():] {
		if _, err := c.history.Apply(c.history.Index()+1, entry); err != nil {
			return err
		}
	}
	return nil
}

func (c busyCluster) Propose(command fsm.Command) (r fsm.Result, err error) {
	switch {
	case c.mode == dryRun:
		c.failf("a dry run proposes %T", command)
	case c.mode == interrupted && c.IntN(3) == 0:
		return r, errInterrupted
	case c.mode == contested && c.IntN(12) == 0:
		c.undo(rival)
		c.play(4, spending)
	}
	c.play(c.IntN(3), pick(c.twins, c.later, c.later, spending))
	if c.IntN(12) == 0 { // a restart from a snapshot
		running := derived.Capture(c.mistaken)
		c.mistaken, err = running.Frozen.Thaw()
		c.check(err)
		c.check(running.Compare(c.mistaken))
	}
	isDead := func(t token.Record) bool { return !c.mistaken.Tokens().IsAlive(t.Hash, c.now) }
	working := slices.DeleteFunc(slices.Clone(c.tokens), isDead)
	r = c.apply(c.mistaken, command)
	if i := slices.IndexFunc(working, isDead); i >= 0 {
		c.failf("%T has ended %s", command, working[i].Accessor)
	}
	c.script = append(c.script, fmt.Sprintf("STEP %T stale=%v %q %s", command, r.Stale, r.Report, r.Message))
	c.wantNoMoreThanTwin(c.lost)
	return r, nil
}

func (busyCluster) Pause() error { return nil }
