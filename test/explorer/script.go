package explorer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// step is one line of a script. It names keys by the step that has obtained them, and does nothing
// if such a key is missing, so any steps can be left out of a script.
type step struct {
	number   int
	text     string
	byHolder bool
	play     func(w *world)
	// simpler returns variants with fewer options. It may be nil.
	simpler func() []step
}

// holderStep returns a step that the holder of a key takes.
func holderStep(actor, text string, play func(w *world, by *key)) step {
	return step{text: actor + " " + text, byHolder: true, play: func(w *world) {
		if w.actor = w.usable(actor); w.actor != nil {
			play(w, w.actor)
		}
	}}
}

// usable returns the key with a name, or nil if it is missing or still wrapped.
func (w *world) usable(name string) *key {
	if k := w.named[name]; k != nil && k.value != "" {
		return k
	}
	return nil
}

// stepKind makes random steps of one kind.
type stepKind struct {
	weight   int
	generate func(g *generator) step
}

var stepKinds = []stepKind{
	{14, loginStep}, {4, renewalStep}, {3, passwordStep},
	{24, creationStep}, {8, exchangeStep}, {3, signingStep},
	{8, selfRotationStep}, {9, rotationStep}, {20, leakReportStep},
	{2, wrappingStep}, {4, unwrappingStep}, {2, repeatStep},
	{1, selfRevocationStep}, {5, ownTokenStep}, {20, ownUnlockStep},
	{5, spendingStep}, {3, rateStep}, {3, folderStep}, {2, listStep}, {2, openRequestStep},
	{3, transitStep}, {9, certificateStep}, {2, certificateRevocationStep}, {3, issuerRotationStep},
	{2, planStep}, {4, joiningStep}, {3, costStep}, {4, previousKeyStep}, {8, approvalStep},
	{16, consentStep},
	{14, administratorStep}, {1, saveStep}, {4, restoreStep}, {3, rewindStep},
	{8, mistakeStep}, {2, slipStep}, {2, recoveryStep}, {2, switchStep},
}

// generator draws steps that fit the present state of a world. Each script has a few accounts, and
// favors some kinds of steps and options, so that rare combinations meet within a few steps.
type generator struct {
	*rand.Rand
	w              *world
	accounts       []*account
	role           *role      // the favored one
	kinds          []stepKind // each as often as its weight in this script
	optionEmphasis []int      // the factors of optionKinds
}

func newGenerator(w *world, seed uint64) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), w: w}
	first := pick(g, accounts...)
	for _, a := range accounts {
		if a == first || a.holder == first.holder && g.percent(75) || g.percent(8) {
			g.accounts = append(g.accounts, a)
		}
	}
	g.role = pick(g, roles...)
	for _, kind := range stepKinds {
		g.kinds = append(g.kinds, slices.Repeat([]stepKind{kind}, 1+kind.weight*pick(g, 0, 1, 1, 1, 1, 4))...)
	}
	for range optionKinds {
		g.optionEmphasis = append(g.optionEmphasis, pick(g, 0, 1, 1, 3))
	}
	return g
}

func pick[T any](g *generator, values ...T) T { return values[g.IntN(len(values))] }

func (g *generator) percent(p int) bool { return g.IntN(100) < p }

func (g *generator) next() step {
	if !slices.ContainsFunc(g.w.keys, func(k *key) bool { return g.w.seen[k].works }) && g.percent(60) {
		return loginStep(g)
	}
	for {
		generate := pick(g, g.kinds...).generate
		if g.w.awaitsApproval() && g.percent(30) { // few requests would otherwise get as far as a token
			generate = approvalStep
		}
		if s := generate(g); s.play != nil && !strings.Contains(s.text, noKey) {
			return s
		}
	}
}

// noKey is the name that the generator draws if no key fits. It then discards the step.
const noKey = "(none)"

// key draws the name of a key that fits, preferring recent ones.
func (g *generator) key(fits func(k *key) bool) string {
	var names []string
	for _, k := range g.w.keys {
		if fits(k) {
			names = append(names, k.name)
		}
	}
	if len(names) == 0 {
		return noKey
	}
	return names[max(g.IntN(len(names)), g.IntN(len(names)))]
}

