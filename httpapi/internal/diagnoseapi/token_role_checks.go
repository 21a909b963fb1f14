package diagnoseapi

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// findOpenRoles returns the token roles of all namespaces that give every policy but the disallowed ones,
// without saying so.
func findOpenRoles(n request.Cluster) (found []location) {
	var roles ordered.Map[role.Role]
	n.All().View(func(v fsm.ScopeView) { roles = v.Rules().RoleTable() })
	for key, ro := range roles.All {
		if ro.OnlyDisallows() {
			found = append(found, location{n.NamespacePath(namespace.Of(key)), namespace.NameOf(key)})
		}
	}
	return found
}

func checkTokenRoles(f *facts) (found []diagnosis.Finding) {
	for _, ro := range f.openRoles {
		subject, args := fmt.Sprintf("The token role %q", ro.name), diagnosis.ShellWord("auth/token/roles/"+ro.name)
		if ro.namespace != "" {
			subject += " of the namespace " + ro.namespace
			args = "-namespace=" + diagnosis.ShellWord(ro.namespace) + " " + args
		}
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     subject + " has disallowed policies and no allowed ones.",
			Consequence: "Its users can create tokens with every other policy, also one that they lack.",
			Advice:      "List the policies that its tokens need. A request that names none then gets all of those.",
			Commands:    []string{"grove read " + args, "grove write " + args + " allowed_policies=POLICIES"},
		})
	}
	return found
}
