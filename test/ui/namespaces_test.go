package ui

import (
	"html"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

func (u *user) switchTo(namespace string) response {
	return u.post("/ui/namespaces/switch", url.Values{"namespace": {namespace}})
}

var namespaceIDField = regexp.MustCompile(`name="id" value="([^"]+)"`)

// confirmNamespace opens the page of an action, which must show text, and confirms it.
func (u *user) confirmNamespace(action, name, text string) response {
	u.t.Helper()
	address := "/ui/namespaces/" + action + "?name=" + name
	id := namespaceIDField.FindStringSubmatch(u.get(address).want(200, text).Body)[1]
	return u.post(address, url.Values{"id": {id}})
}

func TestNamespacePages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	u.get("/ui/namespaces").want(200, "no namespace below").wantNo("namespace-picker")
	u.post("/ui/namespaces", url.Values{"name": {"red"}}).want(200, "Created the namespace red/")
	u.post("/ui/namespaces", url.Values{"name": {"red"}}).want(400, "exists already")
	u.post("/ui/namespaces", url.Values{"name": {"api-lock/lock/red"}}).want(400, "slash")
	u.switchTo("blue").want(404, "does not exist")

	const allowance = "/ui/namespaces/allowance?name=red"
	red := namespaceIDField.FindStringSubmatch(u.get(allowance).want(200, "Save allowance").Body)[1]
	digest := func() []string {
		return regexp.MustCompile(`name="cas" value="(\w+)"`).FindStringSubmatch(u.get(allowance).Body)[1:]
	}
	empty := digest()
	u.post(allowance, url.Values{"id": {red}, "cas": empty, "addresses": {"db.test"}}).want(400, "not an IP address")
	u.post(allowance, url.Values{"id": {red}, "cas": empty, "addresses": {"127.0.0.9:1\r\n::1"}}).want(200, "Saved the allowance")
	u.get(allowance).want(200, "127.0.0.9:1")
	u.post(allowance, url.Values{"id": {red}, "cas": empty}).want(400, "has changed since it was read")
	u.post(allowance, url.Values{"id": {red}, "cas": digest()}).want(200, "Saved the allowance")
	u.get(allowance).want(200, "></textarea>\n      <p id=\"addresses-hint\"")

	ofRoot := u.formToken
	u.switchTo("red").want(200, "namespace-picker", "Up to")
	u.formToken = ofRoot
	u.post("/ui/namespaces", url.Values{"name": {"dev"}}).want(403, "another session or namespace")
	u.post("/ui/namespaces", url.Values{"name": {"dev"}}).want(200, "Created the namespace red/dev/")
	u.get("/ui/home").want(200, "where you signed in").wantNo("My tokens")
	u.get("/ui/audit-devices").want(400, "only in the root namespace")
	u.get("/ui/plugins").want(400, "This needs the root namespace")

	id := namespaceIDField.FindStringSubmatch(u.get("/ui/namespaces/limits?name=dev").want(200, "100,000").Body)[1]
	u.post("/ui/namespaces/limits?name=dev", url.Values{"id": {id}, "tokens": {"many"}}).want(400, "whole number")
	u.post("/ui/namespaces/limits?name=dev", url.Values{"id": {id}, "memory_bytes": {"2MiB"}}).
		want(200, "Saved the limits of red/dev/", "Limits and usage")
	u.get("/ui/namespaces/limits?name=dev").want(200, "of 2 MiB", `value="2MiB"`)
	u.get("/ui/namespaces").want(200, "of 2 MiB", "limits?name=dev").wantNo("allowance?name=dev")

	u.confirmNamespace("lock", "dev", "stop working").want(200, "Unlock key")
	u.switchTo("red/dev").want(423, "locked")
	u.confirmNamespace("unlock", "dev", "Unlock key").want(200, "Unlocked")
	u.post("/ui/namespaces/delete?name=dev", url.Values{"id": {"earlier"}}).want(409, "Nothing was changed")
	u.confirmNamespace("delete", "dev", "cannot be undone").want(200, "Deleted the namespace red/dev/")

	s.api("DELETE", "sys/namespaces/red", nil)
	u.get("/ui/namespaces").want(404, "namespace not found", "Up to")
	u.switchTo("root").want(200, "no namespace below")
}

// createTeam creates the namespace red with some content, and with its administrator amy.
func (s *server) createTeam() {
	s.api("POST", "sys/namespaces/red", obj{})
	s.api("PUT", "red/sys/policies/acl/admin",
		obj{"policy": `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }`})
	s.api("POST", "red/sys/auth/userpass", obj{"type": "userpass", "config": obj{"listing_visibility": "unauth"}})
	s.api("POST", "red/auth/userpass/users/amy", obj{"password": "a long password", "token_policies": "admin"})
	s.api("POST", "red/sys/mounts/kv", obj{"type": "kv-v2"})
	s.api("POST", "red/kv/data/shop", obj{"data": obj{"key": "value"}})
	s.api("POST", "red/auth/token/roles/ci", obj{})
}

