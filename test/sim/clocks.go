package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

const year = 365 * 24 * time.Hour

// clockErrors are the ways in which a clock is wrong. Two clocks agree if they have the same error.
var clockErrors = []time.Duration{0, 0, 0, 5 * time.Minute, -7 * time.Minute, 10 * time.Hour, -11 * time.Hour, 30 * year, -31 * year}

// lifetimes are the TTLs of the tokens, and pauses the times between two events. The odd milliseconds keep
// the events away from the deadlines.
var (
	lifetimes = []time.Duration{3 * time.Second, time.Minute, time.Hour, 32 * 24 * time.Hour}
	pauses    = []time.Duration{1001 * time.Millisecond, 4001 * time.Millisecond, 20*time.Minute + time.Millisecond, 13*time.Hour + time.Millisecond}
)

// voter is a node with its own clocks.
type voter struct {
	up      bool
	started token.Instant // in true time
	wrongBy time.Duration
	clock   clustertime.Clock
}

// clockRun drives the rules of cluster time and a machine through steps of clocks, restarts and power cuts.
type clockRun struct {
	r       *rand.Rand
	voters  []*voter
	machine *fsm.Machine
	truth   token.Instant // the true time

	// The model. now is cluster time, and reading the last time on which a majority has agreed.
	now, reading token.Instant
	left         []time.Duration // the remaining life of each token
	// resuming holds from a power cut until a majority agrees. off is the time for which the voters were off
	// meanwhile, less what has counted already, and idle the time before that which no entry has recorded.
	resuming  bool
	off, idle time.Duration
}

// RunClocks applies steps random events made from seed, and returns the first disagreement with the model.
func RunClocks(seed uint64, steps int) error {
	r := &clockRun{r: rand.New(rand.NewPCG(seed, 1)), machine: fsm.New(), truth: 1_800_000_000_123_456_789}
	for range choose(r.r, []int{1, 2, 3, 3, 4, 5}) {
		r.voters = append(r.voters, &voter{up: true, started: r.truth})
	}
	r.now, r.reading = r.truth, r.truth
	r.compareClocks()
	root := token.Record{Hash: hashOf(1 << 50), Accessor: accessorOf(0), Type: token.Service, Policies: []string{policy.Root}}
	err := r.apply(&fsm.Initialize{ClusterID: clusterID, Root: root, Policies: []policy.Policy{{Name: policy.Default}}},
		&fsm.SetClusterVersion{Version: fsm.ClusterVersion})
	for i := 0; i < steps && err == nil; i++ {
		if err = r.step(root.Hash); err != nil {
			err = fmt.Errorf("step %d: %w", i, err)
		}
	}
	if err != nil {
		return fmt.Errorf("clocks of seed %d: %w", seed, err)
	}
	restored, err := thaw(r.machine)
	if err != nil || !slices.Equal(restored.Calendar().Eras(), r.machine.Calendar().Eras()) {
		return fmt.Errorf("clocks of seed %d: the snapshot lacks the calendar: %v", seed, err)
	}
	return nil
}

func choose[T any](r *rand.Rand, values []T) T { return values[r.IntN(len(values))] }

func (r *clockRun) quorum() int { return len(r.voters)/2 + 1 }

func (r *clockRun) running() []*voter {
	return slices.DeleteFunc(slices.Clone(r.voters), func(v *voter) bool { return !v.up })
}

func (r *clockRun) uptime(v *voter) clustertime.Uptime {
	return clustertime.Uptime(r.truth.Sub(v.started))
}

// step lets one event happen. A quorum runs before and after it.
func (r *clockRun) step(root token.Hash) error {
	switch v := choose(r.r, r.voters); r.r.IntN(8) {
	case 0:
		v.wrongBy = choose(r.r, clockErrors)
	case 1:
		r.setMostClocks()
	case 2:
		if !v.up {
			r.start(v)
		} else if len(r.running()) > r.quorum() {
			v.up = false
		}
	case 3:
		r.cutPower()
	case 4, 5:
		pause := choose(r.r, pauses)
		r.truth, r.reading = r.truth.Add(pause), r.reading.Add(pause)
		r.advance(pause)
	default:
		r.left = append(r.left, choose(r.r, lifetimes))
		n := uint64(len(r.left))
		if err := r.apply(&fsm.CreateToken{Caller: fsm.Caller{Token: root, Epoch: r.machine.Epoch()}, Token: token.Record{
			Hash: hashOf(n), Accessor: accessorOf(n), Type: token.Service, Parent: root, Path: "auth/token/create", TTL: r.left[n-1],
		}}); err != nil {
			return err
		}
	}
	r.compareClocks()
	if err := r.advanceModel(); err != nil {
		return err
	}
	if err := r.lead(); err != nil {
		return err
	}
	return r.check()
}

