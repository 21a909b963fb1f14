package explorer

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apidoc"
)

func TestTeams(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // as in TestExplore
	f, counts := newTeamFixture(t), tally{}
	found := map[string]bool{}
	const batch = 250 // a test keeps each source of random numbers until it ends
	for first, end := *firstSeed, *firstSeed+uint64(*seeds); first < end && len(found) < *findings; first += batch {
		t.Run(fmt.Sprint("from seed ", first), func(t *testing.T) {
			for seed := first; seed < min(end, first+batch) && len(found) < *findings; seed++ {
				if r := f.explore(t, seed, *steps, counts); r.finding != nil && !found[r.finding.kind] {
					found[r.finding.kind] = true
					t.Errorf("seed %d, which `scripts/explore -teams -seed %[1]d -steps %d` repeats:\n%v",
						seed, *steps, f.shrink(t, r))
				}
			}
		})
	}
	if t.Failed() {
		return
	}
	open := slices.Concat(f.pages...)
	never := slices.DeleteFunc(slices.Clone(open), func(op *operation) bool { return f.admitted[op] })
	t.Logf("%d seeds of %d steps: %d of %d operations have succeeded\n%v", *seeds, *steps, len(open)-len(never), len(open), counts)
	if *seeds**steps < seedsForAllActions*30 {
		return
	}
	for _, op := range never {
		t.Log("never admitted:", op.name)
	}
	required := []string{"root deletes the busy team"}
	for _, page := range []string{"tokens", "leases", "policies", "identity", "mfa", "mounts", "namespaces", "wrapping", "engine-kv-v2"} {
		required = append(required, "busy: "+page, "quiet: "+page)
	}
	if gaps := counts.gaps(required, []string{"elsewhere: tokens"}); len(gaps) > 0 {
		t.Errorf("the run has not tested everything:\n%s", strings.Join(gaps, "\n"))
	}
}

// TestTeamsMatrix lets the busy team send every operation of the reference, also those of the root namespace and
// of all engines: to the quiet team, to root, and to its own namespace with the quiet team's IDs and names.
func TestTeamsMatrix(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // as in TestExplore
	f, counts := newTeamFixture(t), tally{}
	requests := 0
	for _, h := range f.neighborhoods {
		t.Run(h.name, func(t *testing.T) {
			for _, script := range f.matrixOf(h) {
				requests += len(script)
				if r := f.replay(t, h, script, counts); r.finding != nil {
					t.Errorf("\n%v", f.shrink(t, r))
				}
			}
		})
	}
	t.Logf("%d requests for %d operations, of which %d work in namespaces", requests, len(f.operations), len(slices.Concat(f.pages...)))
}

// matrixOf returns a script for each page that works in namespaces, and one for all others.
func (f *teamFixture) matrixOf(h *neighborhood) (scripts [][]teamStep) {
	maker := &requestMaker{generator: &generator{Rand: rand.New(rand.NewPCG(1, 1))}, known: f.known, by: h.busy, other: h.quiet}
	byPage := map[*apidoc.Page]int{}
	for _, op := range slices.Concat(f.inOrder(false), f.inOrder(true)) {
		page := op.Page
		if !op.inNamespaces {
			page = nil
		}
		if _, ok := byPage[page]; !ok {
			byPage[page], scripts = len(scripts), append(scripts, nil)
		}
		script := &scripts[byPage[page]]
		add := func(address string, foreignIDs, craftedNames, optionalFields int) {
			maker.foreignIDs, maker.craftedNames, maker.optionalFields = foreignIDs, craftedNames, optionalFields
			*script = append(*script, teamStep{number: len(*script) + 1, op: op, call: maker.request(op), address: address})
		}
		for _, address := range slices.Compact([]string{h.quiet.path, ""}) {
			add(address, 100, 0, 0)
		}
		add(h.busy.path, 100, 0, 0)
		if op.inNamespaces && !costly.MatchString(op.name) {
			add(h.busy.path, 50, 0, 30)
			add(h.busy.path, 100, 100, 0)
		}
	}
	return scripts
}

// inOrder returns the operations that remove something, or else the others, which need those objects.
func (f *teamFixture) inOrder(removing bool) []*operation {
	return slices.DeleteFunc(slices.Clone(f.operations), func(op *operation) bool {
		return removing != (op.Method == apidoc.Delete || destructive.MatchString(op.name))
	})
}