func TestAdministratorOfANamespaceIsOfferedOnlyWhatWorks(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createTeam()

	u := s.visit()
	const unfolded = `<details class="hint" open>`
	u.get("/ui/sign-in").wantNo(unfolded)
	u.get("/ui/sign-in?namespace=blue").want(404, "namespace not found", unfolded)
	u.post("/ui/sign-in/namespace", url.Values{"namespace": {"blue"}}).want(404, "namespace not found", unfolded)
	u.post("/ui/sign-in/namespace", url.Values{"namespace": {" red/ "}}).want(200, "with=userpass", "namespace=red")
	u.post("/ui/sign-in?with=userpass&namespace=red", url.Values{"username": {"amy"}, "password": {"a long password"}}).
		want(200, "namespace-picker", "/ui/policies").wantNo("/ui/audit-devices", "Import keys")
	links := regexp.MustCompile(`<a [^>]*href="(/ui/[^"#]*)"`)
	seen := map[string]bool{"/ui/home": true}
	for queue := []string{"/ui/home"}; len(queue) > 0 && len(seen) < 400; queue = queue[1:] {
		r := u.get(queue[0]).want(200).wantNo("only in the root namespace")
		for _, link := range links.FindAllStringSubmatch(r.Body, -1) {
			if address := html.UnescapeString(link[1]); !seen[address] {
				seen[address], queue = true, append(queue, address)
			}
		}
	}
	for _, address := range []string{"/ui/tokens", "/ui/trees", "/ui/entities", "/ui/groups"} {
		if !seen[address] {
			t.Errorf("got no link to %s", address)
		}
	}
	u.post("/ui/new-token", url.Values{"create": {"true"}, "policy": {"admin"}}).want(200, "Copy the secret now")
	u.switchTo("root").want(403, "works only in the namespace red/")

	s.api("POST", "sys/namespaces/api-lock/lock/red", obj{})
	u.get("/ui/policies").want(423, "locked")
	s.api("POST", "sys/namespaces/api-lock/unlock/red", obj{})
	u.get("/ui/home")
	u.post("/ui/sign-out", url.Values{}).want(200, "is revoked", "with=userpass")

	u.post("/ui/sign-in?with=userpass&namespace=red", url.Values{"username": {"amy"}, "password": {"a long password"}})
	s.api("POST", "red/sys/leases/revoke-prefix/auth/userpass", obj{})
	u.get("/ui/policies").want(200, "Your token was revoked", "with=userpass")
}

func TestLayoutOfANamespace(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createTeam()
	long := strings.Repeat("W", 64)
	s.api("POST", "red/sys/namespaces/dev", obj{"custom_metadata": obj{"owner": hostileText}})
	s.api("POST", "red/sys/namespaces/"+long, obj{})
	s.api("POST", "red/sys/namespaces/api-lock/lock/dev", obj{})

	u := s.visit()
	u.get("/ui/sign-in?with=userpass&namespace=red")
	u.post("/ui/sign-in?with=userpass&namespace=red", url.Values{"username": {"amy"}, "password": {"a long password"}})
	u.get("/ui/home").want(200, "Team <bdi>red/", "of 100,000", "red/dev/", ">locked<", "Manage namespaces")
	member := s.api("POST", "red/auth/token/create", obj{"policies": []string{"default"}}).Text("auth", "client_token")
	s.signIn(member).get("/ui/home").want(200).wantNo(`id="team"`, "red/dev/")
	b := u.browse()
	for _, page := range []string{"home", "tokens", "namespaces", "namespaces/delete?name=" + long} {
		b.open("/ui/" + page)
		b.audit("team-" + path.Base(strings.TrimSuffix(page, "?name="+long)))
	}
	u.get("/ui/namespaces")
	u.switchTo("red/" + long).want(200)
	b = u.browse()
	b.open("/ui/namespaces")
	b.audit("team-long-name")

	b = s.browse("")
	b.open("/ui/sign-in?with=userpass&namespace=red")
	b.audit("team-sign-in")
}

func TestLayoutOfTheOperatorsNamespacePages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "sys/namespaces/recommendations", obj{"custom_metadata": obj{"owner": "search@example.com"}})
	s.api("POST", "sys/grove/namespace-allowances/recommendations",
		obj{"addresses": []string{"127.0.0.9:1", "127.0.0.9:2", "127.0.0.9:3", "127.0.0.9:4", "127.0.0.9:5"}})
	s.api("POST", "sys/namespaces/billing", obj{})
	s.api("POST", "sys/namespaces/api-lock/lock/billing", obj{})
	s.api("POST", "sys/grove/namespace-limits/recommendations", obj{"tokens": "5", "mounts": "1"})
	for range 4 {
		s.api("POST", "recommendations/auth/token/create", obj{"policies": []string{"default"}})
	}
	u := s.signIn(s.Root)
	page := u.get("/ui/namespaces").want(200, "2 teams", ">80%<", ">full<", "unlock?name=billing").
		wantNo("/lock?name=billing", `value="billing/"`).Body
	if strings.Index(page, "billing/") < strings.Index(page, "recommendations/") {
		t.Error("got billing first, want the team that is near its limit")
	}
	s.signIn(s.tokenWithPolicy(`path "sys/namespaces/*" { capabilities = ["read", "list"] }`)).get("/ui/namespaces").
		want(200, "billing/", "Enter", "list on sys/grove/namespace-limits/").wantNo("MiB", "?name=")

	b := u.browse()
	b.open("/ui/namespaces")
	b.waitFor(`document.querySelector("#menu nav > ul [aria-current]")`) // in no group
	b.audit("namespaces")
	b.wantUnbroken(390, "tbody code bdi")
	b.withElement(".actions > button", `e.focus()`)
	b.press("\r")
	b.waitFor(`document.querySelector(".action-menu:popover-open")`)
	b.audit("namespace-menu")
	b.press(kb.Escape)
	b.waitFor(`!document.querySelector(".action-menu:popover-open") && document.activeElement.matches(".actions > button")`)
	b.do(chromedp.EmulateViewport(390, 800))
	b.press("\r\t\t\r")
	b.waitFor(`location.pathname === "/ui/namespaces/limits"`)
	b.open("/ui/namespaces/allowance?name=recommendations")
	b.audit("namespace-allowance")
	b.wantNoScrolling(390, "#addresses")
	b.open("/ui/namespaces/limits?name=recommendations")
	b.audit("namespace-limits")
	b.waitText("KiB of 64 MiB")
}
