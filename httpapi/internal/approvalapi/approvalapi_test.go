package approvalapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type (
	obj = apitest.Obj
	arr = apitest.Arr
)

const (
	root        = apitest.RootID
	offerPath   = "sys/grove/access/offers/prod"
	askPath     = "sys/grove/access/request/prod"
	approvePath = "sys/grove/access/approve/prod"
	listPath    = "sys/grove/access/requests"
)

// server has the offer prod, which grants the secret kv/prod. Amy may ask for it. Ben may approve, through
// the group leads within the group approvers.
type server struct {
	*apitest.AuditedServer
	namespace string
	amy, ben  person
}

type person struct{ token, entity string }

func newServer(t *testing.T, namespace string) *server {
	t.Helper()
	s := &server{AuditedServer: apitest.NewAuditedServer(t)}
	s.Store.Events = event.NewBuffer(64)
	s.Configure(apitest.AllEngines, func(c *httpapi.Config) { c.Audit, c.Events = s.Trail, s.Store.Events })
	s.RaiseClusterVersion()
	if namespace != "" {
		s.set("sys/namespaces/"+namespace, nil)
		s.namespace = namespace
	}
	s.set("sys/auth/people", obj{"type": "userpass"})
	s.set("sys/mounts/kv", obj{"type": "kv"})
	s.set("kv/prod", obj{"password": "x"})
	s.policy("prod", rule("kv/prod", "read"))
	s.policy("ask", rule(askPath, "update"))
	s.policy("approve", rule(approvePath, "update"))
	s.set(offerPath, obj{"policies": "prod", "max_ttl": "1h"})
	s.amy, s.ben = s.newPerson("amy", "ask"), s.newPerson("ben", "")
	leads := s.set("identity/group", obj{"name": "leads", "member_entity_ids": s.ben.entity}).Text("data.id")
	s.set("identity/group", obj{"name": "approvers", "member_group_ids": leads, "policies": "approve"})
	return s
}

func rule(path string, capabilities ...string) string {
	return `path "` + path + `" { capabilities = ["` + strings.Join(capabilities, `", "`) + `"] }` + "\n"
}

// call sends a request to the server's namespace.
func (s *server) call(method, token, path string, body any, headers ...string) *apitest.Response {
	s.Helper()
	return s.Call(method, token, path, body, append(headers, "X-Vault-Namespace", s.namespace)...)
}

// set makes a write of root that must succeed.
func (s *server) set(path string, body obj) *apitest.Response {
	s.Helper()
	r := s.call("POST", root, path, body)
	if r.Status != 200 {
		r.Want(204)
	}
	return r
}

func (s *server) policy(name, text string) {
	s.Helper()
	s.set("sys/policies/acl/"+name, obj{"policy": text})
}

func (s *server) newPerson(name, policies string) person {
	s.Helper()
	s.set("auth/people/users/"+name, obj{"password_hash": enginetest.CheapHash("pw"), "token_policies": policies})
	p := s.login(name)
	s.set("identity/entity/id/"+p.entity, obj{"name": name})
	return p
}

func (s *server) login(name string) person {
	s.Helper()
	r := s.call("POST", "", "auth/people/login/"+name, obj{"password": "pw"}).Want(200)
	return person{r.Text("auth.client_token"), r.Text("auth.entity_id")}
}

// ask returns the ID of a new request.
func (s *server) ask(token string) string {
	s.Helper()
	return s.call("POST", token, askPath, obj{"reason": "order 4711", "ttl": "30m"}).Want(200).Text("data.id")
}

func (s *server) approve(token, id string) *apitest.Response {
	s.Helper()
	return s.call("POST", token, approvePath, obj{"id": id})
}

func (s *server) read(token, id string) *apitest.Response {
	s.Helper()
	return s.call("GET", token, listPath+"/"+id, nil)
}

func (s *server) collect(token, id string, headers ...string) *apitest.Response {
	s.Helper()
	return s.call("POST", token, listPath+"/"+id+"/collect", nil, headers...)
}

// approvedRequest returns the ID of a request of that token that Ben has approved.
func (s *server) approvedRequest(token string) string {
	s.Helper()
	id := s.ask(token)
	s.approve(s.ben.token, id).Want(200)
	return id
}

