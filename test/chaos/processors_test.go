package main

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestProcessorFigures(t *testing.T) {
	var out strings.Builder
	processorFigures(&out, []history.Usage{{Total: 50, Idle: 1, Nodes: 40, Load: 8}, {Total: 50, Idle: 19, Nodes: 20, Load: 7}})
	for _, want := range []string{
		"nodes 60 s (60 %), load 15 s (15 %), other processes 5 s (5 %), idle 20 s (20 %)", "in 1 of 2 samples",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want it to contain %q", out.String(), want)
		}
	}
}
