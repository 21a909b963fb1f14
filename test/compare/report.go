package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// difference is a field in which the answers to one step differ.
type difference struct {
	step, field string
	grove, peer string // JSON or absent; for the field "status", the status with its errors
	inputs      inputs
}

func (d difference) engine() string { return strings.Fields(d.step)[0] }

// variableText matches the parts of an error that repeat the request.
var variableText = regexp.MustCompile(`"[^"]*"|\S*[\d.@*]\S*`)

// group names the kind of an unknown difference by its engine and field, and by the reason of a refusal.
func (d difference) group() string {
	engine := d.engine()
	switch {
	case d.field == "status":
		reason := variableText.ReplaceAllString(cmp.Or(d.grove[3:], d.peer[3:]), "…")
		return fmt.Sprintf("%s: %.3s instead of %.3s%.50s", engine, d.grove, d.peer, reason)
	case d.grove == absent:
		return engine + ": Grove lacks " + d.field
	case d.peer == absent:
		return engine + ": Grove adds " + d.field
	}
	return d.step + ": " + d.field
}

// kind is a class of differences.
type kind struct {
	name  string
	known bool
}

func kindOf(d difference) kind {
	for _, k := range knownKinds[d.engine()] {
		if k.matches(d) {
			return kind{fmt.Sprintf("%s: %s: %s", d.engine(), k.row, k.name), true}
		}
	}
	return kind{d.group(), false}
}

// kinds returns one difference of each kind that the trial has found.
func (t *trial) kinds() map[kind]difference {
	kinds := map[kind]difference{}
	for _, d := range slices.Backward(t.differences) {
		kinds[kindOf(d)] = d
	}
	return kinds
}

// finding counts the cases of one kind, and holds an example.
type finding struct {
	cases      int
	example    testCase
	difference difference
}

// tally counts cases by their verdicts.
type tally [verdictCount]int

func (t tally) total() int { return t[bothAccept] + t[bothRefuse] + t[groveRefuses] + t[peerRefuses] }

// report is the result of a run.
type report struct {
	verdicts map[string]tally // by scenario
	findings map[kind]*finding
	readBack int
}

// playAll plays the cases, and shrinks the first example of each kind.
func (s *session) playAll(cases []testCase) report {
	r := report{verdicts: map[string]tally{}, findings: map[kind]*finding{}}
	for _, c := range cases {
		t := s.play(c)
		if s.err != nil {
			s.err = fmt.Errorf("case %s: %w", c, s.err)
			break
		}
		counts := r.verdicts[c.scenario.name]
		counts[t.verdict]++
		r.readBack += t.readBack
		r.verdicts[c.scenario.name] = counts
		for k, d := range t.kinds() {
			if r.findings[k] == nil {
				r.findings[k] = s.newFinding(k, c, d)
			}
			r.findings[k].cases++
		}
	}
	return r
}

func (s *session) newFinding(k kind, c testCase, d difference) *finding {
	example := shrink(c, func(smaller testCase) bool {
		t := s.play(smaller)
		if s.err != nil {
			return false
		}
		found, ok := t.kinds()[k]
		if ok {
			d = found
		}
		return ok
	})
	return &finding{example: example, difference: d}
}

func (r report) unknownKinds() int {
	count := 0
	for k := range r.findings {
		if !k.known {
			count++
		}
	}
	return count
}

// casesPerAcceptance keeps servers from agreeing by refusal: in each scenario, both must accept one in
// this many cases.
const casesPerAcceptance = 10

// failure returns the reason why the run does not show that the servers agree.
func (r report) failure() error {
	if r.unknownKinds() > 0 {
		return errors.New("mend each unknown kind, or add it to docs/api-differences.md and to knownKinds")
	}
	for _, name := range slices.Sorted(maps.Keys(r.verdicts)) {
		counts := r.verdicts[name]
		if counts[bothAccept] < counts.total()/casesPerAcceptance {
			return fmt.Errorf("both servers accept only %d of the %d cases of %s", counts[bothAccept], counts.total(), name)
		}
	}
	return nil
}

func (r report) write(w io.Writer) {
	r.writeFindings(w, "known", true)
	r.writeFindings(w, "UNKNOWN", false)
	const row = "%-22s %12v %12v %14v %13v\n"
	fmt.Fprintf(w, "\n"+row, "scenario", "both accept", "both refuse", "Grove refuses", "peer refuses")
	var total tally
	for _, name := range slices.Sorted(maps.Keys(r.verdicts)) {
		counts := r.verdicts[name]
		fmt.Fprintf(w, row, name, counts[bothAccept], counts[bothRefuse], counts[groveRefuses], counts[peerRefuses])
		for v, count := range counts {
			total[v] += count
		}
	}
	fmt.Fprintf(w, row, "total", total[bothAccept], total[bothRefuse], total[groveRefuses], total[peerRefuses])
	fmt.Fprintf(w, "\nGrove has decrypted or verified %d products of the peer.\n", r.readBack)
	fmt.Fprintf(w, "%d cases, %d known kinds of differences, %d unknown\n",
		total.total(), len(r.findings)-r.unknownKinds(), r.unknownKinds())
}

func (r report) writeFindings(w io.Writer, label string, known bool) {
	for _, k := range slices.SortedFunc(maps.Keys(r.findings), func(a, b kind) int { return cmp.Compare(a.name, b.name) }) {
		if f := r.findings[k]; k.known == known {
			d := f.difference
			fmt.Fprintf(w, "%s, %d cases: %s\n  -case '%s'\n  %s, %s\n    Grove: %.200s\n    peer:  %.200s\n",
				label, f.cases, k.name, f.example, d.step, d.field, d.grove, d.peer)
		}
	}
}
