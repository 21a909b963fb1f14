package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// soakSample has the sizes of the nodes at one moment, and the requests since the previous sample.
type soakSample struct {
	elapsed   time.Duration
	nodes     []nodeSize
	latencies samples // in milliseconds
	errors    int
}

// nodeSize is what a node occupies. Memory and data are in bytes, and cpuSeconds counts from its start.
type nodeSize struct{ heap, resident, goroutines, files, data, cpuSeconds float64 }

func sizeOfNode(ctx context.Context, n *grovetest.Node, token string) (s nodeSize, err error) {
	text, err := readRaw(ctx, n, token, "sys/metrics?format=prometheus")
	if err != nil {
		return s, err
	}
	var goal, percent float64
	for name, value := range map[string]*float64{
		"go_memstats_next_gc_bytes": &goal, "go_gc_gogc_percent": &percent, "go_goroutines": &s.goroutines,
		"process_open_fds": &s.files, "process_resident_memory_bytes": &s.resident,
		"process_cpu_seconds_total": &s.cpuSeconds,
	} {
		_, rest, _ := strings.Cut(text, "\n"+name+" ")
		if _, err := fmt.Sscan(rest, value); err != nil {
			return s, fmt.Errorf("the metric %s: %w", name, err)
		}
	}
	// The collector's goal is this multiple of what its last run has found alive, with stacks and globals.
	s.heap = goal / (1 + percent/100)
	s.data, err = folderBytes(n.Data())
	return s, err
}

func readRaw(ctx context.Context, n *grovetest.Node, token, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, soakTimeout)
	defer cancel()
	r, err := n.Call(ctx, http.MethodGet, path, token, nil)
	if err == nil && r.Status != http.StatusOK {
		return "", fmt.Errorf("%s: status %d: %s", path, r.Status, r.Raw)
	}
	return r.Raw, err
}

// folderBytes adds up the files below dir, which a node may delete meanwhile.
func folderBytes(dir string) (sum float64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && !info.IsDir() {
			sum += float64(info.Size())
		}
		return err
	})
	return sum, err
}
