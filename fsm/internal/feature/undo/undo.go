package undo

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Request asks for an undo.
type Request struct {
	ID     string // of the request to undo
	Run    string // unique for this undo, such as the ID of its own request
	DryRun bool
	Now    token.Instant // at which a dry run judges
	// StepTokens lowers the number of tokens in a step, so that small tests have several. 0 is MaxStepTokens.
	StepTokens int
	// Admit, unless it is nil, can stop the undo before each round. A replay may outlast the rights of its caller.
	Admit func() error
	// Permit, unless it is nil, gets each object before any of them returns; see restore.Thing. An error stops
	// the undo.
	Permit func(kind, name, id string) error
	// Reserve is restore.RewindConfig.Reserve.
	Reserve func(bytes int64) error
}

// Cluster connects an Undo with the present. An error ends the undo, which may then be repeated.
type Cluster interface {
	// CatchUp applies all acknowledged entries to the machine of the Undo. It returns a BrokenLog if the
	// log does not lead there.
	CatchUp() error
	Propose(core.Command) (core.Result, error)
	// Pause gives the cluster a moment for its housekeeping.
	Pause() error
}

// BrokenLog tells an operator why the commands since a request are unknown.
type BrokenLog string

// Error returns the reason.
func (b BrokenLog) Error() string { return string(b) }

// maxIdleRounds is the number of rounds without progress after which the open things stay away.
const maxIdleRounds = 100

// Undo undoes one request.
type Undo struct {
	ask     Request
	rewind  *restore.Rewind
	cluster Cluster

	objects []restore.Thing    // of the last round
	back    map[[2]string]bool // the kinds and names of the objects that have returned
}

// New observes history, a private machine before the first entry of the request. undone is that of the present.
func New(history *core.Machine, ask Request, undone UndoneRequests) (*Undo, error) {
	rw, err := restore.NewRewind(history, restore.RewindConfig{
		Before: ask.ID, Undo: undone, Mode: restore.RewindForUndo, Reserve: ask.Reserve,
	})
	return &Undo{ask: ask, rewind: rw, back: map[[2]string]bool{}}, err
}

// Run brings back all that may return. It is called once.
func (u *Undo) Run(c Cluster) (restore.UndoReport, error) {
	u.cluster = c
	err := c.CatchUp()
	if u.rewind.Past == nil || u.rewind.Err() != nil {
		return restore.UndoReport{}, cmp.Or(err, u.rewind.Err(),
			error(core.Errorf(core.NotFound, "the request %.80q has changed nothing", u.ask.ID)))
	}
	if u.ask.DryRun {
		u.cluster = rehearsal{u.rewind.History, u.ask.Now}
	}
	if err == nil {
		err = u.playRounds()
	}
	report := u.report(contended)
	if err == nil && !isBlocked(&report) {
		incomplete := report.Shortfall() != "" && u.rewind.History.Meta.Supports(core.IdentityUndoVersion)
		err = u.commit(&FinishUndo{Request: u.ask.ID, Incomplete: incomplete})
	}
	broken, isBroken := errors.AsType[BrokenLog](err)
	if !isBroken {
		return report, err
	}
	u.planObjects()
	return u.report(away(restore.AwayUnknown, string(broken))), nil
}

// isBlocked reports that nothing is back although something still could return. The request then stays in force.
func isBlocked(r *restore.UndoReport) bool {
	return len(r.Returned)+len(r.AlreadyBack) == 0 && slices.ContainsFunc(r.StaysAway, func(g restore.UndoGroup) bool {
		return g.Reason == restore.AwayTaken || g.Reason == restore.AwayRefused || g.Reason == restore.AwayUnknown
	})
}

func (u *Undo) losses() *losses { return restore.PartOf[losses](u.rewind) }

func (u *Undo) playRounds() error {
	for fewest, idle := math.MaxInt, 0; ; idle++ {
		open, err := u.playRound()
		if open < fewest {
			fewest, idle = open, 0
		}
		switch {
		case err != nil || open == 0:
			return err
		case idle == maxIdleRounds && u.losses().countStored() > 0:
			return core.Errorf(core.Unavailable, "the ended tokens still wait for their audit records: "+
				"check the audit devices, and repeat the undo")
		case idle == maxIdleRounds:
			return nil
		}
		if err := u.cluster.Pause(); err != nil {
			return err
		}
	}
}

