package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// soakHistory holds consecutive samples.
type soakHistory []soakSample

// soakFigure is a row of the table, and a panel of the plot.
type soakFigure struct {
	name string
	of   func(soakHistory) []float64 // for each node, or one value for the cluster
}

var soakFigures = []soakFigure{
	// A collection during a snapshot finds its buffers alive, and that value stands until the next collection.
	{"live heap, MB", ofEachNode(samples.median, func(s nodeSize) float64 { return s.heap / 1e6 })},
	{"resident memory, MB", ofEachNode(samples.mean, func(s nodeSize) float64 { return s.resident / 1e6 })},
	{"goroutines", ofEachNode(samples.mean, func(s nodeSize) float64 { return s.goroutines })},
	{"open files", ofEachNode(samples.mean, func(s nodeSize) float64 { return s.files })},
	{"data directory, MB", ofEachNode(samples.mean, func(s nodeSize) float64 { return s.data / 1e6 })},
	{"99th percentile, ms", func(h soakHistory) []float64 { return []float64{h.latency(99)} }},
}

func ofEachNode(summary func(samples) float64, field func(nodeSize) float64) func(soakHistory) []float64 {
	return func(h soakHistory) (summaries []float64) {
		for node := range h[0].nodes {
			var values samples
			for _, sample := range h {
				values.add(field(sample.nodes[node]))
			}
			summaries = append(summaries, summary(values))
		}
		return summaries
	}
}

// latency returns a percentile of all requests, or 0 if none has ended.
func (h soakHistory) latency(percentile int) float64 {
	var all samples
	for _, sample := range h {
		all = append(all, sample.latencies...)
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)*percentile/100]
}

func (h soakHistory) table() *table {
	t := &table{
		header:  []string{"3 nodes", "second quarter", "last quarter", "largest change"},
		caption: h.caption(),
		plot:    h.plot(),
	}
	for _, figure := range soakFigures {
		second, last := figure.of(h[len(h)/4:len(h)/2]), figure.of(h[len(h)*3/4:])
		var largest float64
		for i := range second {
			if change := last[i]/second[i] - 1; math.Abs(change) > math.Abs(largest) {
				largest = change
			}
		}
		t.add(figure.name, joinValues(second), joinValues(last), fmt.Sprintf("%+.1f %%", 100*largest))
	}
	return t
}

func joinValues(values []float64) string {
	var texts []string
	for _, v := range values {
		texts = append(texts, fmt.Sprintf("%.1f", v))
	}
	return strings.Join(texts, " / ")
}

func (h soakHistory) caption() string {
	var requests, errors int
	for _, sample := range h {
		requests, errors = requests+len(sample.latencies), errors+sample.errors
	}
	end := h[len(h)-1]
	var cores float64
	for _, size := range end.nodes {
		cores += size.cpuSeconds / end.elapsed.Seconds()
	}
	return fmt.Sprintf("In %v, %d clients sent %s requests, with %s errors. The nodes used %.2f of a core together. "+
		"Each node has one value: the median for the heap, which includes stacks and globals, and otherwise the mean. "+
		"The percentile covers all requests of a quarter.",
		end.elapsed.Round(time.Second), soakClients, count(requests), count(errors), cores)
}

// csv returns a line for each sample and node. The last four columns describe the whole cluster.
func (h soakHistory) csv() string {
	var b strings.Builder
	b.WriteString("seconds,node,heap_bytes,resident_bytes,goroutines,open_files,data_bytes,cpu_seconds," +
		"requests,errors,p50_ms,p99_ms\n")
	for i, sample := range h {
		p50, p99 := h[i:i+1].latency(50), h[i:i+1].latency(99)
		for node, s := range sample.nodes {
			fmt.Fprintf(&b, "%.1f,%d,%.0f,%.0f,%.0f,%.0f,%.0f,%.2f,%d,%d,%.3f,%.3f\n", sample.elapsed.Seconds(), node+1,
				s.heap, s.resident, s.goroutines, s.files, s.data, s.cpuSeconds, len(sample.latencies), sample.errors, p50, p99)
		}
	}
	return b.String()
}