func (r *clockRun) setMostClocks() {
	wrongBy := choose(r.r, clockErrors)
	for _, i := range r.r.Perm(len(r.voters))[:r.quorum()+r.r.IntN(len(r.voters)-r.quorum()+1)] {
		r.voters[i].wrongBy = wrongBy
	}
}

func (r *clockRun) start(v *voter) {
	v.up, v.started = true, r.truth
	v.clock, _ = clustertime.Clock{}.Follow(0, r.log())
}

func (r *clockRun) log() clustertime.Log {
	return clustertime.Log{Stamp: r.machine.Now(0), Calendar: r.machine.Calendar()}
}

// cutPower stops all voters, may set clocks, and starts a quorum or more.
func (r *clockRun) cutPower() {
	if !r.resuming {
		r.resuming, r.off, r.idle = true, 0, 0
	}
	pause, idle := choose(r.r, pauses), r.now.Sub(r.machine.Now(0))
	r.truth, r.reading, r.off, r.idle = r.truth.Add(pause), r.reading.Add(pause), r.off+pause, r.idle+idle
	r.advance(-idle) // check proves that no token returns
	switch r.r.IntN(3) {
	case 0:
		r.setMostClocks()
	case 1:
		choose(r.r, r.voters).wrongBy = choose(r.r, clockErrors)
	}
	for n, i := range r.r.Perm(len(r.voters)) {
		if r.voters[i].up = false; n < r.quorum() || r.r.IntN(2) == 0 {
			r.start(r.voters[i])
		}
	}
}

// advance moves the time of the model. A token that has ended stays so.
func (r *clockRun) advance(d time.Duration) {
	r.now = r.now.Add(d)
	for i, left := range r.left {
		if left > 0 {
			r.left[i] -= d
		}
	}
}

// majority returns the time that a majority of all voters reads.
func (r *clockRun) majority() (reading token.Instant, ok bool) {
	count := map[time.Duration]int{}
	for _, v := range r.running() {
		if count[v.wrongBy]++; count[v.wrongBy] == r.quorum() {
			return r.truth.Add(v.wrongBy), true
		}
	}
	return 0, false
}

// advanceModel adds a leap, and the time of a power cut. That time counts exactly if the clocks are unchanged,
// unless it is about as long as an earlier step back. Otherwise the model only bounds it.
func (r *clockRun) advanceModel() error {
	reading, ok := r.majority()
	if !ok {
		return r.advanceWithoutAgreement()
	}
	earliest := max(r.now, reading)
	latest := earliest
	if r.resuming {
		c, lost := r.machine.Calendar(), r.off+r.idle
		latest = max(r.now, reading.Add(c.Offset()))
		if unchanged := reading == r.reading; unchanged && latest != r.now.Add(max(0, lost)) {
			return fmt.Errorf("the calendar gives a pause of %v, want %v", latest.Sub(r.now), lost)
		} else if unchanged && !r.resemblesStepBack(lost) {
			earliest = latest
		} else if step := reading.Sub(r.reading); r.isStepBack(step) && 0 <= lost && lost <= step/10 {
			latest = max(reading, r.now.Add(lost)) // a correction adds nothing
		}
		latest = min(latest, max(r.now.Add(year), reading))
	}
	v := r.running()[0]
	got := v.clock.Now(r.uptime(v))
	if got < earliest || got > latest {
		return fmt.Errorf("time has leapt by %v, want %v to %v", got.Sub(r.now), earliest.Sub(r.now), latest.Sub(r.now))
	}
	r.advance(got.Sub(r.now))
	r.resuming, r.reading = false, reading
	return nil
}

// advanceWithoutAgreement adds the part of a power cut that the clocks of a majority have all reached. A minority
// of changed clocks must not add more than has passed.
func (r *clockRun) advanceWithoutAgreement() error {
	if !r.resuming {
		return nil
	}
	var walls []token.Instant
	changed := 0
	for _, v := range r.running() {
		wall := r.truth.Add(v.wrongBy)
		if walls = append(walls, wall); wall != r.reading {
			changed++
		}
	}
	slices.Sort(walls)
	reached := walls[len(walls)-r.quorum()]
	earliest, latest := max(r.now, reached), max(r.now, reached.Add(r.machine.Calendar().Offset()))
	if changed < r.quorum() {
		latest = min(latest, r.now.Add(max(0, r.off+r.idle)))
	}
	v := r.running()[0]
	got := v.clock.Now(r.uptime(v))
	if got < earliest || got > latest {
		return fmt.Errorf("without agreement, time has leapt by %v, want %v to %v",
			got.Sub(r.now), earliest.Sub(r.now), latest.Sub(r.now))
	}
	r.off -= got.Sub(r.now)
	r.advance(got.Sub(r.now))
	return nil
}

