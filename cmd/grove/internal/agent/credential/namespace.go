package credential

import (
	"path"
	"strings"

	"github.com/hashicorp/vault/api"
)

// Issuer returns the path of the namespace that has issued the credential. The path of a request may continue
// its header. The ID of a lease begins with the rest of that path, which tells the two parts apart.
func (e *Entry) Issuer() string {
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
