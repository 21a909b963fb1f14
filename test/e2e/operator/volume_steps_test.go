package operator

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// volume is a data directory that is not at its machine's path. A rename stands for a mount: in both cases, the
// path leads elsewhere, and the open files of a process stay where they were.
type volume struct {
	dir          string
	foreignFiles []string
}

// emptyVolume returns the directory that a machine has without a mount.
func (r *run) emptyVolume(m *machine) volume {
	dir, err := os.MkdirTemp(filepath.Dir(m.Data()), "volume-")
	r.must(err)
	r.must(r.host.handOver(dir))
	return volume{dir: dir}
}

// mount puts a volume at the path of m, and returns the one that was there.
func (r *run) mount(m *machine, v volume) volume {
	former := volume{v.dir + "-before", m.foreignFiles}
	r.must(os.Rename(m.Data(), former.dir))
	r.must(os.Rename(v.dir, m.Data()))
	m.foreignFiles = v.foreignFiles
	return former
}

// startWithoutVolume restarts a member with an empty directory, and returns its volume.
func (r *run) startWithoutVolume(m *machine) volume {
	r.dismissCopies(m.id)
	r.stop(m)
	r.logf("withhold the volume of %s", m)
	withheld := r.mount(m, r.emptyVolume(m))
	m.hasData = false
	r.start(m)
	return withheld
}

// mountLate mounts the volume of a member after its start. The node has either rejoined empty by then, or it is
// alone and gets an init. It must stop without writing to the volume, and serve after its next start.
func (r *run) mountLate() {
	m := r.pick(r.running())
	rejoins, restarting := r.hasQuorumWithout(m) && r.oneIn(2), []*machine{m}
	if !rejoins {
		restarting = r.cutPower()
	}
	withheld := r.startWithoutVolume(m)
	if r.awaitListener(m); rejoins {
		r.settle()
	}
	before := r.list(withheld.dir)
	r.logf("mount the volume of %s", m)
	r.mount(m, withheld)
	m.up, m.hasData = false, !rejoins
	if !rejoins && !r.oneIn(3) {
		r.logf("init at %s: %s", m, describeInit(m.initialize()))
	}
	r.awaitExit(m, 0, "its path leads to another directory", func() {
		if changed := r.list(m.Data()).changes(before); len(changed) > 0 {
			r.failf("%s has written to a volume that it has not locked: %v", m, changed)
		}
	})
	r.start(restarting...)
}

// returnVolumes lets members rejoin without their volumes, one after the other, and revokes a token. They then get
// their volumes back, in turn or at once. At least one member that knows their successors keeps running.
func (r *run) returnVolumes() {
	r.start(r.stopped()...)
	r.settle()
	var members []*machine
	volumes := map[*machine]volume{}
	for _, m := range r.pickSome(r.living(), min(3, len(r.living())))[1:] {
		if r.hasQuorumWithout(m) {
			members, volumes[m] = append(members, m), r.startWithoutVolume(m)
			r.settle()
		}
	}
	r.checkTokens() // revokes one that the volumes know
	exchange := func(superseded bool, members ...*machine) {
		r.stop(members...)
		for _, m := range members {
			r.logf("%s gets its other volume, which is superseded: %t", m, superseded)
			volumes[m], m.hasData = r.mount(m, volumes[m]), !superseded
		}
		r.start(members...)
	}
	if r.oneIn(2) {
		for _, m := range members {
			exchange(true, m)
			r.awaitWithoutRevival("every running member is healthy", r.allHealthy)
			r.settle()
		}
		return
	}
	if exchange(true, members...); r.hasQuorum() {
		r.awaitWithoutRevival("every running member is healthy", r.allHealthy)
		return
	}
	for _, m := range members {
		r.awaitListener(m)
	}
	r.observe(hearingTime)
	r.awaitWithoutRevival("health names the recovery of a cluster without a quorum", r.healthNamesRecovery)
	exchange(false, members...)
}

// awaitWithoutRevival is await, and checks meanwhile that no member accepts a token that has ended.
func (r *run) awaitWithoutRevival(promise string, check func() error) {
	_, _, ended := r.ledger.tokens()
	latest := ended[max(0, len(ended)-5):]
	r.await(serviceTime, promise, func() error {
		result := check()
		if err := inParallel(r.running(), func(m *machine) error { return checkNoneWorks(m, latest) }); err != nil {
			r.failf("%v", err)
		}
		return result
	})
}

func (r *run) healthNamesRecovery() error {
	var answers []error
	for _, m := range r.running() {
		health := m.health()
		if strings.Contains(health.Text("unhealthy_reason"), "recover") {
			return nil
		}
		answers = append(answers, fmt.Errorf("%s answers %s", m, describe(health)))
	}
	return errors.Join(answers...)
}
