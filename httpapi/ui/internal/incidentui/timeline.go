package incidentui

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/httpapi/wire"
)

// maxTimelineBranches keeps the operators' steps visible among the branches of a large source.
const maxTimelineBranches = 5

// moment is an entry of the timeline.
type moment struct {
	Label, Detail string
	Time          time.Time
}

// Timeline returns the theft, the starts of the largest branches that are still stored, and the steps of the
// operators, in the order of time.
func (p *content) Timeline() (moments []moment) {
	add := func(label, detail string, at time.Time) {
		if !at.IsZero() {
			moments = append(moments, moment{label, detail, at})
		}
	}
	in := p.Incident
	add("Assumed time of the theft", "", in.Source.Since)
	for _, b := range p.Found.Branches[:min(len(p.Found.Branches), maxTimelineBranches)] {
		add("Branch created", b.Label()+" at "+b.Path, b.Created)
	}
	add("Contained", in.Reason, in.ContainedAt)
	add("Ended", wire.CountsText(in.Ended), in.EndedAt)
	add("Released", "New logins are allowed", in.ReleasedAt)
	slices.SortStableFunc(moments, func(a, b moment) int { return a.Time.Compare(b.Time) })
	return moments
}
