package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/bench"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// lab holds the settings of a run and the servers of the current experiment.
type lab struct {
	rounds   int
	duration time.Duration
	size     int
	only     []string // loads as WORKLOAD-CLIENTS, or parts of the names of trials; empty: all
	undoWait time.Duration
	undoRate int
	soak     time.Duration
	parallel int // trials at a time

	grove, peer, previous, etcd string // binaries
	profiles                    string // the folder for CPU profiles; "": none
	logs                        string // the folder for the logs and raw results; "": none

	requestRates  map[load][]throughput // of measureRequests, in the order of its columns
	busyFailovers failovers             // of measureFailover
	costs         []costs               // of operationCosts

	repeatedRounds int // of the current experiment; see lengthened

	dir   string
	stops []func()
}

// target is a server or cluster that takes load.
type target struct {
	addresses  []string
	token      string
	root       string // takes the profiles; "": token does
	baseline   bool
	flags      []string // of grove bench, for this target only
	unprofiled bool
	auditFile  string // emptied after each round, or it would fill the disk

	tlsAddresses []string // of the same servers; they listen there only with Options.CertificateFile
}

func targetOf(c *grovetest.Cluster) target {
	t := target{token: c.Root, root: c.Root}
	for _, n := range c.Nodes {
		t.addresses = append(t.addresses, n.URL)
		t.tlsAddresses = append(t.tlsAddresses, n.TLSURL())
	}
	return t
}

// nodes returns the servers of t, for single requests.
func (t target) nodes() (nodes []*grovetest.Node) {
	for _, address := range t.addresses {
		nodes = append(nodes, &grovetest.Node{URL: address})
	}
	return nodes
}

// skips reports whether -only excludes the trial with that name.
func (l *lab) skips(name string) bool {
	return len(l.only) > 0 && !slices.ContainsFunc(l.only, func(part string) bool { return strings.Contains(name, part) })
}

// stopServers ends all servers and deletes their files.
func (l *lab) stopServers() {
	for _, stop := range l.stops {
		stop()
	}
	l.stops = nil
}

// startCluster starts a cluster of processes with default settings.
func (l *lab) startCluster(ctx context.Context, binary string, nodes int) (*grovetest.Cluster, error) {
	return l.startClusterWith(ctx, binary, nodes, grovetest.Options{})
}

func (l *lab) startClusterWith(
	ctx context.Context, binary string, nodes int, o grovetest.Options,
) (*grovetest.Cluster, error) {
	dir, err := os.MkdirTemp(l.dir, "cluster")
	if err != nil {
		return nil, err
	}
	c, err := grovetest.New(binary, dir, nodes, o)
	if err != nil {
		return nil, err
	}
	l.stops = append(l.stops, c.Kill, func() { os.RemoveAll(dir) })
	return c, c.Start(ctx)
}

// restart kills a node if it runs, starts it, and waits until the whole cluster serves.
func restart(ctx context.Context, c *grovetest.Cluster, n *grovetest.Node) error {
	n.Kill()
	if err := n.Start(); err != nil {
		return err
	}
	return c.AwaitVoters(ctx, len(c.Nodes))
}

// startProcess starts a server that is not a node of Grove, and returns its process ID.
func (l *lab) startProcess(binary string, args ...string) (int, error) {
	return l.startCommand(exec.Command(binary, args...))
}

func (l *lab) startCommand(cmd *exec.Cmd) (int, error) {
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	l.stops = append(l.stops, func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	return cmd.Process.Pid, nil
}

// startBaseline starts the server that does nothing.
func (l *lab) startBaseline(ctx context.Context) (target, error) {
	port, err := freeport.Get(1)
	if err != nil {
		return target{}, err
	}
	address := "127.0.0.1:" + strconv.Itoa(port)
	if _, err := l.startProcess(l.grove, "bench", "-null="+address); err != nil {
		return target{}, err
	}
	n := grovetest.Node{URL: "http://" + address}
	return target{addresses: []string{n.URL}, token: "none", baseline: true, unprofiled: true}, awaitAnswer(ctx, &n)
}

func awaitAnswer(ctx context.Context, n *grovetest.Node) error {
	return grovetest.Await(ctx, n.URL+" answers", func() bool {
		r, _ := n.Call(ctx, "GET", "sys/seal-status", "", nil)
		return r.Status != 0
	})
}

// result is the output of grove bench -format=json.
type result struct {
	bench.Figures
	Latency  bench.Latency         `json:"latency_ms"`
	Tree     bench.TreeFigures     `json:"tree"`
	Search   bench.SearchFigures   `json:"search"`
	Failover bench.FailoverFigures `json:"failover"`
}

// client returns a command of Grove's command line that talks to t. Only grove bench takes several
// addresses; the other commands get the first.
func (l *lab) client(ctx context.Context, t target, args ...string) *exec.Cmd {
	if args[0] != "bench" {
		t.addresses = t.addresses[:1]
	}
	cmd := exec.CommandContext(ctx, l.grove, args...)
	cmd.Env = append(os.Environ(), "GROVE_ADDR="+strings.Join(t.addresses, ","), "GROVE_TOKEN="+t.token)
	return cmd
}

// output runs a command. Its error includes what the command has reported.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd, err, stderr.String())
	}
	return out, nil
}

// bench runs one workload of grove bench. Only the failover workload may have failed requests.
func (l *lab) bench(ctx context.Context, t target, workload string, flags ...string) (r result, err error) {
	out, err := output(l.client(ctx, t, append([]string{"bench", workload, "-format=json"}, flags...)...))
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(out, &r); err != nil {
		return r, fmt.Errorf("the result of %s: %w", workload, err)
	}
	if r.Errors > 0 && workload != "failover" {
		return r, fmt.Errorf("%s: %d requests failed, the first with: %s", workload, r.Errors, r.FirstError)
	}
	return r, nil
}

// load is a workload of grove bench that runs at full speed.
type load struct {
	workload string
	clients  int
}

// baselineWorkloads replaces the workloads whose routes the baseline server lacks.
var baselineWorkloads = map[string]string{"gateway": "lookup", "login": "create"}

// throughput holds the results of one load on one target.
type throughput struct{ rate, p99 samples }

// alternate runs a load on each target in turn, once in every round, so that a slow phase of the
// machine affects all of them.
func (l *lab) alternate(ctx context.Context, ld load, targets []target, flags ...string) ([]throughput, error) {
	results := make([]throughput, len(targets))
	for round := range l.rounds {
		for turn := range targets {
			i := (round + turn) % len(targets) // no target is always the first
			workload := ld.workload
			if similar := baselineWorkloads[workload]; similar != "" && targets[i].baseline {
				workload = similar
			}
			var r result
			err := l.profiled(ctx, targets[i],
				fmt.Sprintf("%s-%d-target%d", workload, ld.clients, i), func() (err error) {
					r, err = l.benchRound(ctx, targets[i], load{workload, ld.clients}, slices.Concat(flags, targets[i].flags)...)
					return err
				})
			if file := targets[i].auditFile; err == nil && file != "" {
				err = os.Truncate(file, 0)
			}
			if err != nil {
				return nil, err
			}
			results[i].rate.add(r.Rate)
			results[i].p99.add(r.Latency.P99)
		}
	}
	return results, nil
}

// roundsCaption describes the rounds of alternate.
func (l *lab) roundsCaption() string {
	return fmt.Sprintf("Rates are medians of %d alternating rounds of %v.", l.rounds, l.duration)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// timed returns the milliseconds that f takes.
func timed(f func() error) (float64, error) {
	start := time.Now()
	err := f()
	return time.Since(start).Seconds() * 1000, err
}