func (s *server) wantListed(token string, own, toApprove, offers int) {
	s.Helper()
	r := s.call("GET", token, listPath, nil).Want(200)
	for field, want := range map[string]int{"own": own, "to_approve": toApprove, "offers": offers} {
		if got := r.At("data." + field).(arr); len(got) != want {
			s.Errorf("%s is %v, want %d", field, got, want)
		}
	}
}

func TestApprovedRequestYieldsOneToken(t *testing.T) {
	for _, namespace := range []string{"", "team"} {
		t.Run("in "+namespace, func(t *testing.T) {
			t.Parallel()
			s := newServer(t, namespace)
			amy, ben, stranger := s.amy.token, s.ben.token, s.newPerson("eve", "").token
			id := s.ask(amy)
			s.wantListed(amy, 1, 0, 1)
			s.wantListed(ben, 0, 1, 0)
			s.wantListed(stranger, 0, 0, 0)
			s.read(stranger, id).Want(404)
			s.approve(stranger, id).Want(403)
			s.read(ben, id).Want(200).Is("data.reason", "order 4711").Is("data.requester.entity_name", "amy").
				Is("data.state", "pending").Is("data.can_approve", true).Is("data.risks", s.call("GET", root, offerPath, nil).At("data.risks"))
			s.read(amy, id).Is("data.can_collect", true) // a command decides by this whether it waits
			s.read(s.login("amy").token, id).Is("data.can_collect", false)
			s.collect(amy, id).Refused(400, "has 0 of 1 approvals")

			s.approve(ben, id).Want(200).Is("data.state", "approved")
			s.wantListed(ben, 0, 0, 0)
			s.read(amy, id).Is("data.state", "approved").Is("data.can_collect", true).Is("data.risks", arr{})
			s.collect(ben, id).Refused(403, "only the login that asked")
			s.collect(s.login("amy").token, id).Refused(403, "only the login that asked")

			s.Clock = s.Clock.Add(time.Hour)
			token := s.collect(amy, id).Want(200).Is("auth.lease_duration", 1800).Is("auth.renewable", false).Text("auth.client_token")
			s.collect(amy, id).Want(404)
			s.call("GET", amy, "kv/prod", nil).Want(403)
			s.call("GET", token, "kv/prod", nil).Want(200)
			s.Get(token, "auth/token/lookup-self").Is("data.path", askPath).
				Is("data.approval", obj{"offer": "prod", "approvers": arr{obj{"entity_id": s.ben.entity, "entity_name": "ben", "accounts": arr{"ben"}}}})
			s.Clock = s.Clock.Add(30*time.Minute + time.Second)
			s.call("GET", token, "kv/prod", nil).Want(403)
		})
	}
}

func TestOnlyAnotherPersonsOwnLoginApproves(t *testing.T) {
	// Each case returns a token that Amy controls, and whose policies allow it to approve.
	for name, obtain := range map[string]func(s *server, amy person) string{
		"the same login": func(_ *server, amy person) string { return amy.token },
		"a second login": func(s *server, _ person) string { return s.login("amy").token },
		"a child token":  func(s *server, amy person) string { return s.ChildOf(amy.token, nil) },
		"a batch token":  func(s *server, amy person) string { return s.Batch(amy.token, nil) },
		"a merged entity": func(s *server, amy person) string {
			s.set("sys/auth/other", obj{"type": "userpass"})
			s.set("auth/other/users/a2", obj{"password_hash": enginetest.CheapHash("pw"), "token_policies": "approve"})
			second := s.Post("", "auth/other/login/a2", obj{"password": "pw"}).Want(200)
			s.set("identity/entity/merge", obj{"from_entity_ids": second.Text("auth.entity_id"), "to_entity_id": amy.entity})
			return second.Text("auth.client_token")
		},
		"a role with another entity": func(s *server, amy person) string {
			s.set("auth/token/roles/r", obj{"allowed_entity_aliases": "other", "allowed_policies": "approve", "orphan": true})
			return s.Post(amy.token, "auth/token/create/r", obj{"entity_alias": "other"}).Want(200).Text("auth.client_token")
		},
		"a collected token": func(s *server, amy person) string {
			return s.collect(amy.token, s.approvedRequest(amy.token)).Want(200).Text("auth.client_token")
		},
		"an AppRole": func(s *server, _ person) string {
			roleID, secretID := s.CreateAppRole(obj{"token_policies": "approve,ask"})
			return s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secretID}).Want(200).Text("auth.client_token")
		},
		"the root token": func(*server, person) string { return root },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServer(t, "")
			s.policy("create", rule("auth/token/create*", "update"))
			s.set("auth/people/users/amy", obj{"token_policies": "ask,approve,create"})
			amy := s.login("amy")
			id, token := s.ask(amy.token), obtain(s, amy)
			if r := s.approve(token, id).Want(403); strings.Contains(r.Raw, "invalid token") || len(r.Raw) < 60 {
				t.Errorf("the refusal %s does not name its cause", r.Raw)
			}
			s.read(token, id).Want(200).Is("data.can_approve", false).Is("data.approvals", arr{})
			s.collect(amy.token, id).Refused(400, "has 0 of 1 approvals")
		})
	}
}

