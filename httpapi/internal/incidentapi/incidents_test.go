package incidentapi_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/test/totptest"
)

type obj = apitest.Obj

const (
	root        = apitest.RootID
	incident    = "sys/grove/incidents/leak"
	descendants = "sys/grove/descendants"
)

// scene is a server at which a thief has logged in as bob, who may do everything.
type scene struct {
	*apitest.Server
	thief, roleID string
}

func newScene(t *testing.T) *scene { return sceneAt(apitest.NewServer(t, apitest.AllEngines)) }

func sceneAt(server *apitest.Server) *scene { return sceneAtVersion(server, fsm.ClusterVersion) }

// newOldScene is a scene in a cluster that records origins, but no history of names.
func newOldScene(t *testing.T) *scene {
	return sceneAtVersion(apitest.NewServer(t, apitest.AllEngines), fsm.OriginVersion)
}

func sceneAtVersion(server *apitest.Server, version uint32) *scene {
	s := &scene{Server: server}
	s.Apply(&fsm.SetClusterVersion{Version: version})
	s.Put(root, "sys/policies/acl/all", obj{
		"policy": `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }
			path "sys/grove/incidents/*" { capabilities = ["update", "sudo"] }
			path "sys/grove/descendants" { capabilities = ["update", "sudo"] }`,
	}).Want(204)
	s.CreateBob("staff", obj{"token_policies": "all"})
	s.Post(root, "sys/auth/apps", obj{"type": "approle"}).Want(204)
	s.Post(root, "auth/apps/role/job", obj{"token_policies": "all"}).Want(204)
	s.roleID = s.Get(root, "auth/apps/role/job/role-id").Text("data.role_id")
	s.thief = tokenOf(s.Login("staff", "pw"))
	return s
}

func tokenOf(r *apitest.Response) string { return r.Want(200).Text("auth.client_token") }

func decode[T any](s *scene, value any) (decoded T) {
	s.Helper()
	text, err := json.Marshal(value)
	if err = errors.Join(err, json.Unmarshal(text, &decoded)); err != nil {
		s.Fatal(err)
	}
	return decoded
}

func (s *scene) show(body obj) wire.Descendants {
	s.Helper()
	return decode[wire.Descendants](s, s.Post(root, descendants, body).Want(200).At("data"))
}

func (s *scene) orphan(maker string) string {
	return tokenOf(s.Post(maker, "auth/token/create-orphan", nil))
}

func (s *scene) accessor(id string) string {
	return s.Get(id, "auth/token/lookup-self").Want(200).Text("data.accessor")
}

func (s *scene) secretID(maker string) string {
	return s.Post(maker, "auth/apps/role/job/secret-id", nil).Want(200).Text("data.secret_id")
}

func (s *scene) logInWith(secretID string) *apitest.Response {
	return s.Post("", "auth/apps/login", obj{"role_id": s.roleID, "secret_id": secretID})
}

func (s *scene) wrap(maker string) string {
	return s.Wrapped("POST", maker, "sys/wrapping/wrap", obj{"a": "b"}).Text("wrap_info.token")
}

func (s *scene) wantWorking(want bool, ids ...string) {
	s.Helper()
	for i, id := range ids {
		got := s.Post("", "sys/wrapping/lookup", obj{"token": id}).Status == 200 || s.Get(id, "auth/token/lookup-self").Status == 200
		if got != want {
			s.Errorf("token %d works: got %v, want %v", i, got, want)
		}
	}
}

// hops returns a token for each way in which a holder obtains one. The tokens in between have ended.
func (s *scene) hops(holder string) []string {
	between := s.ChildOf(holder, nil)
	rotated := tokenOf(s.Post(between, "sys/grove/keys/rotate", obj{"accessor": s.accessor(s.Token(obj{"policies": []string{"all"}}))}))
	made := []string{
		s.ChildOf(between, nil), s.orphan(between), s.Batch(between, obj{"no_parent": true}), s.Batch(s.orphan(between), nil),
		tokenOf(s.logInWith(s.secretID(between))), tokenOf(s.logInWith(s.secretID(s.Batch(between, nil)))),
		rotated, s.ChildOf(rotated, nil), s.Batch(rotated, nil), s.wrap(between),
		s.Post(between, "sys/wrapping/rewrap", obj{"token": s.wrap(root)}).Want(200).Text("wrap_info.token"),
		s.Post(root, "sys/wrapping/rewrap", obj{"token": s.wrap(between)}).Want(200).Text("wrap_info.token"),
		s.Wrapped("POST", "", "auth/apps/login", obj{"role_id": s.roleID, "secret_id": s.secretID(between)}).Text("wrap_info.token"),
	}
	s.Post(root, "auth/token/revoke-orphan", obj{"token": between}).Want(204)
	return made
}

