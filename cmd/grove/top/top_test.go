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

func TestSilentNodesAreNamedWithinTheWidth(t *testing.T) {
	s := sampleAt(strings.Repeat("n", 100), 0, 0)
	s.health.err = context.DeadlineExceeded
	s.stats.value.Quorum = &quorum{Voters: 3, Needed: 2, Answering: 1, Silent: []silentNode{{"b", "b:8201"}, {"c", "c:8201"}}}
	s.recent.value.Events = []json.RawMessage{[]byte(`{"token":{"display_name":"` + strings.Repeat("x", 100) + `"}}`)}
	d := newDashboard()
	d.add(s)
	var got []string
	for _, line := range d.lines(80) {
		if got = append(got, line.Text); len([]rune(line.Text)) > 80 {
			t.Errorf("%q is wider than 80", line.Text)
		}
	}
	for _, want := range []string{"No leader: this node reaches 1 of 3 voters, and a quorum needs 2", "No answer from b (b:8201)", "No answer from c (c:8201)"} {
		if !slices.Contains(got, want) {
			t.Errorf("got %q, want the line %q", got, want)
		}
	}
}
