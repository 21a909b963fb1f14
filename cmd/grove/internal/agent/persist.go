package agent

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// openPersistentCache continues with the credentials of an earlier process, if the files ask for that.
func (a *agent) openPersistentCache() error {
	p := a.Proxy.Persist
	if p == nil {
		return nil
	}
	err := a.store.Persist(&credential.File{
		Folder: p.Path, AccountFile: p.AccountFile, Discard: p.Discard, Origin: a.origin(),
	})
	switch {
	case err != nil && p.ExitOnError:
		return fmt.Errorf("persistent cache, with exit_on_err: %w; to start without it, write exit_on_err = false in persist", err)
	case err != nil:
		a.log.Warn("cannot use the persistent cache; starting with a new login and new credentials", "error", err)
	}
	return nil
}

// origin describes the server, the namespaces and the login. It leaves out the credential, which may be rotated.
func (a *agent) origin() string {
	parts := []string{strings.TrimRight(a.address, "/")}
	if m := a.Method; m != nil {
		roleID, _ := textfile.Read(m.RoleIDFile) // only AppRole has one
		parts = append(parts, string(m.Type), m.MountPath, m.Role, strings.TrimSpace(roleID), m.WrapTTL.String())
		if m.Namespace != "" {
			parts = append(parts, "login in "+m.Namespace)
		}
	}
	if a.Namespace != "" { // the origin of the root namespace stays that of earlier releases
		parts = append(parts, "secrets in "+a.Namespace)
	}
	return fmt.Sprintf("%q", parts)
}