func isPlainKey(k *key) bool { return k.value != "" && !k.jwt && !k.token.wrapping }

// actor draws a key for a request, most often one that works and has the rights.
func (g *generator) actor(needs rights) string {
	return g.actorWith(needs, func(*token) bool { return true })
}

func (g *generator) actorWith(needs rights, fits func(*token) bool) string {
	if g.percent(10) {
		return g.key(isPlainKey)
	}
	return g.key(func(k *key) bool {
		return g.w.seen[k].works && g.w.rightsOf(k.token).has(needs) && fits(k.token)
	})
}

// target draws a token with an accessor.
func (g *generator) target() string {
	return g.key(func(k *key) bool { return k.token.accessor != "" && !k.jwt })
}

func (g *generator) delivery() delivery {
	return delivery{wrapped: g.percent(12), idempotent: g.percent(35), outside: g.percent(5)}
}

// take plays a step, checks all credentials, and returns the line for the transcript.
func (w *world) take(s step) string {
	w.stepNumber, w.actor, w.outcome = s.number, nil, ""
	known := len(w.keys)
	s.play(w)
	outcome := w.outcome
	for _, k := range w.keys[known:] {
		outcome += " " + k.name
	}
	w.checkAll(s.byHolder)
	if outcome == "" {
		return fmt.Sprintf("%3d  %s", s.number, s.text)
	}
	return fmt.Sprintf("%3d  %s  => %s", s.number, s.text, strings.TrimSpace(outcome))
}

// run is a script that was played up to its first finding.
type run struct {
	script     []step
	transcript []string
	finding    *finding
}

func (r run) String() string {
	return fmt.Sprintf("%s\n     %s; %s", strings.Join(r.transcript, "\n"), r.finding.kind, r.finding.detail)
}

// explore generates and plays the script of a seed.
func (f *fixture) explore(seed uint64, steps int, counts tally, thorough bool) (r run) {
	w := newWorld(f, counts, thorough)
	g := newGenerator(w, seed)
	for len(r.script) < steps && w.finding == nil {
		s := g.next()
		s.number = len(r.script) + 1
		r.script, r.transcript = append(r.script, s), append(r.transcript, w.take(s))
	}
	r.finding = w.finish()
	return r
}

// finish checks the invariants of the state machine, and returns the finding of the run.
func (w *world) finish() *finding {
	if err := w.node.machine.Check(); err != nil {
		w.fail("the state breaks an invariant", "%v", err)
	}
	return w.finding
}

// replay plays a script. It checks thoroughly after the last step, which has had the finding.
func (f *fixture) replay(script []step) (r run) {
	w := newWorld(f, tally{}, false)
	for i, s := range script {
		if w.thorough = i == len(script)-1; w.finding == nil {
			r.script, r.transcript = append(r.script, s), append(r.transcript, w.take(s))
		}
	}
	r.finding = w.finish()
	return r
}

// shrink removes steps and their options for as long as the script keeps its finding.
func (f *fixture) shrink(r run) run {
	if again := f.replay(r.script); again.finding != nil {
		r = again // which may have found the fault at another entrance
	}
	for shrunk := true; shrunk; {
		shrunk = false
		for i := len(r.script) - 1; i >= 0; i-- {
			for _, script := range variants(r.script, min(i, len(r.script)-1)) {
				if try := f.replay(script); try.finding != nil && try.finding.kind == r.finding.kind {
					r, shrunk = try, true
					break
				}
			}
		}
	}
	return r
}

// variants returns the script without its step i, and with each simpler form of that step.
func variants(script []step, i int) [][]step {
	all := [][]step{slices.Delete(slices.Clone(script), i, i+1)}
	if script[i].simpler != nil {
		for _, s := range script[i].simpler() {
			s.number = script[i].number
			all = append(all, slices.Replace(slices.Clone(script), i, i+1, s))
		}
	}
	return all
}
