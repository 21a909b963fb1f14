package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

// stepTimeout is the time limit for injecting a fault, and for healing it and waiting for its
// nodes. The hold time of the fault is not included.
const stepTimeout = 2 * time.Minute

// No fault begins for observeTime after a spell, or after a slot that has taken longFault. The probes must see that
// the nodes serve again: a checker would otherwise take two outages for one that was reported late.
const (
	longFault   = 10 * time.Second
	observeTime = 4 * history.ProbeInterval
)

// Cluster injects faults into a cluster. Up to two goroutines call its methods at the same time.
type Cluster interface {
	// Leader returns the index of the leader, or -1, within a time limit of its own.
	Leader(ctx context.Context) int
	// Voters returns the voters as each leader knows them, or as each node does if none leads. It has a time limit
	// of its own, and is called only in a layout with zones.
	Voters(ctx context.Context) [][]int
	// Inject begins the fault of a step and returns without waiting for its hold time. A fault
	// without duration, such as a leadership transfer, is complete when Inject returns.
	Inject(ctx context.Context, s Step) error
	// Heal ends the fault. It is also called after an Inject that failed halfway.
	Heal(ctx context.Context, s Step) error
	// Await returns when the nodes answer authenticated requests.
	Await(ctx context.Context, nodes []int) error
}

// Run executes a schedule until ctx ends, and then completes the current slot. It calls beforeFault
// before each slot with faults. An error means that the test itself failed, or that nodes did not
// recover.
func Run(ctx context.Context, s *Schedule, c Cluster, log *target.Log, beforeFault func()) error {
	r := &runner{cluster: c, log: log, state: &state{nodes: s.nodes, layout: s.layout, steps: map[int]Step{}}}
	for slot := s.Next(); ctx.Err() == nil; slot = s.Next() {
		if err := r.changeSpell(ctx, slot.Spell); err != nil {
			return err
		}
		if len(slot.Steps) > 0 {
			beforeFault()
		}
		if ctx.Err() != nil {
			break
		}
		began := time.Now()
		if err := r.slot(ctx, slot); err != nil {
			return err
		}
		if time.Since(began) >= longFault {
			slot.Rest = max(slot.Rest, observeTime)
		}
		task.Sleep(ctx, slot.Rest)
	}
	return r.changeSpell(ctx, nil)
}

type runner struct {
	cluster Cluster
	log     *target.Log
	state   *state

	spell     *Step // as in the schedule; nil between spells
	healSpell func() error
}

// changeSpell ends the current spell and begins next, unless they are the same. Either may be nil.
func (r *runner) changeSpell(ctx context.Context, next *Step) (err error) {
	if next == r.spell {
		return nil
	}
	if r.spell != nil {
		err = r.healSpell()
		r.state.endSpell()
		task.Sleep(ctx, observeTime)
	}
	if r.spell = next; next == nil || err != nil {
		return err
	}
	s, leader := *next, r.cluster.Leader(ctx)
	voters := r.readVoters(ctx)
	r.state.beginSpell(&s, leader)
	r.healSpell, err = r.inject(ctx, s, history.Event{
		Spell: true, Leader: slices.Contains(s.Nodes, leader), Cut: s.Nodes, Detail: fmt.Sprintf("fault %d", s.Number),
		Voters: voters,
	})
	return err
}

func (r *runner) slot(ctx context.Context, slot Slot) error {
	errs := make([]error, len(slot.Steps))
	var wg sync.WaitGroup
	for i, s := range slot.Steps {
		wg.Go(func() {
			if i > 0 {
				task.Sleep(ctx, slot.Lag)
			}
			errs[i] = r.steps(ctx, s)
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// steps injects a fault into all its nodes together. A rolling fault hits its nodes one after the
// other, each as a separate step.
func (r *runner) steps(ctx context.Context, s Step) error {
	if s.Kind != RollingRestart {
		return r.step(ctx, s)
	}
	nodes := s.Nodes
	s.Leader = false
	for _, n := range nodes {
		s.Nodes = []int{n}
		if err := r.step(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) step(ctx context.Context, s Step) error {
	leader := r.cluster.Leader(context.WithoutCancel(ctx))
	voters := r.readVoters(ctx)
	cut := r.state.begin(&s, leader)
	defer r.state.end(s.Number)
	slow, patience := r.state.slowMajority()
	heal, err := r.inject(ctx, s, history.Event{
		Leader: slices.Contains(s.Nodes, leader), Cut: cut, Slow: slow, Patience: patience, Shift: s.Shift,
		Detail: fmt.Sprintf("fault %d, level %d, hold %v", s.Number, s.Level, s.Hold), Voters: voters,
	})
	if err != nil {
		return err
	}
	task.Sleep(ctx, s.Hold)
	return heal()
}

// readVoters tells the state which nodes vote, and returns them. It does nothing if all nodes vote.
func (r *runner) readVoters(ctx context.Context) []int {
	if !r.state.layout.HasZones() {
		return nil
	}
	lists := r.cluster.Voters(context.WithoutCancel(ctx))
	if r.state.setVoters(lists); len(lists) == 0 {
		return nil
	}
	return lists[0]
}

// inject begins a fault and records it as e. heal ends the fault and waits for its nodes. Both go on after
// the end of ctx.
func (r *runner) inject(ctx context.Context, s Step, e history.Event) (heal func() error, err error) {
	ctx = context.WithoutCancel(ctx)
	e.Kind, e.Nodes = s.Kind, s.Nodes
	entry := r.log.Open(e)
	injecting, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	failure := r.cluster.Inject(injecting, s)
	entry.MarkInjected()
	recovering := s.Nodes
	if r.state.layout.HasZones() && !e.Spell {
		// A vote may have moved to a node just before the fault hit that node. Later moves excuse nothing.
		cut := r.state.addVoters(r.cluster.Voters(injecting))
		slow, patience := r.state.slowMajority()
		entry.SetCut(cut, slow, patience)
		// Two voters are a quorum, so the nodes that a fault cuts off may be others than those that it hits.
		recovering = slices.Concat(s.Nodes, r.state.spared(cut))
	}
	heal = func() error {
		defer entry.End()
		entry.MarkHealing()
		healing, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		if err := errors.Join(failure, r.cluster.Heal(healing, s)); err != nil {
			return fmt.Errorf("fault %d (%s of %v): %w", s.Number, s.Kind, s.Nodes, err)
		}
		entry.MarkHealed()
		if err := r.cluster.Await(healing, recovering); err != nil {
			return fmt.Errorf("after fault %d (%s of %v) was healed: %w", s.Number, s.Kind, s.Nodes, err)
		}
		return nil
	}
	if failure != nil {
		return nil, heal()
	}
	return heal, nil
}
