package ui

import (
	"fmt"
	"net/url"
	"testing"
)

func TestAdministratorRegistersAnApplication(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	staff := s.api("POST", "identity/group", obj{"name": "staff"}).Text("data", "id")
	s.api("PUT", "sys/policies/acl/notes-read", obj{"policy": `path "secret/data/notes/*" { capabilities = ["read"] }`})
	wantField := func(path, field, want string) {
		t.Helper()
		if got := fmt.Sprint(s.api("GET", path, nil).Body["data"].(obj)[field]); got != want {
			t.Errorf("%s: got %s %s, want %s", path, field, got, want)
		}
	}
	b := s.browse(s.Root)
	create := func(tab, name string) {
		t.Helper()
		b.open("/ui/applications")
		if tab != "" {
			b.follow(`#page-tabs a[href$="` + tab + `"]`)
		}
		b.follow("#create")
		b.fill("#name", name)
	}
	b.open("/ui/applications")
	b.audit("applications-empty")

	create("assignments", "staff")
	b.click(`input[name="group_ids"]`)
	b.follow("#save")
	wantField("identity/oidc/assignment/staff", "group_ids", "["+staff+"]")

	create("", "wiki")
	b.fill("#redirect_uris", "https://wiki.example/callback#part")
	b.click(`input[name="assignments"][value="staff"]`)
	b.follow("#save")
	b.waitFor(`document.querySelector(".notice.danger") && document.getElementById("name").value === "wiki"`)
	b.audit("applications-new-client")
	b.fill("#redirect_uris", "https://wiki.example/callback\nhttp://127.0.0.1/callback")
	b.follow("#save")
	secret := s.api("GET", "identity/oidc/client/wiki", nil).Text("data", "client_secret")
	b.waitText(secret)
	b.waitText("/v1/identity/oidc/provider/default")
	b.waitFor(`document.querySelector(".notice.warn").innerText.includes("issuer")`)
	b.follow("#continue")
	b.waitText("https://wiki.example/callback")
	b.audit("applications")
	wantField("identity/oidc/client/wiki", "assignments", "[staff]")

	create("scopes", "groups")
	b.fill("#template", `{"groups": {{identity.entity.groups.names}}}`)
	b.follow("#save")
	b.follow(`#page-tabs a[href$="providers"]`)
	b.follow("tbody a")
	b.fill("#issuer", "https://grove.example")
	b.click(`input[name="scopes_supported"]`)
	b.follow("#save")
	b.audit("applications-providers")
	wantField("identity/oidc/provider/default", "issuer", "https://grove.example/v1/identity/oidc/provider/default")
	wantField("identity/oidc/provider/default", "allowed_client_ids", "[*]")
	wantField("identity/oidc/provider/default", "scopes_supported", "[groups]")

	for _, path := range []string{"edit?name=wiki", "providers/edit?name=default", "scopes/edit?name=groups", "assignments/edit?name=staff"} {
		b.open("/ui/applications/" + path)
		b.follow("#save")
		b.waitText("no changes")
	}

	root := s.signIn(s.Root)
	root.get("/ui/applications/edit?name=wiki").want(200).wantNo(secret)
	root.post("/ui/applications/credentials?name=wiki", nil).want(200, secret)
	root.post("/ui/applications/new", url.Values{"name": {"wiki"}, "redirect_uris": {"https://other.example/"}}).want(409, "is taken")
	root.get("/ui/applications/assignments/edit?name=allow_all").want(200).wantNo(`id="save"`, `id="delete"`)
	root.post("/ui/applications/assignments/delete?name=staff", nil).want(400, "wiki")
	root.find("wik").want(200, "OIDC client")
	lister := s.signIn(s.tokenWithPolicy(`path "identity/oidc/*" { capabilities = ["list"] }`))
	lister.get("/ui/applications").want(200, "wiki").wantNo(secret, `id="create"`, "/ui/applications/resources")
	lister.get("/ui/applications/scopes").want(200, "may not read this scope")
	lister.post("/ui/applications/credentials?name=wiki", nil).want(403, "needs read on identity/oidc/client/wiki")

	create("resources", "notes")
	b.fill("#uri", "https://notes.example/mcp")
	b.click(`input[name="clients"]`)
	b.click(`input[name="policies"][value="notes-read"]`)
	b.follow("#save")
	wantField("sys/grove/oauth2/resources/notes", "policies", "[notes-read]")
	b.follow("tbody a")
	b.follow("#delete")
	b.audit("applications-delete")
	b.follow("#proceed")
	b.waitText("No resources")
}
