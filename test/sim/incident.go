package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// incidentEvery is the number of entries between two calls of compareIncident.
const incidentEvery = 16

// noteMaker records that maker, which may be nil, has created or rotated n.
func (m *model) noteMaker(n, maker *modelToken) {
	if maker == nil || maker == n {
		return
	}
	if n.makers == nil {
		n.makers = map[*modelToken]bool{}
	}
	n.makers[maker] = m.stage == raised
	for earlier, recorded := range maker.makers {
		n.makers[earlier] = n.makers[earlier] || recorded
	}
}

// compareIncident contains and then ends one token, dead or alive, on a copy of the machine. That must stop
// exactly the tokens that descend from it (P22).
func (r *run) compareIncident() error {
	m := r.model
	if m.stage != raised || len(m.all) == 0 || r.index%incidentEvery != 0 {
		return nil
	}
	machine, err := thaw(r.machine)
	if err != nil {
		return err
	}
	stolen := m.all[int(r.index/incidentEvery)%len(m.all)]
	source := token.Source{Tokens: []token.StepID{token.StepIDOf(stolen.rec.Accessor)}}
	if err := applyAlone(machine, &fsm.PutIncident{Name: "i", Source: source, End: true}); err != nil {
		return err
	}
	contained := map[*modelToken]bool{}
	live := slices.DeleteFunc(slices.Clone(m.all), func(n *modelToken) bool { return !n.alive(m.at) })
	for _, n := range live {
		contained[n] = new(machine.Tokens().Status(n.rec.Hash, m.at)).Contained()
		if must, may := n.descendsFrom(stolen.rec.Accessor); must && !contained[n] || contained[n] && !may {
			return fmt.Errorf("an incident of %s contains %s: %v, want %v", stolen.rec.Accessor, n.rec.Accessor, contained[n], must)
		}
	}
	for _, step := range machine.Freeze().PlanEnding("i", storage.Layouts{}) {
		err = cmp.Or(err, applyAlone(machine, step))
	}
	for _, n := range live {
		if alive := machine.Tokens().IsAlive(n.rec.Hash, m.at); alive == contained[n] && (alive || !m.inLockedTree(n)) {
			return fmt.Errorf("after the ending of %s, %s is alive: %v, want %v", stolen.rec.Accessor, n.rec.Accessor, alive, !alive)
		}
	}
	return cmp.Or(err, machine.Check())
}

// descendsFrom reports whether the machine must know, and whether it may claim, that n descends from a token.
func (n *modelToken) descendsFrom(a token.Accessor) (must, may bool) {
	must = n.rec.Accessor == a
	for maker, recorded := range n.makers {
		if maker.rec.Accessor == a {
			must, may = must || recorded, true
		}
	}
	return must, must || may
}

// applyAlone applies a command that must succeed, without advancing the time.
func applyAlone(machine *fsm.Machine, c fsm.Command) error {
	kind, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return err
	}
	entry := fsm.AppendEntry(nil, fsm.Entry{At: machine.Now(0), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}}})
	results, err := machine.Apply(machine.Index()+1, entry)
	if err != nil {
		return err
	}
	return results[0].Err()
}
