package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/internal/packetdelay"
)

// An injector starts a fault at a node, which lasts until the end of the trial. The function check then
// returns an error unless the fault has had its effect.
type injector func(ctx context.Context, c *trialCluster, node int) (check func() error, err error)

const (
	noFault    = "none"
	auditFault = "audit"
)

var faults = map[string]struct {
	title  string
	inject injector
}{
	noFault:        {"none", injectNothing},
	"sync-250ms":   {"syncs of 250 ms", delaySyncs(250 * time.Millisecond)},
	"sync-500ms":   {"syncs of 500 ms", delaySyncs(500 * time.Millisecond)},
	"sync-2s":      {"syncs of 2 s", delaySyncs(2 * time.Second)},
	"sync-8s":      {"syncs of 8 s", delaySyncs(8 * time.Second)},
	"sync-endless": {"endless syncs", delaySyncs(24 * time.Hour)},
	"cpu":          {"a tenth of the processor", starveProcess},
	"loss":         {"20 % packet loss", dropPackets},
	"cut":          {"one cut link", cutLink},
	auditFault:     {"a blocked audit file", blockAuditFile},
	"round-trip":   {"round trips of 600 ms", delayPackets},
}

func injectNothing(context.Context, *trialCluster, int) (func() error, error) {
	return func() error { return nil }, nil
}

func delaySyncs(by time.Duration) injector {
	return func(ctx context.Context, c *trialCluster, node int) (func() error, error) {
		pid := strconv.Itoa(c.pids[node])
		trace := "/run/syncs" + pid
		cmd := exec.Command("strace", "-f", "-qq", "-o", trace, "-p", pid, "-e", "trace=fsync,fdatasync",
			"-e", "signal=none", "-e", fmt.Sprintf("inject=fsync,fdatasync:delay_enter=%dms", by.Milliseconds()))
		if err := cmd.Start(); err != nil {
			return nil, err
		}
		attached := func() bool { return fileHas("/proc/"+pid+"/status", fmt.Sprintf("TracerPid:\t%d\n", cmd.Process.Pid)) }
		return func() error {
			if !fileHas(trace, "sync(") || fileHas("/proc/"+pid+"/status", "TracerPid:\t0\n") {
				return errors.New("strace has delayed no sync, or has ended")
			}
			return nil
		}, grovetest.Await(ctx, "strace is attached", attached)
	}
}

func fileHas(path, text string) bool {
	content, _ := os.ReadFile(path) // a missing file has no text
	return bytes.Contains(content, []byte(text))
}

// starveProcess lets a node run for 10 ms in every 100, as a used-up quota of a container does. A real quota
// would have no effect, because the paced load needs less than a tenth of a processor.
func starveProcess(ctx context.Context, c *trialCluster, node int) (func() error, error) {
	const running = 10 * time.Millisecond
	pid, begin := c.pids[node], time.Now()
	var stopped atomic.Int64 // a time.Duration
	go func() {
		for syscall.Kill(pid, syscall.SIGSTOP) == nil && ctx.Err() == nil {
			since := time.Now()
			if sleep(ctx, 9*running); fileHas(fmt.Sprintf("/proc/%d/status", pid), "(stopped)") {
				stopped.Add(int64(time.Since(since)))
			}
			syscall.Kill(pid, syscall.SIGCONT)
			sleep(ctx, running)
		}
	}()
	return func() error {
		if share := float64(stopped.Load()) / float64(time.Since(begin)); share < 0.85 {
			return fmt.Errorf("the node was stopped for only %.0f %% of the time", 100*share)
		}
		return nil
	}, nil
}

// dropPackets drops a fifth of the packets from and to a node, including those of clients. No rule is at the
// sender, whose TCP would learn of the loss at once.
func dropPackets(_ context.Context, c *trialCluster, node int) (func() error, error) {
	const drop = "-m statistic --mode random --probability 0.2 -j DROP"
	return ruleCheck(router), errors.Join(
		addRule(c.hosts[node], "INPUT -i eth0 %s", drop),
		addRule(router, "INPUT -i link%d %s", node, drop),
		addRule(router, "FORWARD -i link%d %s", node, drop))
}

// cutLink drops all packets between a follower and the leader, or between the leader and one follower.
func cutLink(ctx context.Context, c *trialCluster, node int) (func() error, error) {
	other, err := c.awaitLeader(ctx)
	if other == node {
		other = nodesBut(node)[0]
	}
	const rule = "FORWARD -i link%d -o link%d -j DROP"
	return ruleCheck(router), errors.Join(err, addRule(router, rule, node, other), addRule(router, rule, other, node))
}

// delayPackets delays the packets that a node receives from other nodes by 300 ms.
func delayPackets(_ context.Context, c *trialCluster, node int) (func() error, error) {
	if _, err := packetdelay.Start(strconv.Itoa(c.pids[node]), 300*time.Millisecond, 0); err != nil {
		return nil, err
	}
	h := c.hosts[node]
	return ruleCheck(h), addRule(h, "INPUT -i eth0 ! -s 10.0.%d.1 -j NFQUEUE", node)
}

// blockAuditFile stops reading the node's named pipe, and fills it.
func blockAuditFile(ctx context.Context, c *trialCluster, node int) (func() error, error) {
	pipe := c.auditPipes[node]
	err := pipe.SetReadDeadline(time.Now())
	go pipe.Write(make([]byte, 4<<20)) // ends with the process
	return func() error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if c.send(ctx, node, readRequest) == nil {
			return errors.New("the node serves although its audit file is blocked")
		}
		return nil
	}, err
}
