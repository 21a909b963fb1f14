package explorer

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// teamStep is one line of a script with two teams. The random numbers of the server depend only on the number
// of a step, so the IDs in a request stay valid if other steps are left out.
type teamStep struct {
	number int
	quiet  bool
	op     *operation
	call   call // its token is "" for that of the administrator
	// address is the namespace of the request. It precedes the path if inPath is set, and is a header otherwise.
	address string
	inPath  bool

	wait     time.Duration // lets that time pass instead
	deletion bool          // lets root delete the busy team instead
}

func (s teamStep) request(by *team) call {
	c := s.call
	if c.token == "" {
		c.token = by.admin
	}
	if s.inPath && s.address != "" {
		c.path = s.address + "/" + c.path
		return c
	}
	return c.in(s.address)
}

func (s teamStep) String() string {
	switch {
	case s.deletion:
		return "root deletes the busy team"
	case s.wait > 0:
		return fmt.Sprint(s.wait, " pass")
	}
	actor := map[bool]string{true: "quiet", false: "busy"}[s.quiet]
	return strings.Join(strings.Fields(fmt.Sprintf("%s %s at %q: %s %s %s %s", actor, s.call.token, s.address,
		s.op.Method, s.call.path, s.call.body, strings.Join(s.call.headers, " "))), " ")
}

// take plays a step, and returns the line for the transcript.
func (w *teams) take(s teamStep) func() string {
	const requestsPerStep = 1 << 10
	w.stream = uint64(s.number) * requestsPerStep
	outcome := ""
	switch {
	case s.deletion:
		w.removeBusyTeam()
	case s.wait > 0:
		for _, n := range []*node{w.alone, w.beside} {
			n.now = n.now.Add(s.wait)
			n.apply(&fsm.ExpireTokens{Limit: 1000})
			n.settle()
		}
	default:
		outcome = fmt.Sprint("  => ", w.play(s).status)
	}
	return func() string { return fmt.Sprintf("%3d  %s%s", s.number, s, outcome) }
}

func (w *teams) play(s teamStep) *reply {
	by, play, actor := w.busy, w.playBusy, "busy: "
	if s.quiet {
		by, play, actor = w.quiet, w.playQuiet, "quiet: "
	}
	r := play(s)
	if s.address != by.path {
		actor = "elsewhere: "
	} else if r.status == http.StatusForbidden || r.status == http.StatusLocked {
		w.reappoint(by)
	}
	if c := w.tally.of(actor + s.op.Page.Name); r.ok() {
		c.admitted++
		w.admitted[s.op] = true
	} else {
		c.refused++
	}
	if !s.op.reads() && !strings.Contains(s.op.name, "lookup") && strings.HasPrefix(s.address, by.path) {
		by.learn(w.known, s.op.FullPath(), r)
	}
	return r
}

// teamGenerator draws steps. Each script favors a few pages of the reference, so that both teams meet there.
type teamGenerator struct {
	*generator
	w       *teams
	favored [][]*operation
}

func (g *teamGenerator) operation() *operation {
	pages := g.favored
	if g.percent(15) {
		pages = g.w.pages
	}
	return pick(g.generator, pick(g.generator, pages...)...)
}

func (g *teamGenerator) next() teamStep {
	w, op := g.w, g.operation()
	s := teamStep{op: op, quiet: g.percent(35) && !w.place.hides(op), inPath: g.percent(30)}
	maker := &requestMaker{generator: g.generator, known: w.known, by: w.busy, other: w.quiet, optionalFields: 8}
	switch {
	case g.percent(2):
		return teamStep{wait: pick(g.generator, 11*time.Minute, 61*time.Minute, 25*time.Hour)}
	case !s.quiet && g.percent(4): // a policy's name takes effect only in a token
		body := object{"policies": []string{maker.craft("web"), maker.craft("web"), maker.craft("web")}}
		create := w.named["POST auth/token/create"]
		return teamStep{op: create, call: post(create.Path, body), address: w.busy.path}
	case s.quiet:
		maker.by, maker.other, s.address = w.quiet, w.busy, w.quiet.path
		if !w.place.nested() && (op.reads() || strings.Contains(op.name, "lookup") || strings.Contains(op.name, "renew")) {
			maker.foreignIDs = 25 // they must look like IDs that do not exist
		}
	default:
		maker.foreignIDs, maker.craftedNames, s.address = 50, pick(g.generator, 0, 0, 30, 60), w.busy.path
		if g.percent(15) {
			s.address = pick(g.generator, w.quiet.path, "", w.busy.path+"/red")
		}
	}
	s.call = maker.request(op)
	if g.percent(12) {
		s.call.token = pick(g.generator, maker.by.ids[tokenID]...)
	}
	if g.percent(4) {
		s.call = s.call.with("X-Vault-Wrap-TTL", "30m")
	} else if g.percent(8) && !op.reads() {
		s.call = s.call.with("Idempotency-Key", pick(g.generator, "a", "b", "c"))
	}
	return s
}

// teamRun is a script that was played up to its first finding.
type teamRun struct {
	place   *neighborhood
	steps   []teamStep
	lines   []func() string
	finding *finding
}

func (r *teamRun) take(w *teams, s teamStep) {
	if w.finding == nil {
		r.steps, r.lines = append(r.steps, s), append(r.lines, w.take(s))
	}
}

func (r *teamRun) finish(w *teams) {
	const afterAllSteps = 1 << 32
	w.stream = afterAllSteps
	if w.finding == nil {
		w.look()
	}
	if err := w.beside.machine.Check(); err != nil {
		w.fail("the state breaks an invariant", "%v", err)
	}
	r.finding = w.finding
}

func (r teamRun) String() string {
	shown := run{transcript: []string{"     the busy team is a " + r.place.name}, finding: r.finding}
	for _, line := range r.lines {
		shown.transcript = append(shown.transcript, line())
	}
	return shown.String()
}

// explore generates and plays the script of a seed.
func (f *teamFixture) explore(t *testing.T, seed uint64, steps int, counts tally) teamRun {
	g := &teamGenerator{generator: &generator{Rand: rand.New(rand.NewPCG(seed, 2))}}
	r := teamRun{place: pick(g.generator, f.neighborhoods...)}
	g.w = f.newTeams(t, r.place, counts)
	for range 3 {
		g.favored = append(g.favored, pick(g.generator, f.pages...))
	}
	for i := range steps {
		s := g.next()
		if i == steps-1 && g.percent(25) {
			s = teamStep{deletion: true}
		}
		s.number = i + 1
		r.take(g.w, s)
	}
	r.finish(g.w)
	return r
}

func (f *teamFixture) replay(t *testing.T, h *neighborhood, steps []teamStep, counts tally) teamRun {
	w, r := f.newTeams(t, h, counts), teamRun{place: h}
	for _, s := range steps {
		r.take(w, s)
	}
	r.finish(w)
	return r
}

// shrink removes steps for as long as the script keeps its finding.
func (f *teamFixture) shrink(t *testing.T, r teamRun) teamRun {
	for i := len(r.steps) - 1; i >= 0; i = min(i, len(r.steps)) - 1 {
		try := f.replay(t, r.place, slices.Delete(slices.Clone(r.steps), i, i+1), tally{})
		if try.finding != nil && try.finding.kind == r.finding.kind {
			r = try
		}
	}
	return r
}
