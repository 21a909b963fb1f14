package top

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gdamore/tcell/v2"
)

func sampleAt(node string, second int64, requests uint64) (s sample) {
	s.stats.value = stats{NodeID: node, Time: time.Unix(second, 0), Counters: map[string]uint64{"requests": requests}}
	return s
}

func TestRatesAcrossNodesAndRestarts(t *testing.T) {
	d := newDashboard()
	for _, s := range []sample{sampleAt("a", 0, 10), sampleAt("b", 1, 900), sampleAt("a", 2, 30), sampleAt("a", 2, 30), sampleAt("a", 3, 1)} {
		d.add(s)
	}
	if got, want := d.rates["requests"], []float64{10, 0}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestScreen(t *testing.T) {
	screen := tcell.NewSimulationScreen("")
	if err := screen.Init(); err != nil {
		t.Fatal(err)
	}
	defer screen.Fini()
	shown := sampleAt("a", 1, 42)
	shown.health.err = context.DeadlineExceeded
	shown.recent.value.Events = []json.RawMessage{[]byte(`{"type":"token.created","token":{"display_name":"x\u001b[2J"}}`)}
	samples, input := make(chan sample), make(chan tcell.Event)
	go func() {
		samples <- sampleAt("a", 0, 0)
		samples <- shown
		input <- tcell.NewEventKey(tcell.KeyRune, ' ', 0)
		samples <- sampleAt("a", 2, 1000)
		input <- tcell.NewEventKey(tcell.KeyRune, 'q', 0)
	}()
	d := newDashboard()
	d.interact(screen, samples, input)
	cells, _, _ := screen.GetContents()
	var got strings.Builder
	for _, c := range cells {
		got.Write(c.Bytes)
	}
	for _, want := range []string{"42.0/s  ▇", "Cannot read the nodes: no response", `x\x1b[2J`, "PAUSED"} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("got %q, want %q in it", &got, want)
		}
	}
	screen.SetSize(1, 1)
	d.draw(screen, false) // must not panic
}