// stepsBack returns the steps that would bring the clocks back to an earlier offset.
func (r *clockRun) stepsBack() (steps []time.Duration) {
	c := r.machine.Calendar()
	for _, e := range append([]token.Era{{}}, c.Eras()...) {
		if step := c.Offset() - e.Offset; step > time.Minute {
			steps = append(steps, step)
		}
	}
	return steps
}

func (r *clockRun) isStepBack(d time.Duration) bool { return slices.Contains(r.stepsBack(), d) }

func (r *clockRun) resemblesStepBack(d time.Duration) bool {
	return slices.ContainsFunc(r.stepsBack(), func(step time.Duration) bool { return (d - step).Abs() <= step/10+2*time.Minute })
}

// compareClocks runs one round if a majority agrees. Otherwise the time that one round has added can make another
// clock pass for a corrected one, so the voters need further rounds to arrive at one time.
func (r *clockRun) compareClocks() {
	rounds := len(r.voters)
	if _, agreed := r.majority(); agreed {
		rounds = 1
	}
	for range rounds {
		r.compareOnce()
	}
}

// compareOnce lets each running voter ask the others, in a random order.
func (r *clockRun) compareOnce() {
	running := r.running()
	for _, i := range r.r.Perm(len(running)) {
		v := running[i]
		round := clustertime.Round{Quorum: r.quorum(), Limit: 10 * time.Second, Own: r.truth.Add(v.wrongBy)}
		for _, peer := range running {
			reading := clustertime.Reading{Wall: r.truth.Add(peer.wrongBy)}
			if peer != v {
				reading.Report = peer.clock.Report(r.uptime(peer))
			}
			round.Readings = append(round.Readings, reading)
		}
		v.clock = v.clock.Compare(r.uptime(v), round)
	}
}

// lead writes the entries that a leader writes by itself.
func (r *clockRun) lead() error {
	clock := choose(r.r, r.running()).clock
	if era, ok := clock.UnloggedEra(); ok {
		return r.apply(&fsm.BeginEra{Era: era})
	}
	if next := r.machine.Tokens().NextDeadline(); next != 0 && next <= r.now {
		return r.apply(&fsm.ExpireTokens{Limit: 1000})
	}
	return nil
}

// apply lets any running voter stamp an entry.
func (r *clockRun) apply(commands ...fsm.Command) error {
	leader, g := choose(r.r, r.running()), fsm.Group{}
	for _, c := range commands {
		it, err := item(0, c)
		if err != nil {
			return err
		}
		g.Items = append(g.Items, it)
	}
	entry := fsm.Entry{At: leader.clock.Now(r.uptime(leader)), Groups: []fsm.Group{g}}
	results, err := r.machine.Apply(r.machine.Index()+1, fsm.AppendEntry(nil, entry))
	for i := 0; i < len(results) && err == nil; i++ {
		err = results[i].Err()
	}
	for _, v := range r.running() {
		v.clock, _ = v.clock.Follow(r.uptime(v), r.log())
	}
	return err
}

// check compares each running voter with the model.
func (r *clockRun) check() error {
	reading, agreed := r.majority()
	for _, v := range r.running() {
		now := v.clock.Now(r.uptime(v))
		if now != r.now {
			return fmt.Errorf("a voter is %v ahead of the model", now.Sub(r.now))
		}
		if got := token.InstantOf(v.clock.Calendar().Time(now)); !r.resuming && got != r.reading {
			return fmt.Errorf("real time is %v, want %v", got.Time(), r.reading.Time())
		}
		if v.clock.Agreed() != agreed {
			return fmt.Errorf("a voter sees agreement: %v, want %v (%v)", v.clock.Agreed(), agreed, reading.Time())
		}
		for i, left := range r.left {
			if _, alive := r.machine.Lookup(hashOf(uint64(i+1)), now); alive != (left > 0) {
				return fmt.Errorf("token %d is alive: %v, but has %v left", i+1, alive, left)
			}
		}
		if err := r.checkDoubt(v.clock.Doubt()); err != nil {
			return err
		}
	}
	return nil
}

// checkDoubt wants no doubt with a majority. Without one, it must cover the clock of each running voter.
func (r *clockRun) checkDoubt(d clustertime.Doubt) error {
	if !r.resuming && d.Pause != 0 {
		return fmt.Errorf("%v are in doubt, although a majority has agreed since the last power cut", d.Pause)
	}
	for _, v := range r.running() {
		if ahead := r.truth.Add(v.wrongBy).Sub(r.now); r.resuming && d.Pause < ahead {
			return fmt.Errorf("%v are in doubt, but a clock is %v ahead", d.Pause, ahead)
		}
	}
	return nil
}
