package operator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// step is a kind of thing that an operator does. The run settles and checks the tokens after each step.
type step struct {
	name   string
	weight int
	// possible reports whether the step can be played now, without losing the quorum for good.
	possible func(*model) bool
	play     func(*run)
	// slow steps can take half a minute or more, so short sequences leave them out.
	slow bool
	// needs reports whether the host can play the step; nil: every host can.
	needs func(*host) bool
}

// steps lists all steps. A change of the list changes the sequence of every seed.
var steps = []step{
	{name: "stop", weight: 3, possible: (*model).hasQuorum, play: (*run).stopMember},
	{name: "start", weight: 3, possible: hasStopped, play: (*run).startMember},
	{name: "freeze", weight: 3, possible: hasFreezable, play: (*run).freezeUnderWrites, slow: true},

	{name: "move", weight: 2, possible: always, play: (*run).move},
	{name: "rename", weight: 2, possible: hasNameable, play: (*run).rename},
	{name: "rotate", weight: 2, possible: hasSeveral, play: (*run).rotateAddresses},
	{name: "renumber", weight: 2, possible: always, play: (*run).renumber},

	{name: "add", weight: 3, possible: hasRoom, play: (*run).scaleUp},
	{name: "remove", weight: 3, possible: (*model).hasQuorum, play: (*run).remove},
	{name: "demote", weight: 1, possible: (*model).hasQuorum, play: (*run).demote},
	{name: "promote", weight: 2, possible: hasDemoted, play: (*run).promote},
	{name: "leave", weight: 1, possible: (*model).hasQuorum, play: (*run).leave},
	{name: "zone-spare", weight: 1, possible: mayAddZoneSpare, play: (*run).failOverInZone, slow: true},

	{name: "replace-same-id", weight: 1, possible: hasSpare, play: (*run).replaceWithSameID},
	{name: "replace-new-id", weight: 2, possible: hasReplaceable, play: (*run).replaceWithNewID},
	{name: "replace-in-place", weight: 1, possible: hasSpareVoter, play: (*run).replaceInPlace, slow: true},
	{name: "replace-all", weight: 3, possible: (*model).hasQuorum, play: (*run).replaceAll, slow: true},

	{name: "clone", weight: 1, possible: mayCopy, play: (*run).clone},
	{name: "namesakes", weight: 1, possible: mayCopy, play: (*run).startNamesakes},
	{name: "succeed", weight: 2, possible: hasSuccessor, play: (*run).letCopySucceed},

	{name: "early-init", weight: 1, possible: hasSpare, play: (*run).initializeEarly},
	{name: "foreign-cluster", weight: 1, possible: (*model).hasQuorum, play: (*run).meetForeignCluster},

	{name: "run-as-root", weight: 1, possible: (*model).hasQuorum, play: (*run).runAsRoot, needs: (*host).hasServiceUser},
	{name: "wrong-owner", weight: 1, possible: (*model).hasQuorum, play: (*run).denyAccess},
	{name: "fs-group", weight: 1, possible: (*model).hasQuorum, play: (*run).applyFSGroup},
	{name: "foreign-files", weight: 1, possible: (*model).hasQuorum, play: (*run).leaveForeignFiles},
	{name: "second-process", weight: 1, possible: (*model).hasQuorum, play: (*run).startSecondProcess},

	{name: "late-volume", weight: 2, possible: (*model).hasQuorum, play: (*run).mountLate},
	{name: "returning-volumes", weight: 2, possible: hasSpare, play: (*run).returnVolumes, slow: true},

	{name: "power-cut", weight: 2, possible: (*model).hasQuorum, play: (*run).stayOff},
	{name: "one-clock", weight: 2, possible: (*model).hasQuorum, play: (*run).stepOneClock, needs: shiftsClocks},
	{name: "most-clocks", weight: 4, possible: (*model).hasQuorum, play: (*run).stepMostClocks, needs: shiftsClocks},
	{name: "weekend", weight: 3, possible: hasSeveralVoters, play: (*run).returnOneByOne, needs: shiftsClocks, slow: true},

	{name: "wrong-key", weight: 2, possible: (*model).hasQuorum, play: (*run).giveWrongKeys},
	{name: "mistaken-seal", weight: 2, possible: lacksStaticSeal, play: (*run).startWithMistakenSeal},
	{name: "rekey", weight: 1, possible: (*model).hasQuorum, play: (*run).rekeyWithoutMember},
	{name: "half-rotated-key", weight: 2, possible: hasStaticSeal, play: (*run).rotateStaticKey},
	{name: "differing-key", weight: 1, possible: mayAddDifferingKey, play: (*run).addDifferingKey},
	{name: "regenerated-key", weight: 2, possible: mayRotateSealKey, play: (*run).regenerateKeyFile},

	{name: "rewrite-schedule", weight: 2, possible: (*model).hasQuorum, play: (*run).rewriteSchedule},
	{name: "rewrite-archive", weight: 1, possible: (*model).hasQuorum, play: (*run).rewriteArchive},
	{name: "missing-folder", weight: 2, possible: (*model).hasQuorum, play: (*run).takeFolderAway},
	{name: "lost-writes", weight: 1, possible: (*model).hasQuorum, play: (*run).loseWrites, slow: true},
}

