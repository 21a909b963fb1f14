package fsm

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/fsmtest/toy"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

var contractRegistry = core.NewRegistry(append(slices.Clone(features), toy.Feature)...)

// contractCase describes one effect of a command. The declarations say what becomes of that effect.
type contractCase struct {
	effect contractEffect
	// probe names the snapshot rows that show the effect, or a field of them, as in "archive.Location".
	// It is empty if the command stores nothing.
	probe     string
	log       []Command // the set-up, and then the command
	bare      bool      // the log starts on an empty machine
	inCopy    bool      // the log starts in a restored copy of another cluster
	mistake   Command   // follows the command in wayMistake, and erases its effect from the present
	prepared  int       // counts the commands between one that takes and one that gives again
	exception []contractWay
}

func (c contractCase) command() Command { return c.log[len(c.log)-1] }

func (c contractCase) name() string {
	return reflect.TypeOf(c.command()).Elem().Name() + " " + string(c.effect) + " " + c.probe
}

// contractEffect tells what a command does to access.
type contractEffect string

const (
	effectChanges contractEffect = "changes" // takes none away
	effectTakes   contractEffect = "takes"
	// With these effects, the last command of the set-up also comes after the moment.
	effectGivesAgain contractEffect = "gives again" // what that command has taken
	effectTakesAgain contractEffect = "takes again" // what that command has taken by a mistake, which is undone
)

// contractWay is a way back to a moment before the command.
type contractWay string

const (
	waySnapshot  contractWay = "restore of a snapshot that revives credentials"
	wayKeepEnded contractWay = "restore of a snapshot"
	wayMoment    contractWay = "restore to a moment"
	wayUndo      contractWay = "restore to a moment that names the command"
	wayMistake   contractWay = "restore to a moment that names a later mistake"
	wayRecovery  contractWay = "rewind for a recovery"
	wayAtStandby contractWay = "promotion, with the command at the standby"
	wayAtPrimary contractWay = "promotion, with the command at the primary"
)

// The exceptions that a declaration cannot state. Each lists the ways with the opposite outcome.
var (
	// Sealed data are useless without their keys, and the settings of the archive are those of both sites.
	exceptFromPrimary = []contractWay{wayAtStandby, wayAtPrimary}
	// No way back continues an unfinished recovery, or keeps a ticket.
	exceptAbandoned = []contractWay{wayAtPrimary}
	// So a spent ticket stays spent in all of them.
	exceptSpentTicket = []contractWay{waySnapshot, wayMoment, wayUndo, wayRecovery, wayAtStandby}
	// Time never goes back.
	exceptLatest = []contractWay{wayAtPrimary, wayRecovery}
	// Some effects of a command are protections, which a Merger keeps whatever the fate of the others is.
	exceptProtection = []contractWay{waySnapshot, wayMoment, wayUndo}
	// Every restore keeps a present mount with keys.
	exceptKeptKeys = []contractWay{wayUndo}
	// A Merger keeps a switch on, but never off.
	exceptSwitchedOff = []contractWay{waySnapshot, wayMoment, wayUndo}
	// A hook ends the leases that have ended in the history, by whichever command: their resources are gone.
	exceptLeaseEnd = []contractWay{wayMoment, wayUndo}
	// Holders rely on a later deadline, although it takes no access away. The operator can name the renewal of a token.
	exceptRenewal = []contractWay{waySnapshot, wayMoment, wayRecovery}
	// Ceilings belong to a switch, so the list of later changes has no name for them.
	exceptUnnamed = []contractWay{wayUndo}
	// Some removals cannot be given again, and apply at once: a deleted entity, and what a login has used up.
	exceptFinal = []contractWay{wayRecovery}
	// Every restore repeats the ending of an incident.
	exceptEnding = []contractWay{waySnapshot, wayUndo}
	// A snapshot undoes no disabling or offboarding of an entity, but the operator can name the command.
	exceptDisabledEntity = []contractWay{waySnapshot}
)

// contractFate returns the fate that a command declares, or its inner one.
func contractFate(t *testing.T, m *core.Machine, c Command) core.Fate {
	outcome, inner := c.GoingBack(m), core.Innermost(c)
	switch {
	case outcome == core.AsInner && inner != c:
		return contractFate(t, m, inner)
	case outcome.Fate() == core.AsInner, inner != c:
		t.Errorf("%T: want the fate AsInner exactly for a command with an inner one", c)
	case outcome == core.Repeated:
		t.Errorf("%T is Repeated, but has no Keep", c)
	}
	return outcome.Fate()
}

// holds derives from the declarations whether the effect is still there after each way back.
func (c contractCase) holds(fate core.Fate, side core.Side) map[contractWay]bool {
	if c.effect == effectGivesAgain { // the other ways do not repeat the removal
		return map[contractWay]bool{wayMoment: true, wayUndo: slices.Contains(c.exception, wayUndo)}
	}
	present, takes := fate == core.FromPresent, c.effect != effectChanges
	repeated := takes && (fate == core.Repeated || fate == core.TokensHold && strings.HasPrefix(c.probe, "token"))
	holds := map[contractWay]bool{
		waySnapshot:  present,
		wayMoment:    present || repeated || takes && fate == core.RemovalsHold,
		wayUndo:      present,
		wayRecovery:  repeated, // it neither applies removals nor merges
		wayAtStandby: side == core.Site,
		wayAtPrimary: side == core.Data,
	}
	for _, way := range c.exception {
		holds[way] = !holds[way]
	}
	holds[wayKeepEnded] = holds[waySnapshot] || c.endsCredential()
	if c.mistake != nil {
		holds[wayMistake] = holds[wayMoment]
	}
	return holds
}

