package reviewapi_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/wire"
)

// grantsItself reports whether a token with one policy has a row "can grant itself" for a path.
func (n tenant) grantsItself(path, text string, fields obj) bool {
	n.Helper()
	n.policy("tried", text)
	if fields == nil {
		fields = obj{}
	}
	fields["policies"] = "tried"
	id := n.token("tried", fields)
	defer n.set("auth/token/revoke", obj{"token": id})
	return n.hasSelfGrant(path, "token-tried")
}

func (n tenant) hasSelfGrant(path, name string) bool {
	return slices.ContainsFunc(n.review(root, "path="+path), func(h wire.AccessHolder) bool {
		return h.Name == name && h.When == wire.AccessByOwnGrant
	})
}

func TestEveryAdministrativeWriteCanGrantItself(t *testing.T) {
	n := newRoot(t)
	n.set("sys/auth/approle", obj{"type": "approle"})
	n.set("auth/token/roles/alias", obj{"allowed_policies": "default", "allowed_entity_aliases": "*"})
	for text, want := range map[string]bool{
		rule("auth/token/create/open", "update", "sudo"):                                                             true,
		rule("sys/grove/key-import/keys", "update", "sudo"):                                                          true,
		rule("auth/token/create/alias", "update"):                                                                    true,
		rule("auth/userpass/users/+/password", "update"):                                                             true,
		rule("auth/userpass/users/amy/password", "update"):                                                           true,
		rule("auth/approle/role/web/secret-id", "update"):                                                            true,
		rule("identity/entity/merge", "update", "sudo"):                                                              true,
		rule("identity/group/name/barred", "delete"):                                                                 true,
		rule("sys/remount", "update", "sudo"):                                                                        true,
		rule("sys/mounts/kv/tune", "update"):                                                                         true,
		rule("sys/grove/keys/rotate", "update", "sudo"):                                                              true,
		rule("sys/storage/raft/snapshot", "read", "sudo"):                                                            true,
		`path "auth/userpass/users/*" { capabilities = ["update"] allowed_parameters = { "*" = [] } }`:               true,
		`path "identity/group/name/*" { capabilities = ["update"] allowed_parameters = { member_entity_ids = [] } }`: true,

		"# only the policy default": false,
		rule("auth/token/create", "update") + rule("auth/token/create/open", "update"): false,
		rule("auth/token/lookup*", "update") + rule("sys/leases/*", "update", "sudo"):  false,
		rule("auth/userpass/login/*", "update"):                                        false,
		rule("sys/*", "read", "list"):                                                  false,
		rule("+/data/*", "update", "sudo"):                                             false,
	} {
		if got := n.grantsItself("kv/a", text, nil); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
	if !n.hasSelfGrant("kv/a", "alias") {
		t.Error("the role with allowed_entity_aliases has no row")
	}
	if !n.grantsItself("kv/a", rule("sys/mounts/a/+", "update"), obj{"allow": []string{"update:sys/mounts/+/b"}}) {
		t.Error("a right that a policy and a limit only have in common has no row")
	}
}

func TestTemplatesInAdministrativeRights(t *testing.T) {
	n := newRoot(t)
	n.child("red")
	const own = "auth/userpass/users/{{identity.entity.name}}"
	for name, c := range map[string]struct {
		text string
		want bool
	}{
		"own-password":    {rule(own+"/password", "update"), false},
		"own-account":     {rule(own, "update"), true},
		"other-passwords": {rule("auth/userpass/users/+/password", "update") + rule(own+"/password", "deny"), true},
		"own-namespace":   {rule("{{identity.entity.metadata.team}}/sys/*", "update"), true},
	} {
		n.policy(name, c.text)
		n.person(name, []string{name}, obj{"metadata": obj{"team": "red"}})
		if got := n.hasSelfGrant("red/kv/a", name); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestDocumentedRootGrantsCanGrantThemselves(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/policies.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(guide), "## Grants that amount to root")
	section, _, _ = strings.Cut(section, "\n## ")
	n := newRoot(t)
	patterns := regexp.MustCompile("(?m)`((?:sys|auth|identity)/[^`]+)`")
	tried := 0
	for line := range strings.Lines(section) {
		for _, match := range patterns.FindAllStringSubmatch(line, -1) {
			if !strings.HasPrefix(line, "|") {
				continue
			}
			tried++
			if !n.grantsItself("kv/a", fmt.Sprintf(`path %q { capabilities = ["update", "sudo"] }`, match[1]), nil) {
				t.Errorf("%s has no row", match[1])
			}
		}
	}
	if tried < 10 {
		t.Errorf("got %d patterns, want those of the whole table", tried)
	}
}
