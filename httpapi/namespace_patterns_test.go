package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestPatternsOfATeamAreBounded(t *testing.T) {
	t.Parallel()
	var globs, names []string
	for i := range 3000 {
		globs, names = append(globs, fmt.Sprintf("*-%d.other.test", i)), append(names, fmt.Sprintf("a-%d.shop.test", i))
	}
	allowing := append([]string{"*.shop.test"}, globs...)
	root := newRootTenant(t)
	team := root.child("team")
	for _, in := range []tenant{root, team} {
		in.set("auth/token/roles/allow", obj{"allowed_policies_glob": allowing})
		in.set("auth/token/roles/deny", obj{"disallowed_policies_glob": globs, "allow_all_other_policies": true})
		in.set("sys/mounts/pki", obj{"type": "pki"})
		in.set("pki/root/generate/internal", obj{"common_name": "ca", "key_type": "ec", "ttl": "24h"})
		in.set("pki/roles/shop", obj{"allowed_domains": allowing, "allow_glob_domains": true, "key_type": "ec", "ttl": "1m"})
	}
	for route, body := range map[string]func(names []string) obj{
		"auth/token/create/allow": func(names []string) obj { return obj{"policies": names} },
		"auth/token/create/deny":  func(names []string) obj { return obj{"policies": names} },
		"pki/issue/shop": func(names []string) obj {
			return obj{"common_name": names[0], "alt_names": strings.Join(names, ",")}
		},
	} {
		root.set(route, body(names))
		team.set(route, body(names[:500]))
		team.post(route, body(names)).Refused(400, "takes too long")
	}
}