// playRound returns a measure of the work that is left.
func (u *Undo) playRound() (open int, err error) {
	if err := u.begin(); err != nil {
		return 0, err
	}
	if err := cmp.Or(u.cluster.CatchUp(), u.rewind.Err()); err != nil {
		return 0, err
	}
	l, basis := u.losses(), Basis{Run: u.ask.Run, Seen: u.rewind.History.StateVersion()}
	u.planObjects()
	if err := u.checkPermission(); err != nil {
		return 0, err
	}
	if stored := l.countStored(); stored > 0 { // they occupy their accessors, quotas and budgets
		return stored + len(u.objects) + len(l.tokens), nil
	}
	if !u.rewind.Reserve(u.growth()) {
		return 0, u.rewind.Err()
	}
	if open, err = u.returnObjects(basis); err != nil || open > 0 { // tokens need their login method
		return open + len(l.tokens), err
	}
	if slices.ContainsFunc(u.objects, func(t restore.Thing) bool { return t.Kind == restore.NamespaceKind && t.Away == "" }) {
		// The history must have the namespace and the owners before it judges their tokens.
		if err := cmp.Or(u.cluster.CatchUp(), u.rewind.Err()); err != nil {
			return 0, err
		}
	}
	if open, err = u.returnTokens(basis); err != nil || open > 0 {
		return open, err
	}
	return u.returnChildren(basis)
}

// growth estimates the memory of what returns. It returns to the history, and to the replica unless the undo is a
// dry run.
func (u *Undo) growth() int64 {
	missing := max(0, u.rewind.Past.MemoryUsed()-u.rewind.History.MemoryUsed())
	if u.ask.DryRun {
		return missing
	}
	return 2 * missing
}

func (u *Undo) begin() error {
	if u.ask.Admit != nil {
		if err := u.ask.Admit(); err != nil {
			return err
		}
	}
	return u.commit(&BeginUndo{})
}

func (u *Undo) checkPermission() error {
	if u.ask.Permit == nil {
		return nil
	}
	for _, t := range u.objects {
		if t.Away == "" {
			if err := u.ask.Permit(t.Kind, t.Name, t.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

func (u *Undo) commit(c core.Command) error {
	r, err := u.cluster.Propose(c)
	return cmp.Or(err, r.Err())
}

func (u *Undo) planObjects() {
	u.objects = append(recovery.PlanUndo(u.rewind), u.losses().planOwners()...)
}

func (u *Undo) returnObjects(basis Basis) (open int, err error) {
	var r core.Result
	for i := range u.objects {
		t := &u.objects[i]
		if t.Away != "" {
			continue
		}
		if len(t.Steps) > 0 {
			if r, err = u.proposeSteps(basis, t); err != nil {
				return 0, err
			}
		}
		if r.Stale || r.Code == core.Unavailable {
			open++
		}
		if r.Code != 0 {
			t.Away, t.Detail = restore.AwayRefused, r.Message
		} else if !r.Stale {
			u.back[[2]string{t.Kind, t.Name}] = true
		}
	}
	return open, nil
}

// proposeSteps returns the result of the first step that fails, or else of the last one.
func (u *Undo) proposeSteps(basis Basis, t *restore.Thing) (r core.Result, _ error) {
	for _, c := range t.Steps {
		step, err := NewUndoStep(basis, t.Names, c)
		if err == nil {
			step.Namespace = t.Namespace
			r, err = u.cluster.Propose(step)
		}
		if err != nil || r.Stale || r.Code != 0 {
			return r, err
		}
	}
	return r, nil
}

// report gives the verdict ifOpen to the things that have none.
func (u *Undo) report(ifOpen verdict) restore.UndoReport {
	_, at := u.rewind.Moment()
	l := u.losses()
	r := restore.NewUndoReport(u.ask.ID, u.ask.DryRun, l.History.Calendar().Time(at))
	paths := l.History.Namespaces.Table.WithFormer(l.Past.Namespaces.Table)
	addShown := func(t restore.Thing) {
		t.Name, t.Detail = paths.Show(t.Name), paths.Show(t.Detail)
		r.Add(t)
	}
	add := func(t restore.Thing) {
		if ifOpen != contended && (t.Away == restore.AlreadyBack || t.Away == restore.StillDetached) {
			t = ifOpen.about(t.Kind, t.Name) // the log is broken, so the history is not the present
		}
		addShown(t)
	}
	for _, t := range u.objects {
		if back := u.back[[2]string{t.Kind, t.Name}]; back && t.Away != "" {
			t = cameBack.about(t.Kind, t.Name)
		} else if !back && t.Away == "" {
			t = ifOpen.about(t.Kind, t.Name)
		}
		add(t)
	}
	for _, t := range l.tokens {
		v := cmp.Or(t.verdict, ifOpen)
		if v == alreadyBack && l.History.Tokens.FindLive(core.Target{Accessor: t.accessor}) == 0 {
			v = endedAgain
		}
		add(v.about("token", string(t.accessor)))
	}
	r.WouldHaveEnded = l.reportDescendants(add)
	for _, t := range ordered.All(l.outside) {
		addShown(t)
	}
	return r
}
