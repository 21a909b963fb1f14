package explorer

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// tally counts the judged answers by action or entrance, and the refusals by their reason.
type tally map[string]*counts

// counts leaves out the refusals that the model does not require, because they prove nothing.
type counts struct{ admitted, refused int }

func (t tally) of(name string) *counts {
	if t[name] == nil {
		t[name] = &counts{}
	}
	return t[name]
}

func (t tally) count(what string, why reason, wasAdmitted bool) {
	switch c := t.of(what); {
	case wasAdmitted:
		c.admitted++
	case why != admitted:
		c.refused++
		t.of(because(why)).refused++
	}
}

func because(why reason) string { return "because " + string(why) }

// gaps returns the names that were never admitted or never refused.
func (t tally) gaps(mustAdmit, mustRefuse []string) (gaps []string) {
	for _, name := range mustAdmit {
		if t.of(name).admitted == 0 {
			gaps = append(gaps, "never admitted: "+name)
		}
	}
	for _, name := range mustRefuse {
		if t.of(name).refused == 0 {
			gaps = append(gaps, "never refused: "+name)
		}
	}
	return gaps
}

func (t tally) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-48s %9s %9s\n", "judged", "admitted", "refused")
	for _, name := range slices.Sorted(maps.Keys(t)) {
		fmt.Fprintf(&b, "%-48s %9d %9d\n", name, t[name].admitted, t[name].refused)
	}
	return b.String()
}
