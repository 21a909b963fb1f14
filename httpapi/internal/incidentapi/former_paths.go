package incidentapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/request"
)

// mountPart is the part of a mount that a path names. rest ends with a slash, or is "" for the whole mount.
type mountPart struct{ mountPath, rest string }

// mountsReachedBy returns the mount that contains a path, or those below it, by their UUIDs.
func mountsReachedBy(v fsm.ClusterView, path string) map[string]mountPart {
	parts := map[string]mountPart{}
	for _, mt := range v.MountTable().All() {
		if rest, inside := strings.CutPrefix(path+"/", mt.Path); inside {
			parts[mt.UUID] = mountPart{mt.Path, rest}
		} else if strings.HasPrefix(mt.Path, path+"/") {
			parts[mt.UUID] = mountPart{mountPath: mt.Path}
		}
	}
	return parts
}

// formerPaths returns what stood for the path of a source before its mounts moved. The history lacks old moves, but
// the origins that show the mount of a step tell them. Such a result lasts from the first of these steps to the
// last, which spares the other mounts that were at that place.
func formerPaths(rq *request.Context, s token.Source) ([]token.Move, error) {
	var parts map[string]mountPart
	var methods token.Source
	rq.Cluster().View(func(v fsm.ClusterView) { parts = mountsReachedBy(v, s.Path) })
	for uuid, p := range parts {
		if strings.HasPrefix(namespace.NameOf(p.mountPath), "auth/") && s.Path != "auth" {
			methods.Logins = append(methods.Logins, token.LoginSet{Mount: uuid})
		}
	}
	s.Moves = historyOf(rq.Cluster()).FormerPaths(s.Path)
	found := map[string]token.Move{}
	note := func(mount string, own token.Step) {
		p, reached := parts[mount]
		i := strings.LastIndex(own.Path+"/", "/"+p.rest)
		if !reached || i <= 0 || strings.HasPrefix(own.Path, p.mountPath) || s.Covers(token.Trail{{own}}) {
			return
		}
		former := (own.Path + "/")[:i+len(p.rest)]
		m := found[former]
		found[former] = token.Move{Path: former, At: min(cmp.Or(m.At, own.At), own.At), Until: max(m.Until, own.At+1)}
	}
	_, err := descendants.Find(rq, fsm.DescendantQuery{Source: methods, VisitMounted: note, Visit: func(c *fsm.Credential) {
		visitMountedSteps(c.Trail, note)
	}})
	moves := append(s.Moves, slices.SortedFunc(maps.Values(found), func(a, b token.Move) int { return cmp.Compare(a.Path, b.Path) })...)
	if err == nil && len(moves) > fsm.MaxMoves {
		err = apierror.BadRequest("field path: its mounts have issued credentials at %d other paths before a move, and "+
			"an incident follows %d: name the former path of a mount, or a narrower path", len(moves), fsm.MaxMoves)
	}
	return moves, err
}

// visitMountedSteps visits the steps of a trail whose mount it shows, each with the UUID of that mount.
func visitMountedSteps(t token.Trail, visit func(mount string, step token.Step)) {
	for _, line := range t {
		for i, step := range line {
			if step.Mount == "" {
				continue
			}
			if visit(step.Mount, step); i > 0 && line[i-1].Kind == token.SecretIDStep {
				visit(step.Mount, line[i-1]) // a secret ID logs in only at its own mount
			}
		}
	}
}
