package sysapi_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/internal/configtext"
)

func TestPolicies(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	const text = `path "x" { capabilities = ["read"] } # comment`
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": text}).Want(204)
	s.Get(rootID, "sys/policies/acl/p").Want(200).Is("data", obj{"name": "p", "policy": text, "version": 1, "cas_required": false}).Is("mount_type", "system")
	s.Get(rootID, "sys/policy/p").Want(200).Is("data", obj{"name": "p", "rules": text, "version": 1, "cas_required": false}).Is("rules", text)
	s.List(rootID, "sys/policies/acl").Want(200).Is("data.keys", arr{"default", "p", "root"})
	s.Get(rootID, "sys/policies/acl?list=true").Want(200).Is("data.keys", arr{"default", "p", "root"})
	s.Get(rootID, "sys/policy").Want(200).Is("policies", arr{"default", "p", "root"}).Is("data.keys", arr{"default", "p", "root"})
	s.Put(rootID, "sys/policies/acl/UP", obj{"policy": text}).Want(200).Warns("policy name was converted to up")
	s.Get(rootID, "sys/policies/acl/Up").Want(200).Is("data.name", "up")
	s.Put(rootID, "sys/policies/acl/a/b", obj{"policy": base64.StdEncoding.EncodeToString([]byte(text))}).Want(204)
	s.Get(rootID, "sys/policies/acl/a%2Fb").Want(200).Is("data.policy", text)
	s.Put(rootID, "sys/policy/old", obj{"rules": text}).Want(200).Warns("'rules' is deprecated, please use 'policy' instead")
	s.Get(rootID, "sys/policies/acl/root").Want(200).Is("data", obj{"name": "root", "policy": "", "version": 1, "cas_required": false})
	s.Delete(rootID, "sys/policies/acl/P").Want(204)
	s.Delete(rootID, "sys/policy/p").Want(204)
	s.Get(rootID, "sys/policies/acl/p").Want(404).Is("errors", arr{})

	s.Put(rootID, "sys/policies/acl/p", obj{}).Refused(400, "'policy' parameter not supplied or empty")
	s.Put(rootID, "sys/policies/acl/p", obj{"rules": text}).Refused(400, "'policy' parameter not supplied or empty")
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": `path "x" { capabilities = ["bogus"] }`}).Refused(400, `failed to parse policy: path "x": invalid capability "bogus"`)
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": "garbage {{"}).Refused(400, "failed to parse policy: At 1:10: expected: IDENT | STRING got: LBRACE")
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": `path "x" { policy = "admin" }`}).Refused(400, `failed to parse policy: path "x": invalid policy "admin"`)
	for _, name := range []string{"root", "response-wrapping"} {
		s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": text}).Refused(400, `cannot update "`+name+`" policy`)
		s.Delete(rootID, "sys/policies/acl/"+name).Refused(400, `cannot delete "`+name+`" policy`)
	}
	s.Delete(rootID, "sys/policies/acl/default").Refused(400, "cannot delete default policy")
}

func TestPolicyThatIsNotStoredOrAppliedAsSentGetsAWarning(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for text, want := range map[string]string{
		"# old:\rpath \"cubbyhole/a\" { policy = \"read\" }":        "mended line ends",
		`{"path": {"cubbyhole/a": {"policy": "read"}}}{"path": {}}`: "1:46: " + configtext.IgnoredText,
	} {
		got := fmt.Sprint(s.Put(rootID, "sys/policies/acl/p", obj{"policy": text}).Want(200).At("warnings"))
		if !strings.Contains(got, want) {
			t.Errorf("%q: got the warnings %s, want %q", text, got, want)
		}
	}
}

func TestManualListsTheFieldsOfAPolicyThatVaultLacks(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/api-differences.md")
	if err != nil {
		t.Fatal(err)
	}
	_, item, _ := strings.Cut(string(page), "The answer for a policy")
	item, _, _ = strings.Cut(item, "\n- ")
	for name := range apitest.NewServer(t).Get(rootID, "sys/policies/acl/default").At("data").(map[string]any) {
		if name != "name" && name != "policy" && !strings.Contains(item, "`"+name+"`") {
			t.Errorf("the list of differences does not name the field %s", name)
		}
	}
}

func TestCapabilities(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id := s.TokenWithPolicy(`path "kv/a" { capabilities = ["read","create"] } path "sys/capabilities-self" { capabilities = ["update"] }`)
	accessor := s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
	for name, a := range map[string]*apitest.Response{
		"self":     s.Post(id, "sys/capabilities-self", obj{"path": "kv/a"}),
		"token":    s.Post(rootID, "sys/capabilities", obj{"paths": arr{"kv/a"}, "path": "ignored", "token": id}),
		"accessor": s.Post(rootID, "sys/capabilities-accessor", obj{"paths": "kv/a", "accessor": accessor}),
	} {
		want := arr{"create", "read"}
		a.Want(200).Is("capabilities", want).Is("data", obj{"capabilities": want, "kv/a": want})
		t.Log(name)
		a.Is("kv/a", want)
	}
	s.Post(id, "sys/capabilities-self", obj{"paths": arr{"kv/a", "kv/b"}}).Want(200).Is("data", obj{"kv/a": arr{"create", "read"}, "kv/b": arr{"deny"}})
	s.Post(rootID, "sys/capabilities-self", obj{"paths": "x"}).Want(200).Is("capabilities", arr{"root"})
	s.Post(rootID, "sys/capabilities-self", obj{}).Refused(400, "paths must be supplied")
	s.Post(rootID, "sys/capabilities-self", obj{"paths": arr{""}}).Refused(400, "missing path")
	s.Post(s.TokenWithPolicy(`path "x" { capabilities = ["read"] }`), "sys/capabilities-self", obj{"path": "x"}).Refused(403, "permission denied")
	s.Post(rootID, "sys/capabilities", obj{"path": "x"}).Refused(400, "missing token")
	s.Post(rootID, "sys/capabilities", obj{"path": "x", "token": "none"}).Refused(400, "1 error occurred:\n\t* invalid token\n\n")
	s.Post(rootID, "sys/capabilities", obj{"token": "none"}).Refused(400, "paths must be supplied")
	s.Post(rootID, "sys/capabilities-accessor", obj{"path": "x", "accessor": "none"}).Refused(400, "1 error occurred:\n\t* invalid accessor\n\n")
	s.Get(rootID, "sys/internal/ui/resultant-acl").Want(200).Is("data", obj{"root": true})
	s.Get(s.Token(obj{"policies": "default"}), "sys/internal/ui/resultant-acl").Want(200).Is("data.root", false).
		Is("data.exact_paths.auth/token/lookup-self", obj{"capabilities": arr{"read"}}).
		Is("data.glob_paths.cubbyhole/", obj{"capabilities": arr{"create", "delete", "list", "read", "update"}})
}
