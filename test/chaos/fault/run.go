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

// Cluster injects faults into a cluster. Up to two goroutines call its methods at the same time.
type Cluster interface {
	// Leader returns the index of the leader, or -1.
	Leader(ctx context.Context) int
	// Inject begins the fault of a step and returns without waiting for its hold time. A fault
	// without duration, such as a leadership transfer, is complete when Inject returns.
	Inject(ctx context.Context, s Step) error
	// Heal ends the fault. It is also called after an Inject that failed halfway.
	Heal(ctx context.Context, s Step) error
	// Await returns when the nodes answer authenticated requests.
	Await(ctx context.Context, nodes []int) error
}

// Run executes a schedule until ctx ends, and then completes the current slot. It calls beforeFault
// before each slot. An error means that the test itself failed, or that nodes did not recover.
func Run(ctx context.Context, s *Schedule, c Cluster, log *target.Log, beforeFault func()) error {
	r := &runner{cluster: c, log: log, state: &state{nodes: s.nodes, steps: map[int]Step{}}}
	for beforeFault(); ctx.Err() == nil; beforeFault() {
		slot := s.Next()
		if err := r.slot(ctx, slot); err != nil {
			return err
		}
		task.Sleep(ctx, slot.Rest)
	}
	return nil
}

type runner struct {
	cluster Cluster
	log     *target.Log
	state   *state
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
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.Hold+stepTimeout)
	defer cancel()
	leader := r.cluster.Leader(bounded)
	cut := r.state.begin(&s, leader)
	end := r.log.Begin(history.Event{
		Kind: s.Kind, Nodes: s.Nodes, Leader: slices.Contains(s.Nodes, leader), Cut: cut,
		Detail: fmt.Sprintf("fault %d, level %d, hold %v", s.Number, s.Level, s.Hold),
	})
	defer end()
	defer r.state.end(s.Number)
	err := r.cluster.Inject(bounded, s)
	if err == nil {
		task.Sleep(ctx, s.Hold)
	}
	if err = errors.Join(err, r.cluster.Heal(bounded, s)); err != nil {
		return fmt.Errorf("fault %d (%s of %v): %w", s.Number, s.Kind, s.Nodes, err)
	}
	if err := r.cluster.Await(bounded, s.Nodes); err != nil {
		return fmt.Errorf("after fault %d (%s of %v) was healed: %w", s.Number, s.Kind, s.Nodes, err)
	}
	return nil
}
