package ui

import (
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// hostileReason fits into a request. It has HTML, a right-to-left override and a long word.
var hostileReason = hostileText[:300]

// offerProduction offers a secret to amy and bob, who approve for each other, and returns their logins.
// namespace is "" or ends with a slash.
func (s *server) offerProduction(namespace string) (amy, bob string) {
	s.t.Helper()
	api := func(path string, body obj) { s.api("POST", namespace+path, body) }
	api("sys/mounts/prod", obj{"type": "kv", "options": obj{"version": "2"}})
	api("prod/data/db", obj{"data": obj{"password": "hunter2"}})
	api("sys/policies/acl/dba", obj{"policy": `
		path "prod/data/*" { capabilities = ["read"] }
		path "sys/policies/acl/*" { capabilities = ["update"] }`})
	api("sys/policies/acl/on-call", obj{"policy": `
		path "sys/grove/access/request/production" { capabilities = ["update"] }
		path "sys/grove/access/approve/production" { capabilities = ["update"] }`})
	api("sys/grove/access/offers/production", obj{"policies": "dba", "max_ttl": "1h", "description": "The <b>orders</b> database"})
	api("sys/auth/userpass", obj{"type": "userpass"})
	login := func(name string) string {
		api("auth/userpass/users/"+name, obj{"password": "pw", "token_policies": "on-call"})
		return s.api("POST", namespace+"auth/userpass/login/"+name, obj{"password": "pw"}).Text("auth", "client_token")
	}
	return login("amy"), login("bob")
}

// askForProduction returns the address of a new request.
func (u *user) askForProduction(reason string) string {
	u.t.Helper()
	return u.post("/ui/approvals", url.Values{"offer": {"production"}, "reason": {reason}}).want(200, "You have asked").Path
}

func TestAskApproveAndCollectInTheBrowser(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	amyLogin, bobLogin := s.offerProduction("")
	amy, bob := s.browse(amyLogin), s.browse(bobLogin)
	amy.open("/ui/home")
	amy.follow(`#menu a[href="/ui/approvals"]`)
	amy.fill("#reason-production", hostileReason)
	amy.fill("#ttl-production", "2h")
	amy.follow("#offer-production button")
	amy.waitFor(`document.querySelector(".notice.danger") && document.getElementById("reason-production").value === ` + jsLiteral(hostileReason))
	amy.audit("approvals-ask")
	amy.fill("#ttl-production", "30m")
	amy.follow("#offer-production button")
	amy.waitText("0 of 1 approval")

	bob.open(evaluate[string](amy, "location.pathname"))
	for _, text := range []string{"production for 30m", "userpass:amy", "dba", "<b>orders</b>", `<img src=x`, "[U+202E]", "root"} {
		bob.waitText(text)
	}
	bob.waitFor(`!document.querySelector("main :is(img, b)") && document.querySelector("#to-approve .notice.warn")`)
	bob.open("/ui/approvals")
	bob.audit("approvals-decide")
	bob.do(chromedp.EmulateViewport(390, 800))
	bob.follow(`button[value="approve"]`)
	bob.waitText("You have approved")

	amy.waitText("userpass:bob") // by a live update
	amy.audit("approvals-collect")
	amy.follow(`button[value="session"]`)
	amy.waitText("has the approved access for 30m")
	amy.open("/ui/secrets?path=prod/db")
	amy.click(`[data-do="show"]`)
	amy.waitText("hunter2")
}

func TestApprovalsPageInANamespace(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "sys/namespaces/red", nil)
	amyLogin, bobLogin := s.offerProduction("red/")
	amy, bob := s.signIn(amyLogin), s.signIn(bobLogin)
	decision := func(choice string) url.Values {
		return url.Values{"offer": {"production"}, "decision": {choice}, "reason": {"<i>too late</i>"}}
	}

	denied := amy.askForProduction("first")
	amy.get(denied).want(200, "Withdraw").wantNo(`value="approve"`, `value="show"`)
	amy.post(denied+"/decide", decision("approve")).want(403, "0 of 1 approval")
	bob.post(denied+"/decide", decision("")).want(400, "Choose Approve or Deny")
	bob.post(denied+"/decide", decision("deny")).want(200, "You have denied")
	bob.get(denied).want(404, "Ask for access")
	if body := amy.get(denied).want(200, "userpass:bob", "<i>too late</i>").Body; strings.Contains(body, "<i>") {
		t.Error("the reason of a denial is markup, want text")
	}
	amy.post(amy.askForProduction("second")+"/withdraw", nil).want(200, "You have withdrawn").wantNo("second")

	approved := amy.askForProduction("third")
	bob.post(approved+"/decide", decision("approve")).want(200, "You have approved")
	amy.post(approved+"/collect", url.Values{"use": {"show"}}).want(200, "Your approved token", "dba", "1h")
	amy.post(approved+"/collect", url.Values{"use": {"show"}}).want(404).wantNo("Your approved token")

	s.signIn(s.tokenWithPolicy(`path "sys/*" { capabilities = ["update"] }`)).get("/ui/approvals").
		want(200, "No request waits for you").wantNo(`href="/ui/approvals"`)
}
