package compose

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
)

// blamesDisks reports whether an error is a refusal because of stalled or full disks.
func blamesDisks(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "write its log") || strings.Contains(err.Error(), "write their logs"))
}

func (v *faultTarget) write(ctx context.Context, n *node, size int) error {
	return n.send(ctx, http.MethodPut, "cubbyhole/filler", v.token, map[string]string{"v": strings.Repeat("x", size)}, nil)
}

// stallAll lets the syncs of all nodes hang, and sends a write to each. It returns after stallCheck, and fails if a
// node has given up on its write by then because of the disks.
func (v *faultTarget) stallAll(ctx context.Context, s fault.Step) error {
	const stallCheck = 13 * time.Second // beyond the deadline of a write to the log, and the time to notice that
	err := v.all(s, func(n *node) error {
		return v.delaySyncs(ctx, fault.Step{Number: s.Number, Nodes: []int{n.index}}, 30*time.Minute)
	})
	if err != nil {
		return err
	}
	ctx, cancel := withTimeout(ctx, stallCheck)
	defer cancel()
	return v.all(s, func(n *node) error {
		if err := v.write(ctx, n, 1); blamesDisks(err) {
			return fmt.Errorf("a write did not wait for the disks: %w", err)
		}
		return nil
	})
}

// fillAll fills the disks of all nodes, and writes until the cluster refuses. In half of the steps it then
// restarts a node. It fails unless every node checks tokens afterwards.
func (v *faultTarget) fillAll(ctx context.Context, s fault.Step) error {
	first := v.nodes[s.Nodes[0]]
	if err := errors.Join(v.Await(ctx, s.Nodes), v.all(s, (*node).fill)); err != nil {
		return err
	}
	err := await(ctx, "a refusal because of the full disks", func() error {
		err := v.all(s, (*node).fill) // a snapshot can have made room
		for i := 0; i < 10 && err == nil; i++ {
			err = v.write(ctx, first, 200<<10)
		}
		if blamesDisks(err) {
			return nil
		}
		return errors.Join(errors.New("no refusal"), err)
	})
	if err == nil && s.Level >= 50 {
		err = errors.Join(first.kill(ctx), v.boot(ctx, first))
	}
	if err != nil {
		return err
	}
	return v.Await(ctx, s.Nodes)
}

// freeAll makes room, and waits until every node takes writes.
func (v *faultTarget) freeAll(ctx context.Context, s fault.Step) error {
	if err := v.all(s, (*node).free); err != nil {
		return err
	}
	return v.all(s, func(n *node) error {
		return await(ctx, n.name+" takes writes", func() error { return v.write(ctx, n, 1) })
	})
}