func TestDerivedTokensNeitherAskNorApproveForOthers(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.policy("create", rule("auth/token/create", "update"))
	cat := s.newPerson("cat", "ask,approve,create").token
	id := s.ask(s.amy.token)
	collected := s.collect(cat, s.approvedRequest(cat)).Want(200).Text("auth.client_token")
	for _, token := range []string{s.ChildOf(cat, nil), s.Batch(cat, nil), collected} {
		s.Post(token, askPath, obj{"reason": "r"}).Want(403)
		s.approve(token, id).Want(403)
	}
	s.Post(s.Batch(cat, nil), approvePath, obj{"id": id, "deny": true}).Refused(403, "batch token")
	s.Delete(s.Batch(cat, nil), listPath+"/"+s.ask(cat)).Refused(403, "batch token")
	s.approve(cat, id).Want(200)
}

func TestCollectionJudgesEveryPartyAgain(t *testing.T) {
	const lapsed = `"people-ben" may no longer approve`
	for name, tc := range map[string]struct {
		change func(s *server)
		status int
		text   string
	}{
		"the approver leaves a nested group": {func(s *server) { s.set("identity/group/name/leads", obj{"member_entity_ids": arr{}}) }, 400, lapsed},
		"a deny reaches the approver": {func(s *server) {
			s.policy("never", rule(approvePath, "deny"))
			s.set("identity/entity/id/"+s.ben.entity, obj{"policies": "never"})
		}, 400, lapsed},
		"the approver is disabled":                 {func(s *server) { s.set("identity/entity/id/"+s.ben.entity, obj{"disabled": true}) }, 400, "0 of 1"},
		"the approver logs out":                    {func(s *server) { s.set("auth/token/revoke", obj{"token": s.ben.token}) }, 400, "0 of 1"},
		"the requester loses a rule":               {func(s *server) { s.policy("ask", rule("other", "read")) }, 403, "may no longer ask"},
		"the offer changes":                        {func(s *server) { s.set(offerPath, obj{"policies": "prod,more"}) }, 404, "ask again"},
		"an offered policy is widened":             {func(s *server) { s.policy("prod", rule("kv/*", "read")) }, 404, "ask again"},
		"the approver's account is deleted":        {func(s *server) { s.call("DELETE", root, "auth/people/users/ben", nil).Want(204) }, 400, lapsed},
		"the requester's account is deleted":       {func(s *server) { s.call("DELETE", root, "auth/people/users/amy", nil).Want(204) }, 403, "log in again"},
		"the requester's account loses its policy": {func(s *server) { s.set("auth/people/users/amy", obj{"token_policies": ""}) }, 403, "log in again"},
		"a day passes":                             {func(s *server) { s.Clock = s.Clock.Add(fsm.RequestLifetime + time.Second) }, 404, "ask again"},
	} {
		for _, namespace := range []string{"", "team"} {
			t.Run(name+" in "+namespace, func(t *testing.T) {
				t.Parallel()
				s := newServer(t, namespace)
				id := s.approvedRequest(s.amy.token)
				tc.change(s)
				s.collect(s.amy.token, id).Refused(tc.status, tc.text)
			})
		}
	}
}