func TestEverySourceReachesEveryHop(t *testing.T) {
	t.Parallel()
	for name, source := range map[string]func(*scene) obj{
		"method": func(*scene) obj { return obj{"method": "auth/staff/"} },
		"path":   func(*scene) obj { return obj{"path": "auth/staff/login/bob"} },
		"owner":  func(*scene) obj { return obj{"owner": "staff:bob"} },
		"token":  func(s *scene) obj { return obj{"token": s.thief} },
		"ended token": func(s *scene) obj {
			defer s.Post(s.thief, "auth/token/revoke-self", nil)
			return obj{"accessor": s.accessor(s.thief)}
		},
		"disabled method": func(s *scene) obj {
			s.Delete(root, "sys/auth/staff")
			return obj{"method": "staff"}
		},
		"moved method": func(s *scene) obj {
			s.Post(root, "sys/remount", obj{"from": "auth/staff", "to": "auth/people"}).Want(200)
			return obj{"method": "people"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			stolen, secretID, others := s.hops(s.thief), s.secretID(s.thief), s.hops(s.Token(obj{"policies": []string{"all"}}))
			s.Post(root, incident, source(s)).Want(200).Is("data.state", "contained")
			s.wantWorking(false, stolen...)
			s.wantWorking(true, others...)
			s.logInWith(secretID).Want(403)

			s.Post(root, incident+"/release", nil).Want(200).Is("data.state", "released")
			s.wantWorking(true, stolen...)

			s.Post(root, incident+"/end", nil).Want(200).Is("data.state", "ended").Is("data.ended.secret_id", 4).Is("data.ended.wrapping", 4)
			s.Post(root, incident+"/release", nil).Want(200).Is("data.state", "closed")
			s.wantWorking(false, stolen...)
			s.wantWorking(true, others...)
			s.logInWith(secretID).Want(400)
			s.Post(root, descendants, obj{"incident": "leak"}).Is("data.total", 0).Is("data.without_origin.token", 0)
		})
	}
}

func TestSourceIssuesNothingUntilTheRelease(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"service", "batch"} {
		s := newScene(t)
		s.Post(root, "auth/staff/users/bob", obj{"token_type": kind}).Want(204)
		earlier := tokenOf(s.Login("staff", "pw"))
		s.Post(root, incident, obj{"method": "staff"}).Want(200)
		s.Login("staff", "pw").Want(403)
		s.Post(root, incident+"/end", nil).Want(200)
		s.Post(root, incident+"/end", obj{"method": "staff"}).Want(200)
		s.Login("staff", "pw").Want(403)
		s.Post(root, incident+"/release", nil).Want(200)
		s.Clock = s.Clock.Add(time.Second)
		s.wantWorking(true, tokenOf(s.Login("staff", "pw")))
		s.wantWorking(false, earlier)
		s.Post(root, incident+"/end", nil).Refused(400, "another name")
	}
}

func TestTimeAndSparedBranchesSurviveTheEnding(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	kept := []string{s.ChildOf(s.thief, nil), s.orphan(s.thief)}
	s.Clock = s.Clock.Add(time.Minute)
	service := s.ChildOf(s.thief, obj{"display_name": "billing"})
	kept = append(kept, service, s.ChildOf(service, nil), tokenOf(s.logInWith(s.secretID(service))))
	stolen := []string{s.thief, s.ChildOf(s.thief, nil), s.orphan(s.thief), s.orphan(kept[0])}
	source := obj{"token": s.thief, "since": "30s"}
	branch := s.show(source).Branches[1]
	if branch.DisplayName != "token-billing" || branch.Credentials != 4 {
		t.Fatalf("got the branch %+v, want token-billing with 4 credentials", branch)
	}
	source["spare"] = []token.StepID{branch.ID}
	s.Post(root, descendants, source).Is("data.total", 4).Is("data.spared", 4)
	for _, route := range []string{incident, incident + "/end"} {
		s.Post(root, route, source).Want(200)
		s.wantWorking(true, kept...)
		s.wantWorking(false, stolen...)
	}
}

