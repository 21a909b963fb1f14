package restore

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
)

// Thing is an object that a request has ended, with the verdict of an undo.
type Thing struct {
	Kind, Name string
	ID         string  // of an entity or a group, which the API also addresses by that
	Away       Absence // "" if the thing returns
	Detail     string  // explains Away to the operator
	// Names put the steps off if a command ends one of them after the plan was made.
	Names []string
	// Steps are bounded commands without a caller. A returning thing without steps shares those of the
	// last thing that has some.
	Steps []core.Command
	// Namespace is set if the steps are commands that change only the namespace of their request.
	Namespace namespace.ID
}

// Absence tells why an undo does not bring a thing back. The texts are part of the API.
type Absence string

// The reasons.
const (
	AwayExpired   Absence = "expired"
	AwayEnded     Absence = "ended" // a later command would have ended it too
	AwayTaken     Absence = "name_taken"
	AwayUnknown   Absence = "unknown"
	AwayRefused   Absence = "refused" // by something present, such as a quota
	AlreadyBack   Absence = "already_back"
	Outside       Absence = "outside"        // the end has had its effect outside of the cluster
	StillDetached Absence = "still_detached" // a token works without its former ancestors
)

// ChildToken is the kind of the descendants of a token that was revoked alone.
const ChildToken = "child_token"

// NamespaceKind is the kind of a deleted namespace.
const NamespaceKind = "namespace"

// UndoReport lists all that a request has ended. The JSON names are part of the API.
type UndoReport struct {
	Request     string      `json:"request_id"`
	DryRun      bool        `json:"dry_run"`
	Time        time.Time   `json:"time"` // of the request
	Returned    []UndoGroup `json:"returned"`
	AlreadyBack []UndoGroup `json:"already_back"`
	StaysAway   []UndoGroup `json:"stays_away"`
	Outside     []UndoGroup `json:"outside"`
	// StillDetached has the working tokens that the undo of a RevokeOrphan cannot put back.
	StillDetached []UndoGroup `json:"still_detached,omitempty"`
	// WouldHaveEnded has the accessors of all trees among them that live only because of the request. Spaces
	// separate them, so that a shell can pass them on, and an audit record needs only one hash.
	WouldHaveEnded string `json:"would_have_ended,omitempty"`
}

// NewUndoReport returns the empty report about a request of the time at.
func NewUndoReport(request string, dryRun bool, at time.Time) UndoReport {
	none := []UndoGroup{}
	return UndoReport{
		Request: request, DryRun: dryRun, Time: at, Returned: none, AlreadyBack: none, StaysAway: none, Outside: none,
	}
}

// UndoGroup holds the things of one kind with the same verdict.
type UndoGroup struct {
	Kind   string   `json:"kind"`
	Count  int      `json:"count"`
	Names  []string `json:"names"`            // the first ones; accessors for tokens
	Reason Absence  `json:"reason,omitempty"` // only in StaysAway
	Detail string   `json:"detail,omitempty"`
}

// The bounds of one list of an UndoReport. Further groups have no Detail, and so are few.
const (
	maxGroupNames     = 1000
	maxDetailedGroups = 32
)

// Add counts a thing in the list for its verdict.
func (r *UndoReport) Add(t Thing) {
	list, reason := &r.StaysAway, Absence("")
	switch t.Away {
	case "":
		list = &r.Returned
	case AlreadyBack:
		list = &r.AlreadyBack
	case Outside:
		list = &r.Outside
	case StillDetached:
		list = &r.StillDetached
	default:
		reason = t.Away
	}
	fits := func(g UndoGroup) bool { return g.Kind == t.Kind && g.Reason == reason && g.Detail == t.Detail }
	i := slices.IndexFunc(*list, fits)
	if i < 0 && len(*list) >= maxDetailedGroups {
		t.Detail = ""
		i = slices.IndexFunc(*list, fits)
	}
	if i < 0 {
		i, *list = len(*list), append(*list, UndoGroup{Kind: t.Kind, Reason: reason, Detail: t.Detail})
	}
	g := &(*list)[i]
	if g.Count++; g.Count <= maxGroupNames {
		g.Names = append(g.Names, t.Name)
	}
}

// Shortfall says why the undo is no success, or is "". Things that the rule keeps away are no shortfall, unless
// nothing else is back. A revoke-orphan is also undone when its children have ended like their parent.
func (r *UndoReport) Shortfall() string {
	hasChildren := slices.ContainsFunc(r.StaysAway, func(g UndoGroup) bool { return g.Kind == ChildToken })
	switch {
	case len(r.StillDetached) > 0:
		return "the undo is incomplete, because some tokens still work without their former ancestors"
	case len(r.Returned)+len(r.AlreadyBack)+len(r.StaysAway)+len(r.Outside) == 0:
		return "" // such as a repeated revocation, which now keeps nothing away
	case len(r.Returned)+len(r.AlreadyBack) == 0 && !hasChildren:
		return "nothing of this request can return"
	case slices.ContainsFunc(r.StaysAway, func(g UndoGroup) bool { return g.Reason == AwayRefused || g.Reason == AwayUnknown }):
		return "the undo is incomplete, because some things are refused or uncertain"
	}
	return ""
}