func TestLoginOfADeletedAccountNeitherAsksNorApproves(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	id := s.ask(s.amy.token)
	s.Delete(root, "auth/people/users/ben").Want(204)
	s.read(s.ben.token, id).Want(200).Is("data.can_approve", false)
	s.approve(s.ben.token, id).Refused(403, "log in again")
	s.Delete(root, "auth/people/users/amy").Want(204)
	s.Post(s.amy.token, askPath, obj{"reason": "r"}).Refused(403, "log in again")
}

func TestApprovalLapsesWhenItsGroupDemandsASecondFactor(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	id := s.approvedRequest(s.amy.token)
	method := s.set("identity/mfa/method/totp", obj{"issuer": "grove"}).Text("data.method_id")
	group := s.Get(root, "identity/group/name/approvers").Text("data.id")
	s.set("identity/mfa/login-enforcement/e", obj{"mfa_method_ids": method, "identity_group_ids": group})
	s.collect(s.amy.token, id).Refused(400, "may no longer approve")
}

func TestCollectionSeesARightThatEndsDuringIt(t *testing.T) {
	t.Parallel()
	for path, body := range map[string]obj{
		"identity/group/name/leads": {"member_entity_ids": arr{}},
		"sys/policies/acl/approve":  {"policy": rule("other", "read")},
	} {
		s := newServer(t, "")
		id := s.approvedRequest(s.amy.token)
		s.Store.BeforePropose = func() { s.set(path, body) }
		s.collect(s.amy.token, id).Refused(400, "may no longer approve")
	}
}

func TestTwoApprovalsNeedTwoPeople(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.set(offerPath, obj{"approvals": 2})
	id := s.ask(s.amy.token)
	s.approve(s.ben.token, id).Want(200).Is("data.state", "pending")
	if r := s.approve(s.login("ben").token, id); r.Status < 400 {
		t.Errorf("a second approval of one person: %s", r.Raw)
	}
	s.collect(s.amy.token, id).Refused(400, "has 1 of 2 approvals")
	s.approve(s.newPerson("cat", "approve").token, id).Want(200).Is("data.state", "approved")
	token := s.collect(s.amy.token, id).Want(200).Text("auth.client_token")
	if got := s.Get(token, "auth/token/lookup-self").At("data.approval.approvers").(arr); len(got) != 2 {
		t.Errorf("the approvers are %v, want two", got)
	}
}

func TestRightToApproveCoversOneOffer(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.set("sys/grove/access/offers/test", obj{"policies": "default", "max_ttl": "1h"})
	s.policy("test", rule("sys/grove/access/approve/test", "update")+rule("sys/grove/access/*", "update"))
	cat, id := s.newPerson("cat", "test").token, s.ask(s.amy.token)
	for _, deny := range []bool{false, true} {
		s.Post(cat, "sys/grove/access/approve/test", obj{"id": id, "deny": deny}).Want(404)
		s.Post(cat, approvePath, obj{"id": id, "deny": deny}).Want(403)
	}
	s.Delete(cat, listPath+"/"+id).Want(404)
	s.read(s.amy.token, id).Is("data.state", "pending")
}

func TestDenialAndWithdrawalEndARequest(t *testing.T) {
	for _, namespace := range []string{"", "team"} {
		s := newServer(t, namespace)
		id := s.ask(s.amy.token)
		s.call("POST", s.ben.token, approvePath, obj{"id": id, "deny": true, "reason": "use staging"}).Want(200).Is("data.state", "denied")
		s.read(s.amy.token, id).Want(200).Is("data.state", "denied").Is("data.denial.reason", "use staging").
			Is("data.denial.entity_name", "ben").Is("data.denial.name", "people-ben").Is("data.offer", "prod")
		s.read(s.newPerson("eve", "ask").token, id).Want(404)
		s.approve(s.ben.token, id).Want(404)

		id = s.approvedRequest(s.amy.token)
		s.call("DELETE", s.ben.token, listPath+"/"+id, nil).Refused(403, "deny it instead")
		s.call("DELETE", s.login("amy").token, listPath+"/"+id, nil).Want(204)
		s.collect(s.amy.token, id).Want(404)
		s.wantListed(s.amy.token, 0, 0, 1)
	}
}