// logInWithCertificates returns the login of a bystander, and two that descend from the thief. The client
// keeps presenting the thief's certificate.
func (s *scene) logInWithCertificates() (other, belowIntermediate, direct string) {
	for _, mount := range []string{"top", "own"} {
		s.Post(root, "sys/mounts/"+mount, obj{"type": "pki"}).Want(204)
		s.Post(root, mount+"/roles/any", obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h", "no_store": mount == "own"}).Want(200)
	}
	ca := s.Post(s.thief, "top/root/generate/internal", obj{"common_name": "top", "key_type": "ec"}).Text("data.certificate")
	csr := s.Post(root, "own/intermediate/generate/internal", obj{"common_name": "own", "key_type": "ec"}).Text("data.csr")
	signed := s.Post(s.thief, "top/root/sign-intermediate", obj{"csr": csr, "common_name": "own", "ttl": "9h"}).Text("data.certificate")
	s.Post(root, "own/intermediate/set-signed", obj{"certificate": signed}).Want(200)
	s.Post(root, "sys/auth/cert", obj{"type": "cert"}).Want(204)
	s.Post(root, "auth/cert/certs/all", obj{"certificate": ca}).Want(204)
	logIn := func(holder, mount string) string {
		s.Store.Lagging, s.TLS = true, new(tls.ConnectionState)
		leaf := s.Post(holder, mount+"/issue/any", obj{"common_name": "web"}).Want(200).Text("data.certificate")
		for _, text := range []string{leaf, signed} {
			block, _ := pem.Decode([]byte(text))
			c, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				s.Fatal(err)
			}
			s.TLS.PeerCertificates = append(s.TLS.PeerCertificates, c)
		}
		return tokenOf(s.Post("", "auth/cert/login", nil))
	}
	return logIn(root, "top"), logIn(root, "own"), logIn(s.thief, "top")
}

func TestCertificateKeepsItsOriginWithoutItsMount(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	other, _, _ := s.logInWithCertificates()
	s.Delete(root, "sys/mounts/top").Want(204)
	s.Apply(&fsm.Tick{})
	later := tokenOf(s.Post("", "auth/cert/login", nil))
	s.Post(root, incident, obj{"method": "staff"}).Want(200)
	s.Post("", "auth/cert/login", nil).Want(403)
	s.Post(root, incident+"/end", nil).Want(200).Is("data.ended.certificate", 2)
	s.wantWorking(false, later)
	s.wantWorking(true, other)
}

func TestCertificatesLeadToTheirLogins(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	other, belowIntermediate, direct := s.logInWithCertificates()
	s.Post(root, incident, obj{"method": "staff"}).Want(200)
	s.wantWorking(false, belowIntermediate, direct)
	s.wantWorking(true, other)
	s.Post("", "auth/cert/login", nil).Want(403)
	s.Post(root, incident+"/end", nil).Want(200).Is("data.ended.certificate", 2)
	if got := decode[[]string](s, s.List(root, "top/certs/revoked").At("data.keys")); len(got) != 2 {
		t.Errorf("got the revoked serials %q, want the leaf and the intermediate", got)
	}
}

func TestOriginOutlastsTheSecondStepOfALogin(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	entity := s.logInWith(s.secretID(root)).Text("auth.entity_id")
	method := s.Post(root, "identity/mfa/method/totp", obj{"issuer": "grove"}).Want(200).Text("data.method_id")
	url := s.Post(root, "identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": entity}).Text("data.url")
	s.Post(root, "identity/mfa/login-enforcement/e", obj{"mfa_method_ids": method, "identity_entity_ids": entity})
	pending := s.logInWith(s.secretID(s.thief)).Want(200).Text("auth.mfa_requirement.mfa_request_id")
	login := tokenOf(s.Post("", "sys/mfa/validate", obj{
		"mfa_request_id": pending, "mfa_payload": obj{method: []string{totptest.Scan(t, url).Code(s.Clock)}},
	}))
	s.Post(root, incident, obj{"method": "staff"}).Want(200)
	s.wantWorking(false, login)
}

func TestContainmentOvertakesARequestInFlight(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	secretID := s.secretID(s.thief)
	s.Store.Lagging = true
	s.Apply(&fsm.PutIncident{Name: "leak", Source: token.Source{Method: "auth/staff"}})
	s.logInWith(secretID).Want(403)
	s.Post(s.thief, "auth/token/create-orphan", nil).Refused(403, "incident/leak")
}

func TestNeitherThiefNorOperatorTurnsAnIncidentAround(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	for _, caller := range []string{s.thief, s.Batch(s.thief, nil)} {
		s.Post(caller, descendants, obj{"method": "staff"}).Is("data.includes_caller", true)
		s.Post(caller, incident, obj{"method": "staff"}).Refused(400, "your own token")
	}
	s.LockTeam()
	s.Post(root, incident, obj{"path": "auth"}).Want(200)
	s.Post(s.thief, incident+"/release", nil).Want(403)
	s.List(s.thief, "sys/grove/locks").Want(403)
	s.wantWorking(true, root)
}

