package twin

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

var (
	firstSeed = flag.Uint64("twin.seed", 1, "the first seed")
	seeds     = flag.Uint64("twin.seeds", 60, "the number of seeds")
	logs      = flag.String("twin.logs", "", "a folder for the logs of the mistaken machine; see scripts/same-state")
)

const mistakeID = "mistake"

// twins is the run of one seed.
type twins struct {
	*testing.T
	*rand.Rand
	seed           uint64
	mistaken, twin *fsm.Machine
	now            token.Instant
	script         []string       // for the report of a failure
	counts         map[string]int // of accepted actions and of verdicts, over all seeds

	later    []action // the requests after the mistake
	wholeLog [][]byte // of the mistaken machine

	before   *fsm.Frozen // the state before the mistake, nil until then
	log      [][]byte    // of the mistaken machine since
	tokens   []token.Record
	lost     []token.Record // by the mistake
	orphaned []token.Record // the descendants of a token that the mistake has revoked alone
	// doubtful reports a request whose effect on the lost tokens Grove cannot tell, so that they may stay away.
	doubtful bool
	// deletesIdentity reports that the mistake has deleted entities or a group.
	deletesIdentity bool
	wroteList       bool     // a request since has written the members or subgroups of a group, or deleted one
	withheld        []string // the entities that have returned disabled, and the groups without policies
}

func TestTwins(t *testing.T) { runTwins(t, (*twins).makeMistake, everything) }

// runTwins plays each seed with one mistake, and with later requests that are drawn from the actions.
func runTwins(t *testing.T, makeMistake func(*twins), later []action) {
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // the machines are small and short-lived
	counts := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		w := &twins{
			T: t, Rand: rand.New(rand.NewPCG(seed, 0)), seed: seed, mistaken: fsm.New(), twin: fsm.New(), counts: counts, later: later,
		}
		w.setUp()
		w.play(35, building)
		makeMistake(w)
		w.play(w.IntN(16), later)
		for _, mode := range []undoMode{dryRun, interrupted} {
			if w.IntN(4) == 0 {
				w.undo(mode)
			}
		}
		for range 2 {
			w.followAdvice(w.undo(contested))
			w.wantEqual()
			w.play(6, later)
		}
		w.wantEqual()
		w.check(w.mistaken.Check())
		if *logs != "" {
			content, err := cbor.Marshal(w.wholeLog)
			w.check(err)
			w.check(os.WriteFile(filepath.Join(*logs, fmt.Sprint(t.Name(), "-", seed)), content, 0o600))
		}
	}
	t.Log(counts)
	for _, a := range later {
		if counts[a.name] == 0 && *seeds >= 50 {
			t.Errorf("no machine has accepted the action %q", a.name)
		}
	}
}

func (w *twins) failf(format string, args ...any) {
	w.Helper()
	w.Fatalf("%s\nseed %d: %s\nrepeat: go test ./test/twin -args -twin.seed=%[2]d -twin.seeds=1",
		strings.Join(w.script, "\n"), w.seed, fmt.Sprintf(format, args...))
}

func (w *twins) check(err error) {
	if err != nil {
		w.Helper()
		w.failf("%v", err)
	}
}

func (w *twins) apply(m *fsm.Machine, c fsm.Command) fsm.Result {
	kind, body, err := fsm.EncodeCommand(c)
	w.check(err)
	entry := fsm.AppendEntry(nil, fsm.Entry{At: w.now, Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}}})
	results, err := m.Apply(m.Index()+1, entry)
	w.check(err)
	if m == w.mistaken {
		w.wholeLog = append(w.wholeLog, entry)
	}
	if m == w.mistaken && w.before != nil {
		w.log = append(w.log, entry)
	}
	return results[0]
}

func pick[T any](w *twins, from ...T) T { return from[w.IntN(len(from))] }

// play sends n random requests to both machines.
func (w *twins) play(n int, actions []action) {
	for range n {
		w.now = w.now.Add(pick(w, time.Millisecond, time.Second, time.Second, 5*time.Second, 30*time.Second))
		a, s := pick(w, actions...), w.newSubject()
		c := a.command(w.mistaken, s)
		if w.dependsOnOrphaning(c, s) || w.dependsOnIdentity(c) {
			continue
		}
		r := w.apply(w.mistaken, c)
		w.script = append(w.script, fmt.Sprintf("%s %v %s", a.name, s, r.Message))
		if !hasEffect(c, &r) {
			continue
		} else if r.Code == 0 {
			w.counts[a.name]++
		}
		if c, ok := c.(*fsm.PutGroup); ok && w.before != nil && (c.Change.Members != nil || c.Change.Subgroups != nil) {
			w.wroteList = true
		}
		if _, ok := c.(*fsm.DeleteGroup); ok && w.before != nil {
			w.wroteList = true
		}
		if other := w.apply(w.twin, a.command(w.twin, s)); other.Code == fsm.Invalid && r.Code == fsm.NotFound {
			w.doubtful = true // a lock of the twin has refused to orphan a lost token
		}
		if r.Token != nil && r.Token.Hash == s.fresh.Hash {
			w.tokens = append(w.tokens, *r.Token)
			if w.isOrphaned(r.Token.Parent) {
				w.orphaned = append(w.orphaned, *r.Token)
			}
		}
	}
}

// hasEffect also holds for a refusal that a holder pays for, and for one that tells a client that its target is gone.
func hasEffect(c fsm.Command, r *fsm.Result) bool {
	switch c.(type) {
	case *fsm.RevokeOrphan:
		return r.Code != fsm.Invalid
	case *fsm.CreateToken, *fsm.RotateToken, *fsm.UseToken, *fsm.WriteCubbyhole, *fsm.LockOwn, *fsm.RevokeOwn:
		return !r.Stale && r.Code != fsm.Forbidden && r.Code != fsm.NotFound
	}
	return !r.Stale && r.Code == 0
}

// makeMistake sends one request of up to three commands to only one machine.
func (w *twins) makeMistake() {
	w.before = w.mistaken.Freeze()
	if w.IntN(5) == 0 && w.orphanByMistake() {
		return
	}
	for range pick(w, 1, 1, 2, 3) {
		a, s := pick(w, pick(w, mistakes, mistakes, mistakes, objectMistakes)...), w.newSubject()
		c, err := fsm.NewForRequest(mistakeID, a.command(w.mistaken, s))
		w.check(err)
		w.script = append(w.script, fmt.Sprintf("MISTAKE %s %v %s", a.name, s, w.apply(w.mistaken, c).Message))
		if !fsm.RevokesOtherTokens(c.Wrapped()) || c.Inner == new(fsm.DisableMount).Kind() {
			break
		}
		w.play(w.IntN(2), building[:1])
	}
	for _, t := range w.tokens {
		if !w.mistaken.Tokens().IsAlive(t.Hash, w.now) && w.twin.Tokens().IsAlive(t.Hash, w.now) {
			w.lost = append(w.lost, t)
		}
	}
}