func TestNarrowedTokenNeitherSeesNorWithdrawsARequest(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.policy("create", rule("auth/token/create", "update"))
	cat := s.newPerson("cat", "ask,create").token
	id, agent := s.ask(cat), s.ChildOf(cat, obj{"allow": "read:nothing"})
	s.wantListed(agent, 0, 0, 0)
	s.Delete(agent, listPath+"/"+id).Want(404)
	s.Delete(cat, listPath+"/"+id).Want(204)
	s.read(agent, id).Want(404)
}

func TestRequestIsInvisibleFromOtherNamespaces(t *testing.T) {
	t.Parallel()
	s := newServer(t, "team")
	id := s.ask(s.amy.token)
	s.namespace = ""
	s.set(offerPath, obj{"policies": "prod", "max_ttl": "1h"})
	s.read(root, id).Want(404)
	s.wantListed(root, 0, 0, 1)
}

func TestInvalidParametersAreRefused(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	id := s.ask(s.amy.token)
	for _, tc := range []struct {
		token, path string
		body        obj
		text        string
	}{
		{root, offerPath, obj{"policies": "prod,Root"}, "root"},
		{root, offerPath, obj{"policies": "control-group"}, "cannot assign"},
		{root, offerPath, obj{"policies": ""}, "needs policies and max_ttl"},
		{root, offerPath, obj{"approvals": 0}, "approvals"},
		{root, offerPath, obj{"approvals": 3}, "approvals"},
		{root, offerPath, obj{"description": strings.Repeat("a", 4097)}, "at most 4096"},
		{root, offerPath, obj{"approvers": "leads"}, `unknown parameter "approvers"`},
		{root, offerPath + "2", obj{"policies": "prod"}, "needs policies and max_ttl"},
		{root, offerPath + "X", obj{"policies": "prod", "max_ttl": "1h"}, "lower-case"},
		{s.amy.token, askPath, obj{"reason": " "}, "needs a reason"},
		{s.amy.token, askPath, obj{"reason": strings.Repeat("a", 513)}, "at most 512"},
		{s.amy.token, askPath, obj{"reason": "r", "ttl": "2h"}, "1h"},
		{s.amy.token, askPath, obj{"reason": "r", "policies": "more"}, `unknown parameter "policies"`},
		{s.amy.token, listPath + "/" + id + "/collect", obj{"ttl": "1h"}, `unknown parameter "ttl"`},
		{s.ben.token, approvePath, obj{}, "id is missing"},
		{s.ben.token, approvePath, obj{"id": id, "deny": ""}, "deny is empty"},
		{s.ben.token, approvePath, obj{"id": id, "denied": true}, `unknown parameter "denied"`},
		{s.ben.token, approvePath, obj{"id": id, "reason": "no"}, "only a denial"},
		{s.ben.token, approvePath + "?deny=true", obj{"id": id}, "in the body"},
	} {
		s.Post(tc.token, tc.path, tc.body).Refused(400, tc.text)
	}
	s.read(s.amy.token, id+"?wait=2m").Refused(400, "at most 1m")
	s.read(s.amy.token, id).Is("data.state", "pending")
}

func TestConstraintOnTTLCoversItsDefault(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.policy("ask", `path "`+askPath+`" { capabilities = ["update"], allowed_parameters = { reason = [], ttl = ["30m"] } }`)
	s.Post(s.amy.token, askPath, obj{"reason": "r"}).Want(403)
	s.collect(s.amy.token, s.approvedRequest(s.amy.token)).Want(200)
}

