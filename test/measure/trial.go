package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// trial is one fault on a new cluster of three nodes. It runs in a child process with its own namespaces
// for the network, for mounts and for processes, so that no rule and no server outlives it.
type trial struct {
	Product product
	Victim  victim
	Fault   string // a key of faults
	Kill    bool   // the leader is killed during the fault

	Binary    string
	Unit      time.Duration // the flag -d
	Dir, Logs string
}

// victim selects the nodes that get a fault.
type victim string

const (
	theLeader victim = "leader"
	aFollower victim = "follower"
	allNodes  victim = "all"
)

func (v victim) nodes(leader int) []int {
	switch v {
	case theLeader:
		return []int{leader}
	case aFollower:
		return nodesBut(leader)[:1]
	}
	return append(nodesBut(leader), leader)
}

func nodesBut(node int) []int { return []int{(node + 1) % 3, (node + 2) % 3} }

func (t trial) name() string { return fmt.Sprintf("%s/%s/%s", t.Product, t.Victim, t.Fault) }

// trialResult holds the requests of a trial. Their times count from the start of the fault, or from the kill.
type trialResult struct {
	Direct, GoClient history
}

// trialCommand is the first argument of the child process, and the trial in JSON is the second. The child prints
// a newline when its cluster is ready, waits for the end of its input, and finally prints a trialResult.
const trialCommand = "run-trial"

// selectTrials applies the flag -only.
func (l *lab) selectTrials(trials []trial) []trial {
	return slices.DeleteFunc(trials, func(t trial) bool {
		return l.skips(t.name())
	})
}

// groupSize returns how many clusters of a product run side by side. Only those of Grove get two loads.
func (l *lab) groupSize(p product) int {
	if p == groveProduct {
		return l.parallel
	}
	return l.parallel * 3 / 2
}

// firstGroup returns the trials that run next. They have the same product.
func (l *lab) firstGroup(trials []trial) []trial {
	p := trials[0].Product
	group := trials[:min(l.groupSize(p), len(trials))]
	if i := slices.IndexFunc(group, func(t trial) bool { return t.Product != p }); i >= 0 {
		return group[:i]
	}
	return group
}

// runTrials runs trials in groups. The loads of a group begin together, so that the start of one cluster does not
// disturb another. A trial that fails has a nil result, and its error is printed.
func (l *lab) runTrials(ctx context.Context, trials []trial) ([]*trialResult, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("the experiment needs root, to make network namespaces")
	}
	results := make([]*trialResult, len(trials))
	for first := 0; first < len(trials) && ctx.Err() == nil; {
		group := l.firstGroup(trials[first:])
		var starting, running sync.WaitGroup
		starting.Add(len(group))
		for i, t := range group {
			if l.logs != "" {
				t.Logs = filepath.Join(l.logs, fmt.Sprintf("%s-%d", t.name(), first+i))
			}
			running.Go(func() {
				awaitOthers := sync.OnceFunc(func() { starting.Done(); starting.Wait() })
				defer awaitOthers()
				var err error
				if results[first+i], err = l.runTrial(ctx, t, awaitOthers); err != nil {
					fmt.Fprintf(os.Stderr, "%s: %v\n", t.name(), err)
				}
			})
		}
		running.Wait()
		first += len(group)
	}
	if !slices.ContainsFunc(results, func(r *trialResult) bool { return r != nil }) {
		return nil, errors.New("no trial has a result: see the errors above, and check -only")
	}
	return results, ctx.Err()
}

func (l *lab) runTrial(ctx context.Context, t trial, awaitOthers func()) (r *trialResult, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if t.Dir, err = os.MkdirTemp(l.dir, "trial"); err != nil {
		return nil, err
	}
	defer os.RemoveAll(t.Dir)
	t.Unit, t.Binary = l.duration, l.binaryOf(t.Product)
	spec, _ := json.Marshal(t) // has only strings and numbers
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--pid", "--mount-proc", "--kill-child",
		self, trialCommand, string(spec))
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	out.Read(make([]byte, 1)) // Wait reports a child that has ended instead
	awaitOthers()
	in.Close()
	err = json.NewDecoder(out).Decode(&r)
	if err := cmd.Wait(); err != nil {
		return nil, err
	}
	return r, err
}

// serveTrial is the child process. The kernel ends all its servers when it exits.
func serveTrial(ctx context.Context, spec string) error {
	if os.Getpid() != 1 {
		return errors.New("a trial changes mounts and the firewall, and runs only in its own namespaces")
	}
	var t trial
	if err := json.Unmarshal([]byte(spec), &t); err != nil {
		return err
	}
	c, err := startTrialCluster(ctx, t)
	if err != nil {
		return err
	}
	fmt.Println()
	io.Copy(io.Discard, os.Stdin)
	play := playSickNode
	if t.Kill {
		play = playSlowFailover
	}
	r, err := play(ctx, t, c)
	if err := errors.Join(err, t.saveLogs(r)); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}

// saveLogs keeps the requests and the logs of Grove's nodes, if the flag -logs asks for that.
func (t trial) saveLogs(r trialResult) error {
	if t.Logs == "" {
		return nil
	}
	requests, _ := json.Marshal(r) // has only strings and numbers
	err := errors.Join(os.MkdirAll(t.Logs, 0o755), os.WriteFile(filepath.Join(t.Logs, "requests.json"), requests, 0o644))
	logs, _ := filepath.Glob(filepath.Join(t.Dir, "cluster*", "*", "log"))
	for _, log := range logs {
		text, readErr := os.ReadFile(log)
		kept := filepath.Join(t.Logs, filepath.Base(filepath.Dir(log))+".log")
		err = errors.Join(err, readErr, os.WriteFile(kept, text, 0o644))
	}
	return err
}
