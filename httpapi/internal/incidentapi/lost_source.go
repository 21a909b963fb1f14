package incidentapi

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/request"
)

// Before fsm.WholeIncidentVersion, incidents did not follow deletions and moves, and no history recorded them.
// The origins of the credentials that such an incident contains can still lead to its source.

// hasLostSource reports whether an incident that was contained earlier may know no way to its source any more.
func hasLostSource(n request.Cluster, in *fsm.Incident) (lost bool) {
	s := &in.Source
	switch {
	case in.ContainedAt == in.EndedAt || len(in.Accounts) > 0 || s.CoversUse:
		return false
	case len(s.Owners) > 0:
		return hasLostAccounts(n, s)
	case s.Path != "" && len(s.Moves) == 0:
		n.View(func(v fsm.ClusterView) { lost = len(mountsReachedBy(v, s.Path)) == 0 })
	}
	return lost
}

// regainSources stores the result of regainSource for each contained incident, and reports success.
func regainSources(ctx context.Context, n request.Cluster) (done bool) {
	for _, in := range incidentsOf(n) {
		if in.State() != fsm.IncidentContained {
			continue
		}
		s, err := regainSource(n, in)
		var r fsm.Result
		if err == nil && len(s.Moves) > len(in.Source.Moves) {
			r, err = n.Propose(ctx, &fsm.PutIncident{
				Name: in.Name, Source: s, SourceName: in.SourceName, Reason: in.Reason, Replaces: in.Revision,
			})
		}
		if err != nil || r.Stale {
			return false
		}
	}
	return true
}

// regainSource returns the source of an incident. One from before fsm.WholeIncidentVersion gains the present
// paths of its moved mounts, or the login paths of the accounts that have left its owner.
func regainSource(n request.Cluster, in *fsm.Incident) (token.Source, error) {
	s := in.Source
	if s.CoversUse || s.Path == "" && len(s.Owners) == 0 || !n.SupportsVersion(fsm.WholeIncidentVersion) {
		return s, nil
	}
	mountPaths := map[string]string{} // by UUID
	n.View(func(v fsm.ClusterView) {
		for _, mt := range v.MountTable().All() {
			mountPaths[mt.UUID] = mt.Path
		}
	})
	found := map[string]bool{}
	note := func(mount string, step token.Step) {
		if now, enabled := mountPaths[mount]; enabled && s.Names(&step) {
			found[presentPath(&s, &step, now)] = true
		}
	}
	_, err := descendants.FindAt(n.Root(), fsm.DescendantQuery{Source: *s.Timeless(), VisitMounted: note, Visit: func(c *fsm.Credential) {
		visitMountedSteps(c.Trail, note)
	}})
	for _, path := range slices.Sorted(maps.Keys(found)) {
		known := s.Names(&token.Step{Path: path}) || len(s.Owners) > 0 && isAccountOf(n, path, s.Owners[0])
		if path != "" && !known && len(s.Moves) < fsm.MaxMoves {
			s.Moves = append(slices.Clip(s.Moves), token.Move{Path: path, At: in.ContainedAt})
		}
	}
	return s, err
}

// presentPath returns the path that stands for a source now, given one of its steps and the present path of that
// step's mount. It is "" if the step does not tell.
func presentPath(s *token.Source, step *token.Step, mountPath string) string {
	if len(s.Owners) > 0 {
		if _, name, isUser := token.SplitUserPath(step.Path); isUser {
			return mountPath + "login/" + name
		}
		return ""
	}
	// These segments start the paths below a mount at which it issues credentials.
	end := -1
	for _, first := range []string{"login", "role", "issue", "sign", "sign-verbatim", "issuer", "root"} {
		if i := strings.Index(step.Path+"/", "/"+first+"/"); i >= 0 && (end < 0 || i < end) {
			end = i
		}
	}
	if end < 0 || strings.HasPrefix(step.Path, mountPath) || !strings.HasPrefix(step.Path, s.Path) {
		return ""
	}
	return strings.TrimSuffix(mountPath, "/") + s.Path[min(end, len(s.Path)):]
}

// isAccountOf reports whether the user of a login path belongs to an entity, or to the one that it was merged into.
func isAccountOf(n request.Cluster, loginPath, entity string) (is bool) {
	mountPath, name, _ := token.SplitUserPath(loginPath)
	n.View(func(v fsm.ClusterView) {
		mt, _ := v.MountTable().Get(mountPath)
		holder, stored := v.Identities().EntityByAlias(mt.Accessor, name)
		owner, _ := v.Identities().OfToken(entity)
		is = stored && holder.ID == owner.ID
	})
	return is
}