func TestOfferNamesItsRisks(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.set("sys/mounts/pki", obj{"type": "pki"})
	s.set("sys/mounts/db", obj{"type": "database"})
	s.set("sys/mounts/v2", obj{"type": "kv-v2"})
	s.set("sys/auth/apps", obj{"type": "approle"})
	s.set("sys/namespaces/red", nil)
	s.set("red/sys/mounts/v2", obj{"type": "kv-v2"})
	for text, want := range map[string]string{
		rule("red/*", "update"):                         "can amount to root",
		rule("+/sys/policies/acl/x", "update"):          "can amount to root",
		rule("red/v2/data/*", "read"):                   "a secret that its holder has read",
		rule("red/v2/metadata/*", "read"):               "",
		rule("{{identity.entity.name}}/*", "read"):      "a template chooses",
		rule("auth/apps/role/+/token-ttl", "update"):    "can amount to root",
		rule("identity/entity/merge", "update", "sudo"): "can amount to root",
		rule("sys/remount", "update", "sudo"):           "can amount to root",
		rule("sys/plugins/catalog/*", "update", "sudo"): "can amount to root",
		rule("sys/grove/join-token", "update", "sudo"):  "can amount to root",
		rule("sys/grove/keys/rotate", "update", "sudo"): "can amount to root",
		rule("pki/config/ca", "update"):                 "outlasts the token",
		rule("db/roles/admin", "update"):                "outlasts the token",
		rule("kv/prod", "update"):                       "outlasts the token",
		rule("sys/leases/*", "update"):                  "",
		rule("*", "update"):                             "can amount to root",
		rule("sys/policies/acl/*", "update"):            "can amount to root",
		rule("kv/prod", "read"):                         "a secret that its holder has read",
		rule("v2/data/+/db", "read"):                    "a secret that its holder has read",
		rule("db/*", "read"):                            "a secret that its holder has read",
		rule("auth/apps/role/web/secret-id", "update"):  "a secret ID",
		rule("auth/apps/role/web/role-id", "read"):      "a secret that its holder has read",
		rule("identity/oidc/client/*", "read"):          "a secret that its holder has read",
		rule("auth/token/lookup-self", "read"):          "",
		rule("sys/grove/certificates/revoke", "update"): "",
		rule("pki/issue/web", "update"):                 "a certificate",
		rule("db/creds/admin", "read"):                  "",
		rule("v2/metadata/*", "read"):                   "",
		rule("kv/prod", "list") + rule("db/*", "deny"):  "",
	} {
		s.policy("prod", text)
		r := s.set(offerPath, nil)
		risks := r.At("data.risks").(arr)
		if want == "" {
			r.Is("data.risks", arr{}).Warns()
		} else if r.Is("warnings", risks); len(risks) != 1 || !strings.Contains(risks[0].(string), want) {
			t.Errorf("%s: the risks are %q, want one with %q", text, risks, want)
		}
	}
	s.set(offerPath, obj{"policies": "typo"}).Warns(`these policies do not exist, and grant nothing until they are written: "typo"`)
}

func TestOfferKeepsOmittedFieldsAndEqualWritesKeepRequests(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.set(offerPath, obj{"description": "d"})
	id := s.ask(s.amy.token)
	s.set(offerPath, obj{"policies": "Prod", "max_ttl": 3600}).Is("data.description", "d").Is("data.approvals", 1)
	s.policy("prod", rule("kv/prod", "read"))
	s.read(s.amy.token, id).Want(200)
	s.List(root, "sys/grove/access/offers").Is("data.keys", arr{"prod"})
	s.Delete(root, offerPath).Want(204)
	s.Get(root, offerPath).Want(404)
	s.read(s.amy.token, id).Want(404)
}

func TestCollectedTokenWritesNoOffer(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.policy("prod", `path "sys/grove/access/offers/*" { capabilities = ["read", "update", "delete"] }`)
	token := s.collect(s.amy.token, s.approvedRequest(s.amy.token)).Want(200).Text("auth.client_token")
	s.Get(token, offerPath).Want(200)
	s.Post(token, offerPath, obj{"max_ttl": "24h"}).Refused(403, "offer")
	s.Delete(token, offerPath).Refused(403, "offer")
}

func TestRoutesNeedTheClusterVersion(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.TicketVersion - 1})
	s.Post(root, offerPath, obj{"policies": "prod", "max_ttl": "1h"}).Refused(400, "need cluster version 10")
	s.Get(root, listPath).Refused(400, "need cluster version 10")
}