func TestLeaderFinishesAnEnding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.Apply(&fsm.PutIncident{Name: "leak", Source: token.Source{Method: "auth/staff"}, End: true})
		s.Get(root, incident).Is("data.state", "ending")
		s.Store.FailNext(fsm.Errorf(fsm.Unavailable, "no leader"))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		s.Handler.(httpapi.Handler).FinishEndings(ctx)
		s.Get(root, incident).Is("data.state", "ended").Is("data.ended.token", 1)
	})
}

func TestAuditRecordAloneTellsItsSource(t *testing.T) {
	t.Parallel()
	server := apitest.NewAuditedServer(t)
	server.Configure(apitest.AllEngines, func(c *httpapi.Config) { c.Audit = server.Trail })
	s := sceneAt(server.Server)
	server.Enable("incident", server.File)
	source := s.show(obj{"token": s.thief}).Source.Selector
	for holder, want := range map[string]bool{s.thief: true, s.Token(obj{"policies": []string{"all"}}): false} {
		for i, id := range append(s.hops(holder), s.ChildOf(holder, obj{"num_uses": 1})) {
			s.Get(id, "auth/token/lookup-self")
			_, record := server.Last()
			if trail := decode[token.Trail](s, record["auth.origin"]); source.Covers(trail) != want || !trail.IsComplete() {
				t.Errorf("token %d: got the origin %v, want a complete one that is covered: %v", i, trail, want)
			}
		}
	}
}

func TestPagesListEachDescendantOnce(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.hops(s.thief)
	seen := map[string]int{}
	for page, after := (wire.Descendants{Next: "first"}), ""; page.Next != ""; after = page.Next {
		page = s.show(obj{"method": "staff", "limit": 4, "after": after})
		for _, c := range page.Credentials {
			if seen[c.Name]++; seen[c.Name] > 1 {
				t.Fatalf("got %s twice", c.Name)
			}
		}
	}
	s.Post(root, descendants, obj{"method": "staff", "limit": 0}).Is("data.total", len(seen))
}

func TestBadInputNamesItsCause(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	for want, body := range map[string]obj{
		"name its source":      {},
		"exactly one":          {"method": "staff", "owner": "x"},
		"field path: want a":   {"path": "/"},
		"field token: want a":  {"token": ""},
		"without *":            {"path": "auth/*"},
		"METHOD:NAME":          {"owner": "nobody"},
		"in the field token":   {"accessor": s.thief},
		"no live token":        {"token": "hvs.unknown"},
		"want a past time":     {"method": "staff", "since": "2200-01-01T00:00:00Z"},
		`since ""`:             {"method": "staff", "since": ""},
		"field spare, entry 1": {"method": "staff", "spare": "billing"},
		"unknown parameter":    {"method": "staff", "spared": "x"},
		"control characters":   {"method": "staff", "reason": "a\nb"},
		"at most 512 bytes":    {"path": "auth/staff/" + strings.Repeat("a", 513)},
		"dry_run":              {"method": "staff", "dry_run": true},
	} {
		s.Post(root, incident+"/end", body).Refused(400, want)
	}
	s.Post(root, incident+"+", obj{"method": "staff"}).Refused(400, "1 to 64")
	s.Post(root, incident+"/release", nil).Want(404)
	s.CallTwice("POST", root, incident, obj{"method": "staff"}, "key").Want(200)
	s.Post(root, incident, obj{"method": "apps"}).Refused(400, "another name")
	apitest.NewServer(t).Post(root, incident, obj{"method": "staff"}).Refused(400, "cluster version 8")
}

// renewLogin replaces the token of a service several times, as one does that rotates its own secret ID.
func (s *scene) renewLogin(service string, times int) string {
	for range times {
		service = tokenOf(s.logInWith(s.secretID(service)))
	}
	return service
}

func TestLongOriginIsListedAndKeepsWorking(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	service, source := s.renewLogin(root, 40), obj{"accessor": s.accessor(s.thief)}
	stolen := s.renewLogin(s.thief, 40)
	s.Post(s.thief, "auth/token/revoke-self", nil).Want(204)
	s.Post(root, incident+"/end", source).Want(200)
	s.wantWorking(false, stolen)
	name := s.accessor(s.renewLogin(service, 1))
	if got := s.show(source).Undecided; !slices.ContainsFunc(got, func(c wire.Credential) bool { return c.Name == name }) {
		t.Errorf("got %d undecided credentials, want the service among them", len(got))
	}
	if got := s.show(obj{"method": "staff"}).Undecided; len(got) > 0 {
		t.Errorf("got %d undecided credentials for a method, want none", len(got))
	}
}

