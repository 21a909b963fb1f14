package ui

import (
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/grovetest"
)

// stealLogin returns the token of a login at auth/staff, and two orphans that it has made.
func (s *server) stealLogin() (login string, service, stolen grovetest.Response) {
	s.api("PUT", "sys/policies/acl/maker", obj{"policy": `path "auth/token/create*" { capabilities = ["update"] }`})
	s.api("POST", "identity/entity/id/"+s.logInAt("staff"), obj{"name": "<b>amy</b>"})
	s.api("POST", "auth/staff/users/amy", obj{"token_policies": "maker"})
	login = s.api("POST", "auth/staff/login/amy", obj{"password": "pw"}).Text("auth", "client_token")
	return login, s.withToken(login).api("POST", "auth/token/create-orphan", obj{"display_name": "billing"}),
		s.withToken(login).api("POST", "auth/token/create-orphan", obj{"display_name": "backdoor"})
}

func (s *server) wantLookup(created grovetest.Response, want int) {
	s.t.Helper()
	node := &grovetest.Node{URL: s.URL}
	r, err := node.Call(s.t.Context(), "GET", "auth/token/lookup-self", created.Text("auth", "client_token"), nil)
	if err != nil || r.Status != want {
		s.t.Errorf("lookup: got %d %s %v, want %d", r.Status, r.Raw, err, want)
	}
}

func TestIncidentIsShownContainedAndEnded(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	_, service, stolen := s.stealLogin()
	b := s.browse(s.Root)
	b.open("/ui/incidents")
	b.waitText("There are no incidents")
	b.fill("#value", "staff")
	b.follow("#show")
	b.waitText("token-backdoor")
	b.audit("incident-shown")
	s.wantLookup(stolen, 200)

	b.follow("#contain")
	b.waitText("Contained.")
	b.audit("incident-contained")
	s.wantLookup(service, 403)

	b.click(`[name=spare][value="` + token.StepIDOf(service.Text("auth", "accessor")).String() + `"]`)
	b.follow("#end")
	b.waitText("Nothing was ended")
	b.click("#confirm")
	b.follow("#end")
	b.waitText("grove incident report")
	b.follow("#release")
	b.waitText("closed")
	steps := evaluate[string](b, `[...document.querySelectorAll("#timeline strong")].map((e) => e.textContent).join(", ")`)
	if want := "Contained, Ended, Released"; !strings.HasSuffix(steps, want) {
		t.Errorf("got the timeline %q, want it to end with %q", steps, want)
	}
	b.audit("incident-closed")
	s.wantLookup(service, 200)
	s.wantLookup(stolen, 403)
}

func TestIncidentForms(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	login, service, stolen := s.stealLogin()
	u := s.signIn(s.Root)
	u.post("/ui/incidents", url.Values{"field": {"method"}, "value": {" "}}).want(400, "not empty")
	u.post("/ui/incidents", url.Values{"field": {"method"}, "value": {"stuff"}}).want(400, "no mount or credential is known")
	u.post("/ui/incidents", url.Values{"field": {"method"}, "value": {"staff/amy"}}).want(400, "no mount or credential is known")
	shown := u.post("/ui/incidents", url.Values{"field": {"token"}, "value": {login}}).want(200, "token-billing").wantNo(login)
	if strings.Contains(shown.Body, "<b>amy") {
		t.Error("the name of an owner is markup, want text")
	}
	contain := url.Values{"field": {"method"}, "value": {"staff"}, "name": {"a"}, "step": {"contain"}}
	u.post("/ui/incidents", contain).want(200, "Contained.")
	u.post("/ui/incidents", contain).want(409, "has this name already")
	u.get("/ui/incidents").want(200, "auth/staff/", "contained")
	u.post("/ui/incidents?name=a", url.Values{"step": {"release"}}).want(200, "stops nothing")
	s.wantLookup(stolen, 200)

	// The form has not seen the branch that a colleague has spared.
	s.api("POST", "sys/grove/incidents/a", obj{"spare": service.Text("auth", "accessor")})
	u.post("/ui/incidents?name=a", url.Values{"step": {"end"}, "confirm": {"on"}}).want(200, "Ended.")
	s.wantLookup(service, 200)
	s.signIn(service.Text("auth", "client_token")).get("/ui/incidents").want(403, "sudo")
}