func TestRepeatWithAKeyReturnsTheSameResult(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	ask := func() *apitest.Response {
		return s.Call("POST", s.amy.token, askPath, obj{"reason": "r"}, apitest.KeyHeader, "ask").Want(200)
	}
	id := ask().Text("data.id")
	ask().Is("data.id", id)
	s.approve(s.ben.token, id).Want(200)
	first := s.collect(s.amy.token, id, apitest.KeyHeader, "collect").Want(200)
	s.collect(s.amy.token, id, apitest.KeyHeader, "collect").Want(200).Is("auth", first.At("auth"))
	s.Get(first.Text("auth.client_token"), "kv/prod").Want(200)
}

// A repeat would otherwise return the token without its wrapping.
func TestWrappedCollectionWithAKeyIsRefusedBeforeItsEffect(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	id := s.approvedRequest(s.amy.token)
	s.collect(s.amy.token, id, apitest.WrapHeader, "1m", apitest.KeyHeader, "collect").Refused(400, "but not both")
	wrapping := s.collect(s.amy.token, id, apitest.WrapHeader, "1m").Want(200).Text("wrap_info.token")
	s.Get(s.Post(wrapping, "sys/wrapping/unwrap", nil).Want(200).Text("auth.client_token"), "kv/prod").Want(200)
}

// A new login would have no fixed end.
func TestCollectedTokenChangesNoPasswordOfItsOwnerLikeAnyChild(t *testing.T) {
	t.Parallel()
	for _, namespace := range []string{"", "team"} {
		s := newServer(t, namespace)
		s.policy("own", rule("auth/people/users/{{identity.entity.name}}/password", "update")+rule("auth/token/create", "update"))
		cat := s.newPerson("cat", "ask,own").token
		change := func(token string) *apitest.Response {
			return s.call("POST", token, "auth/people/users/cat/password", obj{"password_hash": enginetest.CheapHash("new")})
		}
		collected := s.collect(cat, s.approvedRequest(cat)).Want(200)
		child := s.call("POST", cat, "auth/token/create", obj{"max_depth": 0}).Want(200)
		for name, derived := range map[string]*apitest.Response{"the collected token": collected, "a child": child} {
			if r := change(derived.Text("auth.client_token")); r.Status != 403 || !strings.Contains(r.Raw, "only the token of a login") {
				t.Errorf("%s in the namespace %q: got %d %s, want 403 because it is no login", name, namespace, r.Status, r.Raw)
			}
		}
		change(cat).Want(204)
	}
}

func TestWaitEnds(t *testing.T) {
	for name, tc := range map[string]struct {
		event  func(s *server, id string)
		status int
		state  any
	}{
		"with an approval": {func(s *server, id string) { s.approve(s.ben.token, id).Want(200) }, 200, "approved"},
		"with a denial": {func(s *server, id string) {
			s.call("POST", s.ben.token, approvePath, obj{"id": id, "deny": true}).Want(200)
		}, 200, "denied"},
		"with the login": {func(s *server, _ string) { s.set("auth/token/revoke", obj{"token": s.amy.token}) }, 403, nil},
		"with the node":  {func(s *server, _ string) { s.Store.Events.Close() }, 200, "pending"},
		"with its time":  {func(*server, string) { time.Sleep(time.Minute) }, 200, "pending"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t, "team")
				id, answer := s.ask(s.amy.token), make(chan *apitest.Response, 1)
				go func() { answer <- s.read(s.amy.token, id+"?wait=1m") }()
				time.Sleep(5 * time.Second)
				if len(answer) > 0 {
					t.Fatalf("the read did not wait: %s", (<-answer).Raw)
				}
				tc.event(s, id)
				begin := time.Now()
				(<-answer).Want(tc.status).Is("data.state", tc.state)
				if late := time.Since(begin); late > time.Second {
					t.Errorf("the answer came %s after the event, want at most 1s", late)
				}
			})
		})
	}
}

