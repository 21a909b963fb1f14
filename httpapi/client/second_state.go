package client

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
)

// secondStateRoutes are the routes of BuildsSecondState, with all paths below them.
var secondStateRoutes = []string{
	"/sys/grove/undo", "/sys/grove/check", "/sys/storage/raft/snapshot", "/sys/storage/raft/snapshot-force",
	"/sys/storage/raft/snapshot-rehearsal",
	"/sys/storage/raft/archive/restore", "/sys/storage/raft/archive/recover", "/sys/storage/raft/archive/drill",
}

// BuildsSecondState reports whether a request makes a node build a further copy of the state, as an undo or a
// restore does. Such a request may be why its node has stopped answering. A client therefore sends it again only
// after a refusal without effect, even if it has an idempotency key. route is the part of the URL after /v1/.
func BuildsSecondState(method, route string) bool {
	if method == http.MethodGet || !strings.Contains(route, "sys") {
		return false
	}
	route, _, _ = strings.Cut(route, "?")
	if plain, err := url.PathUnescape(route); err == nil {
		route = plain
	}
	route = path.Join("/", route) + "/"
	return slices.ContainsFunc(secondStateRoutes, func(r string) bool { return strings.HasPrefix(route, r+"/") })
}
