package explorer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// theft is one run of a script in which a login is stolen. It uses the server and the entrances of its
// world, but has a model of its own. All holders act alike: the operator's choice of a source decides
// afterwards which of them was the thief.
type theft struct {
	w *world
	theftModel
	records *auditRecords
	named   map[string]*credential
	began   time.Time
	locks   []ownLock
	directory
}

func (f *theftFixture) newTheft(counts tally) *theft {
	f.records.reset()
	t := &theft{w: newWorld(f.fixture, counts, false), records: &f.records, named: map[string]*credential{}}
	t.began, t.rewritten, t.directory = t.w.now, map[string]time.Time{}, newDirectory(t.w)
	return t
}

// tick gives the next event a time of its own. The ticks of a script add up to seconds, so only a wait
// lets a token expire.
func (t *theft) tick() { t.w.advance(10 * time.Millisecond) }

// add records a new credential, and names it after the present step.
func (t *theft) add(c *credential) *credential {
	c.name = fmt.Sprint("c", t.w.stepNumber)
	for n := 2; t.named[c.name] != nil; n++ {
		c.name = fmt.Sprint("c", t.w.stepNumber, ".", n)
	}
	c.made, c.lastJudged = t.w.now, unjudged
	t.named[c.name], t.credentials = c, append(t.credentials, c)
	return c
}

// theftStep is one line of a theft's script. Like a step, it does nothing if a credential is missing.
type theftStep struct {
	number int
	singly bool // see world
	text   string
	play   func(t *theft)
}

// stepWith returns a step that concerns the credential with a name.
func stepWith(name, text string, play func(t *theft, c *credential)) theftStep {
	return theftStep{text: name + " " + text, play: func(t *theft) {
		if c := t.named[name]; c != nil && len(c.secrets) > 0 {
			play(t, c)
		}
	}}
}

var theftStepKinds = []struct {
	weight   int
	generate func(g *theftGenerator) theftStep
}{
	{8, outsideLoginStep}, {40, obtainingStep}, {14, redeemingStep}, {1, hopsStep}, {6, keyRotationStep},
	{2, rewrappingStep}, {5, exchangingStep}, {16, readingStep}, {4, rewritingStep},
	{6, trackCoveringStep}, {1, waitingStep}, {1, methodEndingStep}, {1, restartStep}, {2, reorganizingStep},
	{2, relayStep}, {2, ownLockStep},
}

// theftGenerator draws steps that fit the present state of a theft.
type theftGenerator struct {
	*generator
	t     *theft
	draws []func(g *theftGenerator) theftStep // each as often as its weight in this script
}

func newTheftGenerator(t *theft, seed uint64) *theftGenerator {
	g := &theftGenerator{generator: &generator{Rand: rand.New(rand.NewPCG(seed, 1))}, t: t}
	for range 3 {
		g.accounts = append(g.accounts, pick(g.generator, theftAccounts...))
	}
	for _, kind := range theftStepKinds {
		for range kind.weight * pick(g.generator, 1, 1, 3) {
			g.draws = append(g.draws, kind.generate)
		}
	}
	return g
}

func anyStep(g *theftGenerator) theftStep {
	for {
		if s := pick(g.generator, g.draws...)(g); !strings.Contains(s.text, noKey) {
			return s
		}
	}
}

// credential draws the name of a credential that fits, preferring recent ones.
func (g *theftGenerator) credential(fits func(c *credential) bool) string {
	all := slices.DeleteFunc(slices.Clone(g.t.credentials), func(c *credential) bool { return !fits(c) })
	if len(all) == 0 {
		return noKey
	}
	return all[max(g.IntN(len(all)), g.IntN(len(all)))].name
}

// held draws a credential of one of the kinds that its holder can present, even if it is contained or ended.
func (g *theftGenerator) held(kinds ...credentialKind) string {
	return g.credential(func(c *credential) bool {
		return slices.Contains(kinds, c.kind) && len(c.secrets) > 0 && g.t.verdict(c, g.t.w.now) != unjudged
	})
}

// outline returns the order of a script: the holders act before, between and after the operator's steps.
func (g *theftGenerator) outline(steps int) (outline []func(*theftGenerator) theftStep) {
	then := func(first func(*theftGenerator) theftStep, others int) {
		outline = append(outline, first)
		for range others {
			outline = append(outline, anyStep)
		}
	}
	then(outsideLoginStep, 0)
	then(outsideLoginStep, steps*2/3)
	for range g.IntN(3) {
		then(reorganizingStep, 0)
		then(outsideLoginStep, 0)
	}
	if g.percent(20) { // a false alarm
		then(containmentStep, 2)
		then(releaseStep, 3)
	}
	then(containmentStep, steps/10)
	for range g.IntN(3) {
		then(reorganizingStep, 0)
		then(outsideLoginStep, 0)
	}
	if g.percent(40) {
		then(sparingStep, 2)
	}
	then(endingStep, steps/10)
	if g.percent(50) {
		then(releaseStep, 2)
	}
	return outline
}

// theftRun is a script that was played up to its first finding.
type theftRun struct {
	run   // without a script
	steps []theftStep
}

func (r *theftRun) take(t *theft, s theftStep) {
	if t.w.finding != nil {
		return
	}
	t.w.stepNumber, t.w.singly, t.w.outcome = s.number, s.singly, ""
	t.tick()
	known := len(t.credentials)
	s.play(t)
	line := fmt.Sprintf("%3d  %s  => %s", s.number, s.text, t.w.outcome)
	for _, c := range t.credentials[known:] {
		line += " " + c.name
	}
	t.checkChanged()
	r.steps, r.transcript = append(r.steps, s), append(r.transcript, strings.TrimSuffix(line, "  => "))
}

// explore generates and plays the script of a seed.
func (f *theftFixture) explore(seed uint64, steps int, counts tally) (r theftRun) {
	t := f.newTheft(counts)
	g := newTheftGenerator(t, seed)
	for i, generate := range g.outline(steps) {
		s := generate(g)
		s.number, s.singly = i+1, g.percent(75)
		r.take(t, s)
	}
	r.finding = t.finish()
	return r
}

// shrink removes steps for as long as the script keeps its finding.
func (f *theftFixture) shrink(r theftRun) theftRun {
	for i := len(r.steps) - 1; i >= 0; i = min(i, len(r.steps)) - 1 {
		t, try := f.newTheft(tally{}), theftRun{}
		for _, s := range slices.Delete(slices.Clone(r.steps), i, i+1) {
			try.take(t, s)
		}
		if try.finding = t.finish(); try.finding != nil && try.finding.kind == r.finding.kind {
			r = try
		}
	}
	return r
}
