package ui

import (
	"net/url"
	"strings"
	"testing"
)

func TestPagesNamePeople(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "sys/auth/userpass", obj{"type": "userpass"})
	s.api("POST", "auth/userpass/users/ops", obj{"password": "pw"})
	login := s.api("POST", "auth/userpass/login/ops", obj{"password": "pw"})
	entity, token := login.Text("auth", "entity_id"), "/ui/tokens/"+login.Text("auth", "accessor")
	group := "/ui/groups/" + s.api("POST", "identity/group", obj{"name": "staff", "policies": "on-call"}).Text("data", "id")
	method := s.api("POST", "identity/mfa/method/totp", obj{"issuer": "X"}).Text("data", "method_id")
	s.api("POST", "identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": entity})
	root := s.signIn(s.Root)
	root.post(group, url.Values{"action": {"add-entity"}, "entity": {"userpass:ops"}}).want(200, "Added the member")
	root.get(token).want(200, "on-call")
	root.get("/ui/entities/"+entity).want(200, "From groups")
	s.signIn(login.Text("auth", "client_token")).get("/ui/tokens/self").want(200, "userpass:ops", "on-call")

	viewer := s.signIn(s.tokenWithPolicy(`path "sys/grove/tokens*" { capabilities = ["read", "sudo"] }`))
	viewer.get(token).want(200, "userpass:ops").wantNo("on-call")
	s.api("POST", "sys/auth/approle", obj{"type": "approle"})
	s.api("POST", "auth/approle/role/billing", obj{"role_id": "the-role-id", "secret_id_bound_cidrs": "127.0.0.1/32", "bind_secret_id": false})
	s.api("POST", "auth/approle/login", obj{"role_id": "the-role-id"})
	viewer.get("/ui/tokens").want(200, ">userpass:ops<", ">approle:billing<").wantNo(">entity_", "the-role-id")
	viewer.get("/ui/tokens?search=approle:billing").want(200, ">approle:billing<").wantNo(">userpass:ops<")
	root.post("/ui/policies/new", url.Values{"name": {"on-call"}, "policy": {`path "a" { capabilities = ["read"] }`}}).
		want(200, ">userpass:ops<").wantNo(">entity_")
	root.get("/ui/entities").want(200, ">approle:billing<").wantNo(">entity_")

	s.api("POST", "sys/namespaces/red", nil)
	s.api("POST", "red/sys/auth/userpass", obj{"type": "userpass"})
	s.api("POST", "red/auth/userpass/users/lea", obj{"password": "pw"})
	s.api("POST", "red/auth/userpass/login/lea", obj{"password": "pw"})
	root.get("/ui/").want(200, ">userpass:lea<").wantNo("entity_")

	for range 8 { // with fewer trees, the page draws them and lists no owners
		s.api("POST", "auth/token/create-orphan", obj{})
	}
	pages := map[string]string{
		"token": token, "tokens": "/ui/tokens", "trees": "/ui/trees?group_by=owner", "group": group,
		"entities": "/ui/entities?search=userpass:ops", "entity": "/ui/entities/" + entity, "secrets": "/ui/mfa/secrets?id=" + method,
	}
	for _, path := range pages {
		root.get(path).want(200, ">userpass:ops<")
	}
	b := root.browse()
	for name, path := range pages {
		b.open(path)
		b.audit("named-" + name)
	}

	s.api("POST", "identity/entity/id/"+entity, obj{"name": "Olga"})
	own := s.signIn(login.Text("auth", "client_token"))
	s.api("POST", "sys/policies/acl/on-call", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
	s.withToken(login.Text("auth", "client_token")).issueToken(obj{"display_name": "notOlga"})
	root.get("/ui/tokens?search=notOlga").want(200, ">token-notOlga<", ">Olga<")
	own.get("/ui/tokens/self").want(200, ">Olga<").wantNo("userpass:ops")
	root.get("/ui/tokens").want(200, ">Olga<").wantNo("userpass:ops")
}

func TestCertificatesListACAOnceAndKeepTheirColumns(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "sys/mounts/pki", obj{"type": "pki"})
	s.api("POST", "sys/mounts/pki-services", obj{"type": "pki"})
	s.api("POST", "pki/root/generate/internal", obj{"common_name": "Root", "key_type": "ec", "ttl": "100h"})
	csr := s.api("POST", "pki-services/intermediate/generate/internal", obj{"common_name": "Services", "key_type": "ec"})
	signed := s.api("POST", "pki/root/sign-intermediate", obj{"csr": csr.Text("data", "csr"), "common_name": "Services", "ttl": "50h"})
	s.api("POST", "pki-services/intermediate/set-signed", obj{"certificate": signed.Text("data", "certificate")})
	s.api("POST", "pki-services/roles/internal-web-servers", obj{"allow_any_name": true, "key_type": "ec", "ttl": "2h"})
	s.api("POST", "pki-services/issue/internal-web-servers", obj{"common_name": strings.Repeat("www.", 15) + "com"})
	u := s.signIn(s.Root)
	if body := u.get("/ui/certificates").want(200, "3 certificates").Body; strings.Count(body, "signed by") != 1 {
		t.Errorf("got %s, want a link to the signer of the intermediate only", body)
	}
	b := u.browse()
	b.open("/ui/certificates")
	b.audit("certificates-long-name")
	const truncated = `[...document.querySelectorAll("td + td .short")].filter(e => e.scrollHeight > e.clientHeight + 2).map(e => e.textContent)`
	if got := evaluate[[]string](b, truncated); len(got) > 0 {
		t.Errorf("got the truncated cells %q, want none", got)
	}
}

func TestWarningsAreEasyToRead(t *testing.T) {
	t.Parallel()
	skipNearNewMonth(t)
	s := startServer(t)
	s.createSampleShop()
	u := s.signIn(s.Root)
	u.get("/ui/api-keys").want(200, "Near limit").wantNo(">Low<")
	body := u.get("/ui/").want(200, `id="nodes"`, `id="token-count"`).Body
	if strings.Index(body, `id="nodes"`) > strings.Index(body, `id="token-count"`) {
		t.Error("the nodes are below the figures and charts, want them above")
	}
	b := u.browse()
	for name, path := range map[string]string{"near-limit": "/ui/api-keys", "nodes-first": "/ui/"} {
		b.open(path)
		b.audit(name)
	}
}
