package operator

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/poll"
)

var (
	firstSeed = flag.Uint64("operator.seed", 1, "the first seed")
	seeds     = flag.Uint64("operator.seeds", 3, "the number of seeds")
	duration  = flag.Duration("operator.duration", 0, "the time after which no further seed begins; 0: no limit")
	length    = flag.Int("operator.steps", 6, "the number of steps of a seed")
	only      = flag.String("operator.only", "", "the steps to play besides stop and start, with commas; default: all")
)

func TestMain(m *testing.M) {
	poll.RaiseParallelism()
	m.Run()
}

// TestExplore plays the seeds side by side. With -v, it prints how often each step was played.
func TestExplore(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the explorer of operators' steps needs the loopback addresses of Linux")
	}
	h := newHost(t)
	kinds, err := selectSteps(h, *length, strings.FieldsFunc(*only, func(c rune) bool { return c == ',' }))
	if err != nil {
		t.Fatal(err)
	}
	parallel := flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int)
	var (
		workers      sync.WaitGroup
		next, passed atomic.Uint64
		mu           sync.Mutex // guards played
		played       = map[string]int{}
	)
	count := func(s step) {
		mu.Lock()
		defer mu.Unlock()
		played[s.name]++
	}
	began := time.Now()
	for range parallel {
		workers.Go(func() {
			for n := next.Add(1); n <= *seeds && (*duration == 0 || time.Since(began) < *duration); n = next.Add(1) {
				seed := *firstSeed + n - 1
				if t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) { newRun(t, h, seed).explore(kinds, count) }) {
					passed.Add(1)
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%d seeds have passed; steps that were played and have passed: %v", passed.Load(), played)
}

// run is the sequence of one seed. Only the goroutine of its test uses it.
type run struct {
	model
	t    *testing.T
	host *host
	dir  string
	seed uint64
	// rng makes the choices of a step. Each step has its own, so that one deviation does not change all
	// later choices. retries makes those whose number depends on timing.
	rng, retries *rand.Rand

	compacts  bool // the nodes write a snapshot and shorten their logs every few entries
	root      string
	ledger    ledger
	backups   backups
	addresses *addressPool
	machines  []*machine // all that were made
	foreign   *machine   // the only node of another cluster
	lastID    int

	began  time.Time
	script []string
}

func newRun(t *testing.T, h *host, seed uint64) *run {
	r := &run{t: t, host: h, seed: seed, began: time.Now(), retries: rand.New(rand.NewPCG(seed, 0))}
	var err error
	r.dir, err = os.MkdirTemp("", fmt.Sprintf("grove-operator-%d-", seed))
	r.must(err)
	t.Cleanup(r.finish)
	r.must(r.host.handOver(r.dir))
	r.addresses, err = newAddressPool()
	r.must(err)
	return r
}

// explore plays the sequence, and calls passed after each of its steps.
func (r *run) explore(kinds []step, passed func(step)) {
	r.begin(0, "found")
	r.found()
	r.settle()
	r.storeSecret()
	r.scheduleBackups()
	if r.members[0].clock != 0 {
		r.play(0, step{name: "correct the clocks of the founding", play: (*run).correctClocks})
	}
	bag := stepBag{rng: r.rng, kinds: kinds}
	for n := 1; n <= *length; n++ {
		s := bag.draw(&r.model)
		r.play(n, s)
		passed(s)
	}
	r.play(*length+1, step{name: "start all", play: func(r *run) { r.start(r.stopped()...) }})
}

// play plays one step while a client writes, and checks the result.
func (r *run) play(n int, s step) {
	r.begin(n, s.name)
	stopClient := r.ledger.startClient(r.root)
	defer stopClient()
	s.play(r)
	r.settle()
	stopClient()
	r.checkTokens()
	r.checkForeignFiles()
	r.checkRetention()
}

func (r *run) begin(n int, name string) {
	r.rng = rand.New(rand.NewPCG(r.seed, uint64(n)+1))
	var voters []string
	for _, m := range r.votingMembers() {
		voters = append(voters, m.id)
	}
	r.script = append(r.script, fmt.Sprintf("%2d  %s, with the voters %v", n, name, voters))
}

// logf adds a line to the script that a failure prints.
func (r *run) logf(format string, args ...any) {
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	r.script = append(r.script, fmt.Sprintf("      %s %5.1f s  %s", time.Now().Format(time.TimeOnly), time.Since(r.began).Seconds(), text))
}

// failf reports a broken promise and ends the seed.
func (r *run) failf(format string, args ...any) {
	r.logf("FAULT: "+format, args...)
	r.t.FailNow()
}

// must ends the seed after an error of the test's own work.
func (r *run) must(err error) {
	if err != nil {
		r.logf("THE TEST HAS FAILED: %v", err)
		r.t.FailNow()
	}
}

// finish ends all processes. It keeps the files of a seed that has failed.
func (r *run) finish() {
	for _, m := range r.machines {
		m.Kill()
	}
	if !r.t.Failed() {
		if *seeds == 1 {
			r.t.Logf("\n%s", strings.Join(r.script, "\n"))
		}
		os.RemoveAll(r.dir)
		return
	}
	repeat := fmt.Sprintf("scripts/explore-operator -seed %d -steps %d", r.seed, *length)
	if *only != "" {
		repeat += " -only " + *only
	}
	if binary := givenBinary(); binary != "" {
		repeat += " -binary " + binary
	}
	r.t.Logf("\n%s\nlogs and data: %s\nrepeat with:   %s", strings.Join(r.script, "\n"), r.dir, repeat)
}

func lastLine(file string) string {
	text := strings.TrimSpace(e2etest.Tail(file))
	return text[strings.LastIndex(text, "\n")+1:]
}