const (
	// maxLiving, maxMembers and maxWaiting bound the processes of a seed and its dead members. Only the
	// replacement of all machines exceeds them, until it ends.
	maxLiving, maxMembers, maxWaiting = 5, 8, 3
	// shortSequence is the largest number of steps without slow ones.
	shortSequence = 10
)

func always(*model) bool           { return true }
func hasStopped(s *model) bool     { return len(s.stopped()) > 0 }
func hasSeveral(s *model) bool     { return len(s.living()) > 1 }
func hasNameable(s *model) bool    { return len(nameable(s)) > 0 }
func hasSpare(s *model) bool       { return len(s.spare()) > 0 }
func hasSpareVoter(s *model) bool  { return len(spareVoters(s)) > 0 }
func hasReplaceable(s *model) bool { return hasSpareVoter(s) && len(s.members) < maxMembers }
func hasRoom(s *model) bool        { return s.hasQuorum() && len(s.living()) < maxLiving }
func hasDemoted(s *model) bool     { return s.hasQuorum() && len(demoted(s)) > 0 }
func mayCopy(s *model) bool        { return s.hasQuorum() && len(s.waiting) < maxWaiting }
func hasSuccessor(s *model) bool   { return len(successors(s)) > 0 }
func hasFreezable(s *model) bool   { return len(freezable(s)) > 0 }

func hasSeveralVoters(s *model) bool { return s.hasQuorum() && s.quorum() > 1 }

func hasStaticSeal(s *model) bool      { return s.hasQuorum() && s.keys.seal == staticSeal }
func lacksStaticSeal(s *model) bool    { return s.hasQuorum() && s.keys.seal != staticSeal }
func mayAddDifferingKey(s *model) bool { return hasStaticSeal(s) && hasRoom(s) }

// mayRotateSealKey is false with a lost member, because a rotation needs all members.
func mayRotateSealKey(s *model) bool {
	return hasStaticSeal(s) && len(s.living()) == len(s.members)
}

func shiftsClocks(h *host) bool { return h.shiftsClocks }

// selectSteps returns the steps that a host can play in sequences of a length. If there are names, it returns
// only those steps, together with stop and start, of which one is always possible.
func selectSteps(h *host, length int, names []string) ([]step, error) {
	var known []string
	for _, s := range steps {
		known = append(known, s.name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("no step %q: want some of %s", name, strings.Join(known, ","))
		}
	}
	selected := slices.Clone(steps)
	for i := range selected {
		if slices.Contains(names, selected[i].name) {
			selected[i].weight *= 8 // so that stop and start do not fill the sequence
		}
	}
	return slices.DeleteFunc(selected, func(s step) bool {
		if s.needs != nil && !s.needs(h) {
			return true
		}
		if len(names) > 0 {
			return !slices.Contains(names, s.name) && s.name != "stop" && s.name != "start"
		}
		return s.slow && length <= shortSequence
	}), nil
}

// stepBag draws steps without putting them back, so that a sequence has many kinds.
type stepBag struct {
	rng   *rand.Rand
	kinds []step
	left  []step
}

// draw removes the first possible step from the bag, which it refills if there is none.
func (b *stepBag) draw(s *model) step {
	for {
		if i := slices.IndexFunc(b.left, func(st step) bool { return st.possible(s) }); i >= 0 {
			st := b.left[i]
			b.left = slices.Delete(b.left, i, i+1)
			return st
		}
		var more []step
		for _, st := range b.kinds {
			more = append(more, slices.Repeat([]step{st}, st.weight)...)
		}
		b.rng.Shuffle(len(more), func(i, j int) { more[i], more[j] = more[j], more[i] })
		b.left = append(b.left, more...)
	}
}

func (r *run) oneIn(n int) bool { return r.rng.IntN(n) == 0 }

func (r *run) pick(machines []*machine) *machine { return machines[r.rng.IntN(len(machines))] }

// pickSome returns at least the given number of the machines, in random order.
func (r *run) pickSome(machines []*machine, least int) []*machine {
	machines = slices.Clone(machines)
	r.rng.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	return machines[:least+r.rng.IntN(len(machines)-least+1)]
}

// stopMember stops a member. It ends the quorum in some cases, and whenever no member is spare.
func (r *run) stopMember() {
	if r.oneIn(4) || !r.stopSpare(nil) {
		r.stop(r.pick(r.running()))
	}
}

// stopSpare stops a member, other than except, that the quorum does not need. It reports whether there is one.
func (r *run) stopSpare(except *machine) bool {
	spare := filter(without(r.spare(), except), answers)
	if len(spare) > 0 {
		r.stop(r.pick(spare))
	}
	return len(spare) > 0
}

func (r *run) startMember() { r.start(r.pickSome(r.stopped(), 1)...) }
