package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/tokengrove/grove/test/grovetest"
)

// measureManyTokens fills one node, times the operations that read every token, and searches.
func measureManyTokens(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 1)
	if err != nil {
		return nil, err
	}
	r, err := l.bench(ctx, targetOf(c), "search", "-clients=256", "-keep", "-tokens="+strconv.Itoa(l.size))
	if err != nil {
		return nil, err
	}
	t := &table{header: []string{"one node with " + count(l.size) + " tokens", "measured"}}
	// The steps are three searches, a dry run, the revocation, and a check of its result.
	steps := r.Search.Steps[:len(r.Search.Steps)-1]
	for _, step := range steps {
		t.add(fmt.Sprintf("%s (%s tokens)", step.Name, count(step.Tokens)), millis(step.MedianMillis))
	}
	t.add("longest lookup of another client meanwhile", millis(r.Latency.Max))
	t.caption = "A search is the median of nine requests; the other rows are single measurements."
	// New tokens take the place of the revoked ones.
	if _, err := l.bench(ctx, targetOf(c), "fill", "-clients=256",
		"-count="+strconv.Itoa(steps[len(steps)-1].Tokens)); err != nil {
		return nil, err
	}
	return t, l.measureWholeState(ctx, c, t)
}

// measureWholeState adds the rows for backups and restarts.
func (l *lab) measureWholeState(ctx context.Context, c *grovetest.Cluster, t *table) error {
	node, file := c.Nodes[0], filepath.Join(l.dir, "backup.snap")
	defer os.Remove(file)
	command := func(args ...string) func() error {
		return func() error {
			_, err := output(l.client(ctx, targetOf(c), args...))
			return err
		}
	}
	snapshot := []string{"operator", "raft", "snapshot"}
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"list all accessors", command("list", "auth/token/accessors")},
		{"save a backup", command(slices.Concat(snapshot, []string{"save", file})...)},
		{"restore it", command(slices.Concat(snapshot, []string{"restore", file})...)},
		{"restart until the node answers", func() error { return restart(ctx, c, node) }},
	} {
		ms, err := timed(step.run)
		if err != nil {
			return err
		}
		t.add(step.name, millis(ms))
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	resident, err := residentBytes(node.PID())
	if err != nil {
		return err
	}
	t.add("backup file, a token", count(info.Size()/int64(l.size))+" B")
	t.add("resident memory of the process after the restart, a token", count(resident/int64(l.size))+" B")
	return nil
}
