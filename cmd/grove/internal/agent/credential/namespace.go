package credential

import (
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
)

// SplitRoute cuts a path of the API before its first segment auth or sys, which no namespace has as its name. If
// the path is that of a login method or of the system, below is its namespace. Without such a segment, it is "".
func SplitRoute(route string) (below, rest string) {
	segments := strings.Split(route, "/")
	i := max(0, slices.IndexFunc(segments, func(s string) bool { return s == "auth" || s == "sys" }))
	return strings.Join(segments[:i], "/"), strings.Join(segments[i:], "/")
}

// Issuer returns the path of the namespace that has issued the credential. The path of a request may continue
// its header. The ID of a lease begins with the rest of that path, which tells the two parts apart.
func (e *Entry) Issuer() string {
	if e.Secret.Auth != nil {
		below, _ := SplitRoute(e.Path)
		return path.Join(e.Namespace, below)
	}
	if id := e.Secret.LeaseID; id != "" && !strings.HasPrefix(id, e.Path+"/") {
		if below, ok := strings.CutSuffix(e.Path, "/"+path.Dir(id)); ok {
			return path.Join(e.Namespace, below)
		}
	}
	return e.Namespace
}

// clientOf returns the client that looks up and renews an entry.
func (s *Store) clientOf(e *Entry) *api.Client {
	return s.cfg.Client(e.authority()).WithNamespace(e.Issuer())
}
