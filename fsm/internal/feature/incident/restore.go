package incident

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// changeOfIncident is the kind of the incidents in the report of a restore.
const changeOfIncident = "incident"

// BelongsTo lets a promotion take the incidents of the primary.
func (*Incidents) BelongsTo() core.Side { return core.Data }

// Merge keeps the present incidents, adds those that only the snapshot has, and repeats all endings.
func (t *Incidents) Merge(mg *core.RestoreMerge) {
	next := *Of(mg.Present)
	for _, in := range next {
		if old, found := t.Get(in.Name); in.State() != Released && (!found || old.State() != in.State()) {
			mg.Kept.Add(changeOfIncident, core.RestoreKeeps, in.Name)
		}
	}
	for _, in := range *t {
		var ok bool
		if next, ok = next.withRestored(*in, mg.SameCluster, mg.Restored.Meta.At); !ok {
			mg.Kept.Add(changeOfIncident, core.RestoreOmits, in.Name)
		}
	}
	*t = next
	t.repeatEndings(mg.Restored)
	for _, in := range *t {
		if in.EndedAt != 0 && !mg.Promotion {
			in.endRestoredTokens(mg.Restored)
		}
	}
}

// withRestored adds an incident of a snapshot. That of another cluster gets a new name if its own is taken.
func (t Incidents) withRestored(in Incident, sameCluster bool, now token.Instant) (Incidents, bool) {
	present, found := t.Get(in.Name)
	switch {
	case !found:
	case sameCluster, present.ContainedAt == in.ContainedAt && present.EndedAt >= in.EndedAt:
		return t, true
	default:
		in.Name = fmt.Sprintf("%.44s-%d", in.Name, in.ContainedAt)
	}
	return t.with(in, now)
}

// endRestoredTokens does not wait for the steps of the ending, so that the report of the restore does not
// announce the return of these tokens. The result of a merge travels as a snapshot, so any order will do.
func (in *Incident) endRestoredTokens(m *core.Machine) {
	view := m.Tokens.Forest.LiveView(m.Meta.At)
	screen := view.NewTrailScreen(&in.Source)
	var suspects []forest.Ref
	for ref := range view.Tokens {
		if screen.Screen(ref).Suspect {
			suspects = append(suspects, ref)
		}
	}
	for _, ref := range suspects {
		if m.Tokens.Forest.Alive(ref, m.Meta.At) {
			in.endToken(m, ref)
			m.Meta.Events.Reset()
		}
	}
}
