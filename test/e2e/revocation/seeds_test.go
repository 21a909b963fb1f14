package revocation

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

var (
	firstSeed = flag.Uint64("revocation.seed", 1, "the first seed")
	seeds     = flag.Uint64("revocation.seeds", 3, "the number of seeds; consecutive ones take turns among the databases")
	parallel  = flag.Int("revocation.parallel", 16, "the number of seeds that run at once; together, 16 need most of a core")
	duration  = flag.Duration("revocation.duration", 0, "the time after which no further seed begins; 0: no limit")
)

const (
	rounds        = 2
	stepsPerRound = 10
)

func TestMain(m *testing.M) { e2etest.Main(m) }

// TestSeeds plays the seeds side by side. With -v, it prints how often each step was played.
func TestSeeds(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: pausing a database needs Linux, so revocations are not tested at real databases")
	}
	dialects := []*dialect{postgreSQL(), mariaDB(), redis()}
	seedsOf := map[*dialect][]uint64{}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		d := dialects[(seed+2)%3]
		seedsOf[d] = append(seedsOf[d], seed)
	}
	slots := make(chan struct{}, *parallel)
	var databases sync.WaitGroup
	for d, seeds := range seedsOf {
		databases.Go(func() { t.Run(d.name, func(t *testing.T) { playSeeds(t, d, seeds, slots) }) })
	}
	databases.Wait()
}

// playSeeds initializes a database once, and gives each seed a copy. A running seed holds a slot.
func playSeeds(t *testing.T, d *dialect, seeds []uint64, slots chan struct{}) {
	began := time.Now()
	template := d.install(t)
	if _, err := d.administer(template, d.schema, d.flush); err != nil {
		t.Fatal(err)
	}
	template.Stop()
	var (
		running sync.WaitGroup
		mu      sync.Mutex // guards total
		total   = map[string]int{}
	)
	for _, seed := range seeds {
		slots <- struct{}{}
		if *duration > 0 && time.Since(began) > *duration {
			<-slots
			t.Logf("TIME IS OVER: seed %d and the later ones of this database are not played", seed)
			break
		}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
				r := newRun(t, d, seed)
				r.setUp(template)
				r.play()
				t.Logf("seed %d has passed", seed)
				mu.Lock()
				defer mu.Unlock()
				for name, n := range r.tally {
					total[name] += n
				}
			})
		})
	}
	running.Wait()
	t.Logf("in the seeds that have passed: %v", total)
}

// run is the sequence of one seed. Only the goroutine of its test uses it.
type run struct {
	model
	t       *testing.T
	seed    uint64
	dialect *dialect
	account account
	cluster *e2etest.Driver
	// rng makes the choices of a step. Each step has its own, so that one deviation does not change all
	// later choices. routing chooses the nodes for requests, whose number depends on timing.
	rng, routing *rand.Rand

	began  time.Time
	step   uint64
	script []string
	tally  map[string]int // of steps and judgements
}

func newRun(t *testing.T, d *dialect, seed uint64) *run {
	r := &run{
		t: t, seed: seed, dialect: d, account: d.accounts[(seed+2)/3%uint64(len(d.accounts))],
		routing: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), tally: map[string]int{},
	}
	t.Cleanup(r.printScript)
	return r
}

// setUp starts the database and the nodes, and connects them.
func (r *run) setUp(template *testservices.Database) {
	r.begin(fmt.Sprintf("start %s, with Grove's account as %s", r.dialect.name, r.account.name))
	first := r.addServer(template.Copy(r.t))
	r.administer(first, r.account.create)

	binary, err := e2etest.Build()
	r.must(err)
	r.cluster = e2etest.NewWith(r.t, binary, 3, grovetest.Options{
		Storage: []string{e2etest.PatientTimeouts},
		Env:     []string{"GOMAXPROCS=1"}, // idle threads would spin
	})
	r.cluster.Restart(r.cluster.Nodes...)
	r.cluster.Initialize()

	r.write("sys/mounts/database", object{"type": "database"})
	r.write("sys/policies/acl/app", object{"policy": `
		path "database/creds/*" { capabilities = ["read"] }
		path "auth/token/create*" { capabilities = ["update", "sudo"] }`})
	r.connect(first)
	for _, role := range r.dialect.roles {
		for name, ttl := range map[string]time.Duration{role.name: longTTL, role.name + briefSuffix: briefTTL} {
			r.write("database/roles/"+name, object{
				"db_name": "shop", "default_ttl": ttl.String(), "max_ttl": "24h",
				"creation_statements": role.creation, "revocation_statements": role.revocation,
			})
		}
	}
}

func (r *run) play() {
	for range rounds {
		r.begin("issue a user of each role")
		for _, role := range r.dialect.roles {
			r.issueOf(role, longTTL)
		}
		for range stepsPerRound {
			s := r.draw()
			r.begin(s.name)
			s.play(r)
			r.tally[s.name]++
			r.observe()
		}
		r.begin("repair everything")
		r.settle()
	}
	r.begin("revoke all tokens")
	for _, t := range r.liveTokens() {
		r.revokeTreeOf(t)
	}
	r.settle()
	r.checkNoAccountIsLeft()
}

// begin starts a step.
func (r *run) begin(name string) {
	r.step++
	r.rng = rand.New(rand.NewPCG(r.seed, r.step))
	r.script = append(r.script, fmt.Sprintf("%2d  %s", r.step, name))
}

// logf adds a line to the script that a failure prints.
func (r *run) logf(format string, args ...any) {
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	r.script = append(r.script, fmt.Sprintf("      %5.1f s  %s", time.Since(r.began).Seconds(), text))
}

// failf reports a broken promise and ends the seed.
func (r *run) failf(format string, args ...any) {
	r.logf("FAULT in seed %d: %s", r.seed, fmt.Sprintf(format, args...))
	r.t.FailNow()
}

// must ends the seed after an error of the test's own work.
func (r *run) must(err error) {
	if err != nil {
		r.logf("THE TEST HAS FAILED in seed %d: %v", r.seed, err)
		r.t.FailNow()
	}
}

func (r *run) printScript() {
	if !r.t.Failed() && *seeds > 1 {
		return
	}
	repeat := fmt.Sprintf("go test ./test/e2e/revocation -count=1 -v -revocation.seed=%d -revocation.seeds=1", r.seed)
	if binary := flag.Lookup("e2e.binary").Value.String(); binary != "" {
		repeat += " -e2e.binary=" + binary
	}
	r.t.Logf("seed %d began at %s\n%s\nrepeat with: %s",
		r.seed, r.began.Format(time.TimeOnly), strings.Join(r.script, "\n"), repeat)
}

// pick returns a random element of a list that is not empty.
func pick[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

// oneIn returns true in one of n calls.
func (r *run) oneIn(n int) bool { return r.rng.IntN(n) == 0 }
