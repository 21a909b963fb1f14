package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/internal/detach"
)

// stopTimeout exceeds the time-outs of all steps of an orderly stop together.
const stopTimeout = 2 * time.Minute

var errStopHangs = fmt.Errorf("the node has not stopped within %s, and exits now: "+
	"check its data directory and the files that its configuration names", stopTimeout)

// runWithStopDeadline returns the result of run, but waits for at most stopTimeout after the end of ctx. A start
// or a stop can hang in any file. The exit that follows is equivalent to a crash, and loses no write.
func runWithStopDeadline(ctx context.Context, run func() error) error {
	done := make(chan error, 1)
	go func() { done <- run() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(stopTimeout):
		return errStopHangs
	}
}

// waitAndStop waits until ctx ends or a node fails, then stops all nodes. It calls onHangup for
// each SIGHUP.
func waitAndStop(
	ctx context.Context, env *process.Env, hangup <-chan os.Signal, onHangup func(), ins ...*instance,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var reloads detach.Detacher
	failed := make(chan error, len(ins))
	for _, in := range ins {
		go func() {
			select {
			case err := <-in.failed:
				failed <- fmt.Errorf("node %s failed and is stopping: %w", in.node.ID(), err)
			case <-ctx.Done():
			}
		}()
	}
	for {
		select {
		case <-ctx.Done():
			return errors.Join(process.NotifySystemd(env, "STOPPING=1"), stopAll(ins))
		case err := <-failed:
			return errors.Join(err, stopAll(ins))
		case <-hangup:
			// A file that hangs must not keep the node from stopping.
			reloads.At("reload").Do(ctx, detach.CallTimeout, func(context.Context) error {
				onHangup()
				return nil
			})
		}
	}
}

// stopAll stops the nodes concurrently, so that a node waiting for a quorum does not delay the
// others.
func stopAll(ins []*instance) error {
	errs := make(chan error, len(ins))
	for _, in := range ins {
		go func() { errs <- in.stop() }()
	}
	var all error
	for range ins {
		all = errors.Join(all, <-errs)
	}
	return all
}

// stop transfers leadership, drains the API, leaves the cluster if configured, closes the node and
// waits for its goroutines. Each step has a timeout.
func (in *instance) stop() error {
	flushed := in.flushUses() // if all nodes stop at once, the quorum does not outlast the drain
	if in.transferLeadership {
		in.node.Yield(context.Background())
	}
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	close(in.done)
	in.events.Close() // streams would delay the drain
	in.declarations.installer.Close()
	err := in.stopServers(ctx)
	if in.gate != nil {
		err = errors.Join(err, in.gate.drain(ctx))
	}
	in.pluginHost.Close() // before the node, because the plugins store what their last calls have changed
	if flushed {
		in.flushUses()
	}
	if in.leave && (in.gate == nil || !in.gate.isSealed()) {
		if e := in.node.Leave(context.Background()); e != nil {
			in.log.Error("cannot leave the cluster: this node remains a member", "error", e)
		}
	}
	err = errors.Join(err, in.node.Close())
	in.plugins.Close()
	in.running.Wait()
	in.auditBroker.Close()
	in.tracer.Close()
	return err
}

// flushTimeout bounds how long flushUses delays a shutdown without a quorum.
const flushTimeout = time.Second

// flushUses replicates the last uses of tokens that only this node knows.
func (in *instance) flushUses() (ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	if err := in.node.FlushUses(ctx); err != nil {
		in.log.Info("the most recent uses of tokens are not recorded", "error", err)
		return false
	}
	return true
}
