package debugapi

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
	"github.com/tokengrove/grove/internal/slowlog"
)

// The targets have the names that they have in Vault.
const (
	targetConfig   = "config"
	targetHost     = "host"
	targetLog      = "log"
	targetMetrics  = "metrics"
	targetProfiles = "pprof"
	targetRequests = "requests"
	targetStatus   = "server-status"
)

var targets = []string{targetConfig, targetHost, targetLog, targetMetrics, targetProfiles, targetRequests, targetStatus}

// The answer of a member must fit into one frame of its link. The samples, the log and the profiles each stop
// growing at maxPartBytes.
const maxPartBytes = 8 << 20

// maxSlowRequests is the number of the latest slow requests in a capture.
const maxSlowRequests = 1000

// order tells a node what to capture. Its JSON names are part of the wire format.
type order struct {
	Duration  time.Duration `json:"duration"`
	Interval  time.Duration `json:"interval"`
	Targets   []string      `json:"targets"`
	LogLevel  string        `json:"log_level"`
	LogFormat string        `json:"log_format"`
}

func (o order) wants(target string) bool { return slices.Contains(o.Targets, target) }

func (o order) validate() error {
	switch {
	case o.Duration < time.Second || o.Duration > diagnosis.MaxCapture:
		return fmt.Errorf("the duration must be between 1s and %s, not %s", diagnosis.MaxCapture, o.Duration)
	case o.Interval < time.Second:
		return fmt.Errorf("the interval must be at least 1s, not %s", o.Interval)
	}
	for _, target := range o.Targets {
		if !slices.Contains(targets, target) {
			return fmt.Errorf("there is no target %.64q: the targets are %s", target, strings.Join(targets, ", "))
		}
	}
	return nil
}

// capture is the part of one node in a bundle. Its JSON names are part of the wire format.
type capture struct {
	Files  map[string][]byte `json:"files"`
	Errors []string          `json:"errors"`
}

// failf notes what the capture lacks, once.
func (c *capture) failf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.Errors, text) {
		c.Errors = append(c.Errors, text)
	}
}

func (c *capture) size() (n int) {
	for content := range maps.Values(c.Files) {
		n += len(content)
	}
	return n
}

func (c *capture) merge(part capture) {
	maps.Copy(c.Files, part.Files)
	c.Errors = append(c.Errors, part.Errors...)
}

// capture observes this node for the duration of the order.
func (a *API) capture(ctx context.Context, o order) capture {
	all := capture{Files: map[string][]byte{}}
	for end := time.Now().Add(o.Duration); !a.busyUntil.CompareAndSwap(nil, &end); {
		if other := a.busyUntil.Load(); other != nil {
			all.failf("it is busy with another bundle: try again in %s", max(0, time.Until(*other)).Truncate(time.Second)+time.Second)
			return all
		}
	}
	defer a.busyUntil.Store(nil)
	ctx, release := a.untilClosing(ctx)
	defer release()
	observed, cancel := context.WithTimeout(ctx, o.Duration)
	defer cancel()

	recorders := []func(context.Context, order, *capture){a.recordLog, a.recordSamples, recordProfiles}
	parts := make(chan capture, len(recorders))
	for _, record := range recorders {
		go func() {
			part := capture{Files: map[string][]byte{}}
			record(observed, o, &part)
			parts <- part
		}()
	}
	if o.wants(targetConfig) && a.Configuration != nil {
		all.Files["config.json"] = indented(a.Configuration)
	}
	if o.wants(targetHost) {
		all.Files["host.json"] = indented(describeHost())
	}
	// A recorder can wait for a lock of a node that hangs. The other parts are most wanted then.
	late := time.After(o.Duration + memberGrace/2)
	for range recorders {
		select {
		case part := <-parts:
			all.merge(part)
		case <-late:
			all.failf("a part of the capture has not finished in time: goroutines.txt shows what it waits for")
			return all
		}
	}
	if o.wants(targetRequests) {
		all.Files["slow-requests.json"] = indented(a.SlowRequests.Select(slowlog.Query{Limit: maxSlowRequests}))
	}
	if ctx.Err() != nil {
		all.failf("the capture has ended early, because a node stops or the client has left")
	}
	return all
}

