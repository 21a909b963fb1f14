package incidentapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/request"
)

// maxListedNames bounds the text of a warning.
const maxListedNames = 20

// remains counts and describes what makes an ending incomplete.
type remains struct {
	total uint64
	texts []string
}

func (r *remains) add(n uint64, what string) {
	if n > 0 {
		r.total, r.texts = r.total+n, append(r.texts, fmt.Sprintf("%d %s", n, what))
	}
}

// findRemains examines an incident whose ending is finished.
func findRemains(rq *request.Context, in *fsm.Incident, used usedMounts) (r remains, _ error) {
	var undecided uint64
	left, err := descendants.Find(rq, fsm.DescendantQuery{Source: in.Source, VisitUndecided: func(*fsm.Credential) { undecided++ }})
	if err != nil {
		return r, err
	}
	if err := findDoubtful(rq, &in.Source, func(*fsm.Credential) { undecided++ }); err != nil {
		return r, err
	}
	unknownNames, err := hasUnknownNames(rq, in)
	if err != nil {
		return r, err
	}
	later, err := countLater(rq, &in.Source)
	r.add(undecided, "undecided (end the suspicious ones with a further incident, and review the others)")
	r.add(left.Roots-left.MountRoots, "of root authorities (delete those that you have not generated)")
	r.add(left.Total(), "that could not be ended (repeat the request)")
	r.add(later, "that older credentials of the source have made since its time (`grove incident show` without -since "+
		"lists their branches: end the suspicious ones with a further incident)")
	intents := unansweredIntents(rq, &in.Source)
	r.add(uint64(len(intents)), "of the "+describeIntents(intents))
	unlisted, text := used.unlistedIntents()
	r.add(unlisted, "at most of the "+text)
	names := slices.Concat(uncoveredNames(rq.Cluster(), in), uncoveredNamesakes(rq.Cluster(), in))
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > 0 {
		r.add(uint64(len(names)), "of the accounts and entities that may be the same user's, with their tokens "+
			"(if they may be stolen, open a further incident for each login path, or with -owner for each entity): "+
			strings.Join(names[:min(len(names), maxListedNames)], ", "))
	}
	if unknownNames {
		r.add(1, "account whose other names are unknown (find its entity with `grove identity entity list`, and "+
			"open a further incident with -owner)")
	}
	if hasLostSource(rq.Cluster(), in) {
		r.add(1, "source that was deleted or moved before the incident could follow it (open a new incident for its "+
			"present owner or path, if it has one)")
	}
	return r, err
}

// countLater counts the credentials from Since on that a source spares because their makers are older. The thief
// may hold such a maker, like a secret ID on a stolen laptop.
func countLater(rq *request.Context, s *token.Source) (n uint64, err error) {
	if s.Since == 0 {
		return 0, nil
	}
	timeless := s.Timeless()
	isLater := func(l token.Line) bool {
		return slices.ContainsFunc(l, func(step token.Step) bool { return step.At >= s.Since }) && timeless.Covers(token.Trail{l})
	}
	_, err = descendants.Find(rq, fsm.DescendantQuery{Source: *timeless, Visit: func(c *fsm.Credential) {
		if slices.ContainsFunc(c.Trail, isLater) && !s.Covers(c.Trail) {
			n++
		}
	}})
	return n, err
}
