package diagnoseapi

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// browserMethod is a login method whose stored roles can show a callback mode that Grove lacks.
type browserMethod interface {
	DirectCallbackRoles(s storage.Store, visit func(path string))
}

// directCallbackRoles returns the paths of those roles. It leaves out the namespaces, whose teams own their roles.
func directCallbackRoles(n request.Cluster, root fsm.FrozenScope) (paths []string) {
	for mt, store := range root.Mounts {
		t := n.Engines.Methods[mt.Type]
		if t == nil {
			continue
		}
		if m, ok := t.Engine.(browserMethod); ok {
			m.DirectCallbackRoles(store, func(path string) { paths = append(paths, mt.Path+path) })
		}
	}
	return paths
}

func checkLoginRoles(f *facts) (found []diagnosis.Finding) {
	for _, path := range f.directCallbackRoles {
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The role %s returns browsers only to the API, as for a callback_mode that Grove lacks.", path),
			Consequence: "Clients that use the mode direct or device cannot log in, nor can grove login or the web interface.",
			Advice: "Use the mode client. Allow its redirect URI, such as http://localhost:8250/oidc/callback, " +
				"at the provider and in allowed_redirect_uris.",
			Commands: []string{"grove read " + diagnosis.ShellWord(path)},
		})
	}
	return found
}