func TestAuditRecordsNameAllParties(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.Enable("f", s.File)
	ben := obj{"display_name": "people-ben", "entity_id": s.ben.entity, "owner": "ben"}
	want := func(step string, more obj) {
		t.Helper()
		_, response := s.Last()
		record := &apitest.Response{T: t, What: step, Body: obj{}}
		for name, value := range response {
			if name, ok := strings.CutPrefix(name, "response.access_request."); ok {
				record.Body[strings.ReplaceAll(name, ".", "_")] = value
			}
		}
		for name, value := range apitest.Merged(obj{"step": step, "offer": "prod", "reason": "order 4711", "requester_owner": "amy"}, more) {
			record.Is(name, value)
		}
	}
	id := s.ask(s.amy.token)
	want("request", obj{"id": id, "ttl": 1800, "policies": arr{"prod"}})
	s.approve(root, id).Want(403)
	want("approve", obj{"approvers": nil})
	s.approve(s.ben.token, id).Want(200)
	want("approve", obj{"approvers": arr{ben}})
	token := s.collect(s.amy.token, id).Want(200).Text("auth.client_token")
	want("collect", obj{"approvers": arr{ben}})
	s.Get(token, "kv/prod").Want(200)
	use, _ := s.Last()
	if origin := fmt.Sprint(use["auth.origin"]); !strings.Contains(origin, s.ben.entity) || !strings.Contains(origin, askPath) {
		t.Errorf("the origin %s does not name the approver and the offer", origin)
	}
	s.Post(s.ben.token, approvePath, obj{"id": s.ask(s.amy.token), "deny": true, "reason": "no"}).Want(200)
	want("deny", obj{"denier_owner": "ben", "denier_reason": "no"})
	s.Delete(s.amy.token, listPath+"/"+s.ask(s.amy.token)).Want(204)
	want("withdraw", nil)

	s.Post(s.amy.token, askPath, obj{"reason": "try " + s.amy.token}).Want(200).Is("data.reason", "try (token)")
	s.WantNotInLog(s.amy.token)
}

func TestNoticeAnnouncesRequestsAndDecisionsAsText(t *testing.T) {
	t.Parallel()
	s := newServer(t, "team")
	s.approvedRequest(s.amy.token) // a team has no notices
	s.namespace = ""
	s.set("sys/auth/people", obj{"type": "userpass"})
	s.policy("both", rule(askPath, "update")+rule(approvePath, "update"))
	s.set(offerPath, obj{"policies": "prod", "max_ttl": "1h"})
	amy, ben := s.newPerson("amy", "both").token, s.newPerson("ben", "both").token

	var mu sync.Mutex
	texts := map[string]string{} // by the ID of the delivery, which a new leader may repeat
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var call struct{ ID, Text string }
		if json.NewDecoder(r.Body).Decode(&call) == nil {
			mu.Lock()
			defer mu.Unlock()
			texts[call.ID] = call.Text
		}
	}))
	defer chat.Close()
	s.set("sys/grove/notices/n", obj{"subject": "requests", "url": chat.URL, "allowed_urls": chat.URL, "timeout": 20})
	announced := 0
	wantText := func(want string) {
		t.Helper()
		announced++
		s.RunNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent >= uint64(announced) })
		mu.Lock()
		defer mu.Unlock()
		for _, text := range texts {
			if len(texts) != 1 || strings.ReplaceAll(text, "\u200b", "|") != want {
				t.Errorf("got %q of %d texts, want only %q", text, len(texts), want)
			}
		}
		clear(texts)
	}
	const hostile = "`\n# <!channel> @all &amp; [a](https://example.com)\u202e"
	const defused = "`' # ‹!channel› @|all &|amp; [a](https:|//example.|com)`"
	id := s.Post(amy, askPath, obj{"reason": hostile}).Want(200).Text("data.id")
	wantText("`people-amy` asks for `prod` for 1h0m0s. Reason: " + defused + "\nTo approve: `grove access approve " + id + "`")
	s.approve(ben, id).Want(200)
	wantText("`people-ben` has approved the request `" + id + "` of `people-amy` for `prod`.")
	s.Post(ben, approvePath, obj{"id": id, "deny": true, "reason": hostile}).Want(200)
	wantText("`people-ben` has denied the request `" + id + "` of `people-amy` for `prod`. Reason: " + defused)
}

func TestMetricCountsOpenRequests(t *testing.T) {
	t.Parallel()
	s := newServer(t, "")
	s.ask(s.amy.token)
	s.ask(s.amy.token)
	s.approvedRequest(s.amy.token)
	metrics := s.Get(root, "sys/metrics?format=prometheus").Want(200).Raw
	for _, want := range []string{`grove_access_requests{state="pending"} 2`, `grove_access_requests{state="approved"} 1`} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