func describeHost() map[string]any {
	hostname, _ := os.Hostname() // an unknown name stays empty
	return map[string]any{
		"hostname": hostname, "os": runtime.GOOS, "architecture": runtime.GOARCH, "go_version": runtime.Version(),
		"processors": runtime.NumCPU(), "usable_processors": runtime.GOMAXPROCS(0),
		"memory_limit_bytes": debug.SetMemoryLimit(-1),
	}
}

func (a *API) recordLog(ctx context.Context, o order, c *capture) {
	if !o.wants(targetLog) {
		return
	}
	lines, stop, err := a.Log.Follow(o.LogLevel, o.LogFormat)
	if err != nil {
		c.failf("%v", err)
		return
	}
	defer stop()
	c.Files["earlier.log"], c.Files["capture.log"] = a.Log.Recent(), nil
	for len(c.Files["capture.log"]) < maxPartBytes {
		select {
		case line := <-lines:
			c.Files["capture.log"] = append(c.Files["capture.log"], line...)
		case <-ctx.Done():
			return
		}
	}
	c.failf("capture.log ends after %s: choose a higher log level", fsm.FormatBytes(maxPartBytes))
}

// recordSamples takes a sample at the start, after each interval and at the end.
func (a *API) recordSamples(ctx context.Context, o order, c *capture) {
	begin, tick := time.Now(), time.NewTicker(o.Interval)
	defer tick.Stop()
	for ended := false; c.size() < maxPartBytes; {
		a.sample(o, fmt.Sprintf("%03.0fs", time.Since(begin).Seconds()), c)
		if ended {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			ended = true
		}
	}
	c.failf("the samples end after %s: choose a longer interval", fsm.FormatBytes(maxPartBytes))
}

func (a *API) sample(o order, moment string, c *capture) {
	if o.wants(targetRequests) {
		c.Files["requests-"+moment+".json"] = indented(a.Running())
	}
	if o.wants(targetStatus) {
		c.Files["status-"+moment+".json"] = indented(describeStatus(a.Cluster.Status()))
	}
	if o.wants(targetMetrics) {
		text, err := a.Metrics.Text()
		if c.Files["metrics-"+moment+".txt"] = text; err != nil {
			c.failf("the metrics cannot be read: %v", err)
		}
	}
}

func describeStatus(st fsm.ClusterStatus) map[string]any {
	now, members := time.Now(), []map[string]any{}
	for _, s := range st.Servers {
		members = append(members, map[string]any{
			"node_id": s.ID, "address": s.Address, "voter": s.Voter, "round_trip": s.RoundTrip.String(),
			"clock_skew": s.Skew.String(),
		})
	}
	problem := st.Health(now)
	return map[string]any{
		"time": now.UTC(), "node_id": st.NodeID, "release": st.Release, "leader": st.Leader.ID, "term": st.Term,
		"committed_index": st.Committed, "applied_index": st.Applied, "members": members,
		"unhealthy_cause": problem.Cause, "unhealthy_reason": problem.Reason,
	}
}

// recordProfiles adds profiles, which hold stacks and counts but no values. That is why goroutines.txt groups
// equal stacks: the dump of single goroutines has the arguments of their calls.
func recordProfiles(ctx context.Context, o order, c *capture) {
	if !o.wants(targetProfiles) {
		return
	}
	add := func(file string, content []byte, err error) {
		if err == nil && c.size()+len(content) > maxPartBytes {
			err = fmt.Errorf("the profiles exceed %s", fsm.FormatBytes(maxPartBytes))
		}
		if err != nil {
			c.failf("%s is missing: %v", file, err)
			return
		}
		c.Files[file] = content
	}
	var cpu bytes.Buffer
	err := pprof.StartCPUProfile(&cpu)
	if <-ctx.Done(); err == nil {
		pprof.StopCPUProfile()
	}
	add("cpu.prof", cpu.Bytes(), err)
	for _, p := range []struct {
		name, file string
		debug      int
	}{{"goroutine", "goroutines.txt", 1}, {"heap", "heap.prof", 0}, {"mutex", "mutex.prof", 0}, {"block", "block.prof", 0}} {
		var content bytes.Buffer
		err := pprof.Lookup(p.name).WriteTo(&content, p.debug)
		add(p.file, content.Bytes(), err)
	}
}