func TestSparingDoesNotWearOff(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	service := s.renewLogin(s.thief, 20)
	s.Post(root, incident+"/end", obj{"method": "staff", "spare": s.accessor(service)}).Want(200)
	s.Post(root, incident+"/release", nil).Want(200)
	child, orphan := service, service
	for range 70 {
		child, orphan = s.ChildOf(child, nil), s.orphan(orphan)
	}
	s.wantWorking(true, s.renewLogin(service, 20), s.Batch(child, nil), orphan)
}

func TestLoginWithRoleIDAloneIsBeyondReach(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.logInWith(s.secretID(root)).Want(200)
	s.Post(root, "auth/apps/role/job", obj{"bind_secret_id": false, "token_bound_cidrs": "0.0.0.0/0"}).Want(204)
	s.orphan(tokenOf(s.logInWith("")))
	got := s.show(obj{"method": "staff"}).BeyondReach
	if !slices.ContainsFunc(got, func(b wire.BeyondReach) bool { return b.Kind == "untraced_login" && b.Count == 2 }) {
		t.Errorf("got %+v, want the login and its orphan as untraced", got)
	}
}

func TestOnlyCaveatsThatMayApplyAreNamed(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	want := func(when string, source obj, want ...string) {
		t.Helper()
		var got []string
		for _, b := range s.show(source).BeyondReach {
			got = append(got, b.Kind)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	want("a plain login", obj{"method": "staff"}, "login", "secret")
	want("a method without logins", obj{"method": "apps"}, "login", "secret")
	want("an ended token", obj{"accessor": "fSFDDbwrfN8BL0mbLMd8Evxl"}, "undecided_batch", "login", "secret")
	want("a long origin", obj{"accessor": s.accessor(s.renewLogin(root, 20))}, "undecided_batch", "login", "secret")
	s.Post(root, "identity/oidc/key/k", obj{"algorithm": "ES256"}).Want(204)
	want("a signing key", obj{"method": "staff"}, "login", "jwt", "secret")
}

func TestUnnamedOwnerIsShownByItsAccount(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	want := func(when, owner, alias string) {
		t.Helper()
		if d := s.show(obj{"owner": owner}); d.Source.Alias != alias || d.Branches[0].OwnerAlias != alias {
			t.Errorf("%s: got %q and %q, want %q", when, d.Source.Alias, d.Branches[0].OwnerAlias, alias)
		}
	}
	id := s.Get(s.thief, "auth/token/lookup-self").Text("data.entity_id")
	want("a generated name", id, "staff:bob")
	s.Post(root, "identity/entity", obj{"name": "staff:bob"}).Want(200)
	want("a decoy with the name of the account", id, "")
	s.Delete(root, "identity/entity/name/staff:bob").Want(204)
	s.Post(root, "identity/entity/id/"+id, obj{"name": "robert"}).Want(204)
	want("a chosen name", id, "")
}

func TestCapitalsDoNotEvadeAPath(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.Post(s.thief, "auth/apps/role/JOB/secret-id", nil).Want(200)
	for _, path := range []string{"auth/apps/role/job", "auth/apps/role/Job/secret-id", "auth/staff/login/BOB"} {
		s.Post(root, descendants, obj{"path": path}).Is("data.counts.secret_id", 1)
	}
}

func TestNamingTheSourceOfAReleasedIncidentStartsAfresh(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.Clock = s.Clock.Add(time.Minute)
	s.Post(root, incident, obj{"method": "staff", "since": "1s", "spare": s.accessor(s.thief)}).Want(200)
	s.Post(root, incident+"/release", nil).Want(200)
	s.Post(root, incident, obj{"method": "staff"}).Want(200)
	s.wantWorking(false, s.thief)
}

func TestWiderPatternGrantsNoIncident(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	for _, pattern := range []string{"*", "sys/*", "sys/grove/*", "sys/grove/+", "sys/grove/+/leak"} {
		s.Put(root, "sys/policies/acl/all", obj{"policy": `path "` + pattern + `" { capabilities = ["update", "sudo"] }`})
		for _, route := range []string{descendants, incident, incident + "/end"} {
			s.Post(s.thief, route, obj{"method": "apps"}).Want(403)
		}
	}
}