// endsCredential reports whether the command ends a credential or a lease, or spends a use.
func (c contractCase) endsCredential() bool {
	switch c.command().(type) {
	case *AddCeilings, *ReturnChildren: // they only limit a token
		return false
	}
	ofCredentials := strings.HasPrefix(c.probe, "token") || strings.HasPrefix(c.probe, "revoked_")
	return (c.effect != effectChanges && ofCredentials) || slices.Equal(c.exception, exceptLeaseEnd)
}

// shows reports whether the case needs that fate. With a mere change, most fates act like Undone.
func (c contractCase) shows(fate core.Fate) bool {
	return fate == core.Undone || c.probe != "" && (fate == core.FromPresent || c.effect != effectChanges)
}

// TestGoingBackContract takes every command through each way back.
func TestGoingBackContract(t *testing.T) {
	empty := contractState{contractRegistry.NewMachine().Freeze()}
	base, cases := contractCases(t, empty)
	m, shown := base.thaw(t), map[Kind]bool{}
	for _, c := range cases {
		command := c.command()
		fate := contractFate(t, m, command)
		shown[command.Kind()] = shown[command.Kind()] || c.shows(fate)
		t.Run(c.name(), func(t *testing.T) {
			if c.bare {
				c.run(t, empty, fate)
			} else {
				c.run(t, base, fate)
			}
		})
	}
	for _, f := range contractRegistry.Features {
		for _, command := range f.Commands {
			if !shown[command.Kind()] {
				t.Errorf("%T: contractCases has no case that shows its fate", command)
			}
		}
	}
}

func (c contractCase) run(t *testing.T, base contractState, fate core.Fate) {
	if c.inCopy {
		m := base.thaw(t)
		m.Restores.Last = core.LastRestore{StoreEpoch: 1, Copy: true}
		base = contractState{m.Freeze()}
	}
	later := c.log[len(c.log)-1:]
	if c.effect == effectGivesAgain || c.effect == effectTakesAgain {
		later = c.log[len(c.log)-2-c.prepared:]
	}
	moment := base.after(t, c.log[:len(c.log)-len(later)]...)
	m := moment.thaw(t)
	without, side := contractProbe(t, m, c.probe)
	contractApply(t, m, later...)
	with, _ := contractProbe(t, m, c.probe)
	if c.effect == effectGivesAgain {
		with = without
		without, _ = contractProbe(t, moment.after(t, later[0]).thaw(t), c.probe)
	}
	if (with == without) != (c.probe == "") {
		t.Fatalf("the probe does not fit the command: it reads\n%s\nand then\n%s", without, with)
	}
	ways := c.holds(fate, side)
	if c.effect != effectChanges && !ways[wayMoment] {
		t.Errorf("with the fate %q, a restore to a moment gives access back", fate)
	}
	for way, holds := range ways {
		next, want := c.goBack(t, way, moment, m, later), without
		if holds {
			want = with
		}
		if _, err := next.Apply(next.Index()+1, AppendEntry(nil, Entry{})); err != nil { // removes dead tokens
			t.Fatal(err)
		}
		if got, _ := contractProbe(t, next, c.probe); got != want && c.probe != "" {
			t.Errorf("%s: want holds=%v for the fate %q and side %d\n got %s\nwant %s", way, holds, fate, side, got, want)
		}
		if err := next.Check(); err != nil && !c.bare && way != wayRecovery { // a recovery only reads its state
			t.Errorf("%s: %v", way, err)
		}
	}
}

// goBack returns the state after a way back. The later commands lead from the moment to the present.
func (c contractCase) goBack(
	t *testing.T, way contractWay, moment contractState, present *core.Machine, later []Command,
) *core.Machine {
	m := moment.thaw(t)
	switch way {
	case waySnapshot, wayKeepEnded:
		restore.Merge(m, present, core.Way{Revive: way == waySnapshot})
	case wayAtStandby:
		site.MergePromoted(m, present, Succession{Complete: true})
	case wayAtPrimary:
		primary := contractState{present.Freeze()}.thaw(t)
		if _, err := m.Apply(m.Index()+1, AppendEntry(nil, Entry{At: primary.Meta.At})); err != nil { // as before any restore
			t.Fatal(err)
		}
		m.Advance(primary.Index()) // or the merge would lower the versions of entries
		site.MergePromoted(primary, m, Succession{Complete: true})
		return primary
	default:
		return c.rewind(t, way, m, later)
	}
	return m
}

func (c contractCase) rewind(t *testing.T, way contractWay, history *core.Machine, later []Command) (m *core.Machine) {
	var cfg RewindConfig
	undo := func(nth int) {
		name := ChangeName{history.Restores.Last.StoreEpoch, history.Index() + uint64(nth), 1}
		cfg.Undo = append(cfg.Undo, name.String())
	}
	if c.effect == effectTakesAgain {
		undo(1)
	}
	switch way {
	case wayMistake:
		later = append(slices.Clone(later), c.mistake)
		undo(len(later))
	case wayUndo:
		undo(len(later))
	case wayRecovery:
		cfg.Mode = RewindForRecovery
	}
	rw, err := restore.NewRewind(history, cfg)
	if err != nil {
		t.Fatal(err)
	}
	contractApply(t, history, later...)
	if way == wayRecovery {
		m, err = rw.Result()
	} else {
		m, _, _, err = rw.Merge()
	}
	if err != nil {
		t.Fatalf("%s: %v", way, err)
	}
	return m
}
