package compose

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/fault"
)

// slowSyncs returns the action that delays each sync by d. Healing also ends the syncs that wait.
func slowSyncs(d time.Duration) faultAction {
	inject := func(v *faultTarget, ctx context.Context, s fault.Step) error { return v.delaySyncs(ctx, s, d) }
	return faultAction{inject, (*faultTarget).release}
}

// starve lets the node run for 10 of every 100 ms. A quota of its cgroup would not affect a node under
// a light load.
func (v *faultTarget) starve(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	text, err := n.pid(ctx)
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(text)
	if err != nil || pid <= 0 {
		return fmt.Errorf("starving %s: it does not run", n.name)
	}
	process, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	starving, stop := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		for starving.Err() == nil && process.Signal(syscall.SIGSTOP) == nil {
			task.Sleep(starving, 90*time.Millisecond)
			_ = process.Signal(syscall.SIGCONT) // fails only if the process has ended
			task.Sleep(starving, 10*time.Millisecond)
		}
	})
	v.onRelease(s, func() { stop(); loop.Wait() })
	return nil
}

func (v *faultTarget) loseFifthOfPackets(ctx context.Context, s fault.Step) error {
	return v.net.each(ctx, s.Number, v.nodes[s.Nodes[0]], dropShare(0.2))
}

// blockAudit stops reading the node's audit pipe. The next few dozen records fill it.
func (v *faultTarget) blockAudit(_ context.Context, s fault.Step) error {
	pipe := v.nodes[s.Nodes[0]].audit
	pipe.blocked.Lock()
	v.onRelease(s, pipe.blocked.Unlock)
	return nil
}
