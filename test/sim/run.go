package sim

import (
	"bytes"
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// session is the session of all proposals of the simulation.
var session = fsm.SessionID{1}

// run is one simulation.
type run struct {
	machine *fsm.Machine
	model   *model
	gen     *generator
	log     [][]byte
	index   uint64
	seq     uint64
	before  checkpoint // at the previous index
	raise   int        // the step at which the cluster version is raised
}

// fullEvery is the number of steps between round trips through a complete snapshot file. The other
// steps restore only the rows.
const fullEvery = 20

// recordsEvery is the number of steps between comparisons of all fields of all live tokens.
// Liveness and the results of commands are compared at every step.
const recordsEvery = 5

// Run applies steps random entries made from seed and returns the number of commands
// in them, and the first disagreement.
func Run(seed uint64, steps int) (int, error) {
	r := newRun(seed)
	if err := r.play(steps, r.compareEntry); err != nil {
		return int(r.seq), fmt.Errorf("seed %d %w\nrepeat: scripts/sim -seed %d -steps %d", seed, err, seed, steps)
	}
	if err := r.replay(); err != nil {
		return int(r.seq), fmt.Errorf("seed %d: replay: %w\nrepeat: scripts/sim -seed %d -steps %d",
			seed, err, seed, steps)
	}
	if err := r.rewind(); err != nil {
		return int(r.seq), fmt.Errorf("seed %d: rewind %w\nrepeat: scripts/sim -seed %d -steps %d",
			seed, err, seed, steps)
	}
	if err := r.undo(); err != nil {
		return int(r.seq), fmt.Errorf("seed %d: undo: %w\nrepeat: scripts/sim -seed %d -steps %d", seed, err, seed, steps)
	}
	return int(r.seq), nil
}

// Log returns steps random entries made from seed, and those of an undo. It is much faster than Run,
// because the model only guides the choice of commands.
func Log(seed uint64, steps int) ([][]byte, error) {
	r := newRun(seed)
	err := r.play(steps, func(fsm.Group, []outcome, []fsm.Result) error {
		_ = r.model.endLogin(r.machine.Epoch()) // Run reports a disagreement
		return nil
	})
	if err != nil {
		return nil, err
	}
	if r.before, err = checkpointOf(r.machine); err != nil {
		return nil, err
	}
	err = r.undo()
	return r.log, err
}

func newRun(seed uint64) *run {
	m := newModel()
	r := &run{machine: fsm.New(), model: m, gen: newGenerator(seed, m)}
	m.leases.machineRevocation, r.gen.deaths = r.machine.Leases().Revocation, r.machine.Tokens().PendingDeaths
	r.gen.secrets = r.machine.Secrets
	m.certificates.listed = func(mount, serial string) bool {
		c, _ := r.machine.Certificates().Find(mount, serial, m.at)
		return c.Listed != 0
	}
	return r
}

// entryCheck gets the commands of an entry, with the results of the model and of the machine.
type entryCheck func(g fsm.Group, want []outcome, got []fsm.Result) error

// play starts the log, and adds steps random entries.
func (r *run) play(steps int, check entryCheck) error {
	if err := r.start(); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	r.raise = r.gen.r.IntN(steps)
	for i := range steps {
		if i == r.raise {
			r.gen.next, r.gen.raised = &fsm.SetClusterVersion{Version: fsm.ClusterVersion}, true
		}
		if err := r.step(check); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
	}
	return nil
}

// start applies the first entry, which opens the session and initializes the cluster.
func (r *run) start() error {
	r.model.at = 1_000_000_000_123_456_789
	var items []fsm.Item
	for _, c := range []fsm.Command{&fsm.OpenSession{Session: session, Node: "sim"}, r.gen.initialize()} {
		it, err := item(0, c)
		if err != nil {
			return err
		}
		items = append(items, it)
		r.model.step(c)
	}
	_, err := r.apply(fsm.Group{Items: items})
	if err != nil {
		return err
	}
	r.before, err = checkpointOf(r.machine)
	return err
}

func item(seq uint64, c fsm.Command) (fsm.Item, error) {
	k, b, err := fsm.EncodeCommand(c)
	return fsm.Item{Seq: seq, Kind: k, Body: b}, err
}

func (r *run) apply(groups ...fsm.Group) ([]fsm.Result, error) {
	r.index++
	entry := fsm.AppendEntry(nil, fsm.Entry{At: r.model.at, Groups: groups})
	r.log = append(r.log, entry)
	return r.machine.Apply(r.index, entry)
}

// step makes one entry of a few commands, applies it, and checks it.
func (r *run) step(check entryCheck) error {
	r.advanceClock()
	r.issueBatchToken()
	if err := r.preselect(); err != nil {
		return err
	}
	var want []outcome
	g := fsm.Group{Session: session, Low: r.seq + 1}
	r.model.mounts.index = r.index + 1
	for range 1 + r.gen.r.IntN(4) {
		c := r.gen.command()
		r.seq++
		it, err := item(r.seq, c)
		if err != nil {
			return err
		}
		g.Items = append(g.Items, it)
		r.machine.Precheck(mustCommand(it), r.model.at) // neither the model nor a replay may show a trace of it
		r.model.quotas.machineResult = func() fsm.Result { return r.resultOfLast(g) }
		want = append(want, r.model.step(c).copied())
		if r.model.identities.loggedIn {
			break
		}
	}
	r.model.leases.endEntry(r.model.at)
	r.model.certificates.endEntry(r.model.at, &r.model.mounts, r.model.hasDeletedEntity)
	groups := []fsm.Group{g}
	if r.gen.r.IntN(10) == 0 {
		groups = append(groups, g) // a duplicate must get the same results and have no effect
	}
	got, err := r.apply(groups...)
	if err != nil {
		return err
	}
	return check(g, want, got)
}

// compareEntry compares the results of the last entry, and then the whole state.
func (r *run) compareEntry(g fsm.Group, want []outcome, got []fsm.Result) error {
	for i := range got {
		if err := compare(want[i%len(want)], got[i]); err != nil {
			return fmt.Errorf("command %d (%T): %w", i, mustCommand(g.Items[i%len(want)]), err)
		}
	}
	if err := r.model.endLogin(r.machine.Epoch()); err != nil {
		return err
	}
	return r.compareState()
}

// advanceClock sometimes moves the time forward by seconds, and rarely by hours.
func (r *run) advanceClock() {
	if r.gen.r.IntN(3) == 0 {
		r.model.at = r.model.at.Add(time.Duration(r.gen.r.IntN(8_000)) * time.Millisecond)
	}
	if r.gen.r.IntN(200) == 0 {
		r.model.at = r.model.at.Add(11 * time.Hour)
	}
	r.model.config.expire(r.model.at)
}

// copied detaches the record, which later commands of the same entry may change.
func (a outcome) copied() outcome {
	if a.record != nil {
		rec := *a.record
		a.record = &rec
	}
	return a
}

func mustCommand(it fsm.Item) fsm.Command {
	c, err := fsm.DecodeCommand(it.Kind, it.Body)
	if err != nil {
		panic(err)
	}
	return c
}

// replay checks that applying the whole log to a new machine produces the same rows.
func (r *run) replay() error {
	m := fsm.New()
	for i, e := range r.log {
		if _, err := m.Apply(uint64(i+1), e); err != nil {
			return err
		}
	}
	got, err := encodeRows(m)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, r.before.rows) {
		return fmt.Errorf("a replay of %d entries produces different rows", len(r.log))
	}
	return nil
}
