package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const (
	soakSamples        = 720 // a multiple of four
	samplesPerRotation = 12  // of the audit file
)

// The log and the archive grow and shrink in cycles, which take minutes to days by default. Two quarters
// are comparable only if each spans several cycles.
var (
	soakStorage = []string{"snapshot_threshold = 1024", "trailing_logs = 4096"}
	soakArchive = []string{"base_interval=3m", "retention=6m"}
)

// soakCluster has three nodes with an audit device, an archive, and the mounts of a soakClient.
type soakCluster struct {
	*grovetest.Cluster
	auditFile string
	hookURL   string // receives the ends of leases
}

// measureSoak runs a steady load for a long time, and compares the last quarter with the second.
func measureSoak(ctx context.Context, l *lab) (*table, error) {
	if l.logs != "" {
		if err := os.MkdirAll(l.logs, 0o755); err != nil {
			return nil, err
		}
	}
	c, err := l.startSoakCluster(ctx)
	if err != nil {
		return nil, err
	}
	var outcomes soakOutcomes
	defer c.startLoad(ctx, soakPace, &outcomes)()
	history, err := l.watchSoak(ctx, c, &outcomes)
	if err != nil {
		return nil, err
	}
	t := history.table()
	t.caption += fmt.Sprintf(" These settings differ from the defaults: `%s`, and for the archive `%s`.",
		strings.Join(soakStorage, "`, `"), strings.Join(soakArchive, "`, `"))
	l.keepLog("soak.svg", t.plot)
	return t, nil
}

func (l *lab) startSoakCluster(ctx context.Context) (*soakCluster, error) {
	dir, err := os.MkdirTemp(l.dir, "soak")
	if err != nil {
		return nil, err
	}
	cluster, err := l.startClusterWith(ctx, l.grove, 3,
		grovetest.Options{Storage: soakStorage, Server: []string{fmt.Sprintf("audit_directory = %q", dir)}})
	if err != nil {
		return nil, err
	}
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	l.stops = append(l.stops, receiver.Close, func() { os.RemoveAll(dir) })
	c := &soakCluster{cluster, filepath.Join(dir, "audit.log"), receiver.URL + "/ended"}
	archive := filepath.Join(dir, "archive")
	if err := os.Mkdir(archive, 0o700); err != nil {
		return nil, err
	}
	for _, args := range append(soakSetup(c.hookURL),
		[]string{"audit", "enable", "file", "file_path=" + c.auditFile},
		append([]string{"write", archiveRoutes + "config", "storage_type=local", "path_prefix=" + archive, "force=true"},
			soakArchive...),
	) {
		if _, err := output(l.client(ctx, targetOf(cluster), args...)); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// watchSoak takes the samples of the whole run. Only the end of a node aborts it: other failures are counted.
func (l *lab) watchSoak(ctx context.Context, c *soakCluster, outcomes *soakOutcomes) (soakHistory, error) {
	var history soakHistory
	start := time.Now().Add(soakPace / 2) // between two bursts of requests
	for i := 1; i <= soakSamples; i++ {
		if err := sleep(ctx, time.Until(start.Add(l.soak/soakSamples*time.Duration(i)))); err != nil {
			return nil, err
		}
		sample := soakSample{elapsed: time.Since(start), nodes: make([]nodeSize, len(c.Nodes))}
		for j, n := range c.Nodes {
			size, err := sizeOfNode(ctx, n, c.Root)
			if err != nil {
				if len(history) == 0 || !n.Running() {
					l.keepNodeLogs(c)
					return nil, fmt.Errorf("sampling %s: %w", n.Name, err)
				}
				outcomes.fail(fmt.Errorf("sampling %s: %w", n.Name, err))
				size = history[len(history)-1].nodes[j]
			}
			sample.nodes[j] = size
		}
		sample.latencies, sample.errors = outcomes.drain()
		history = append(history, sample)
		if i%samplesPerRotation == 0 {
			if err := c.rotateAuditFile(); err != nil {
				outcomes.fail(err)
			}
			l.keepLog("soak.csv", history.csv())
		}
		if quarter := soakSamples / 4; i%quarter == 0 && l.logs != "" {
			l.keepHeapProfiles(ctx, c, i/quarter)
			l.keepNodeLogs(c)
		}
	}
	return history, nil
}

func (c *soakCluster) rotateAuditFile() error {
	err := os.Rename(c.auditFile, c.auditFile+".1")
	for _, n := range c.Nodes {
		n.Signal(syscall.SIGHUP)
	}
	return err
}

func (l *lab) keepHeapProfiles(ctx context.Context, c *soakCluster, quarter int) {
	for _, n := range c.Nodes {
		profile, err := readRaw(ctx, n, c.Root, "sys/pprof/heap")
		warn(err)
		l.keepLog(fmt.Sprintf("soak-%s-%d.pprof", n.Name, quarter), profile)
	}
}

func (l *lab) keepNodeLogs(c *soakCluster) {
	for _, n := range c.Nodes {
		text, err := os.ReadFile(n.Log())
		warn(err)
		l.keepLog("soak-"+n.Name+".log", string(text))
	}
}

// keepLog writes a file into the folder of -logs, if there is one. A failure does not end a long run.
func (l *lab) keepLog(name, content string) {
	if l.logs != "" {
		warn(os.WriteFile(filepath.Join(l.logs, name), []byte(content), 0o644))
	}
}

func warn(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "bench:", err)
	}
}
