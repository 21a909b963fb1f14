package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/internal/folder"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/test/testservices"
)

type values = engine.Values

// testMount is a mount together with a fake Kubernetes API.
type testMount struct {
	*enginetest.TestMount
	cluster *testservices.Kubernetes
}

// newTestMount configures a cluster, and role "web" for the accounts web-* in prod and stage-*.
func newTestMount(t *testing.T, config values) *testMount {
	t.Helper()
	m := New().(*method)
	m.accountDir = t.TempDir()
	w := &testMount{enginetest.New(t, m), testservices.NewKubernetes(t)}
	v := values{"kubernetes_host": w.cluster.URL, "kubernetes_ca_cert": w.cluster.CA, "token_reviewer_jwt": testservices.Reviewer}
	maps.Copy(v, config)
	w.Write("config", v)
	w.Write("role/web", values{
		"bound_service_account_names": []string{"web-*", "ops"}, "bound_service_account_namespaces": []string{"prod", "stage-*"}, "audience": "grove",
		"token_policies": []string{"p"}, "token_ttl": time.Minute,
	})
	return w
}

var web = testservices.Account{Namespace: "prod", Name: "web-1", UID: "u-1", Audience: "grove"}

func (w *testMount) issue(a testservices.Account) string { return w.cluster.Issue(a, w.Now.Time()) }

// wantForbidden asserts that a login fails with the generic 403.
func (w *testMount) wantForbidden(role, jwt string) {
	w.Helper()
	w.Forbidden("login", values{"role": role, "jwt": jwt})
}

func TestLogin(t *testing.T) {
	w := newTestMount(t, nil)
	l := w.Login(values{"role": "WEB", "jwt": w.issue(web)})
	if l.Alias != "u-1" || l.DisplayName != "prod-web-1" || l.TTL != time.Minute || l.Data != "WEB" || len(l.Policies) != 1 {
		t.Errorf("logged in as %+v", l)
	}
	for name, want := range map[string]string{
		"role": "WEB", "service_account_uid": "u-1", "service_account_name": "web-1", "service_account_namespace": "prod", "service_account_secret_name": "",
	} {
		if got, ok := l.Metadata[name]; !ok || got != want {
			t.Errorf("metadata %s is %q, want %q", name, got, want)
		}
	}
	w.Login(values{"role": "web", "jwt": w.issue(testservices.Account{Namespace: "stage-2", Name: "ops", UID: "u-2", Audience: "grove"})})
	w.Write("role/web", values{"alias_name_source": aliasName})
	if l := w.Login(values{"role": "web", "jwt": w.issue(web)}); l.Alias != "prod/web-1" {
		t.Errorf("the alias is %q", l.Alias)
	}
	w.Refused(fsm.Invalid, "missing role", engine.Write, "login", values{"jwt": "x"})
	w.Refused(fsm.Invalid, "missing jwt", engine.Write, "login", values{"role": "web"})
}

// Every invalid login gets the same 403. Known and unknown roles cause the same number of reviews.
func TestInvalidLoginsAreForbidden(t *testing.T) {
	w := newTestMount(t, nil)
	now := w.Now.Time()
	good := w.issue(web)
	with := func(change func(a *testservices.Account)) string {
		a := web
		change(&a)
		return w.issue(a)
	}
	expired := testservices.Claims(web, now.Add(-2*time.Hour))
	for name, tt := range map[string]struct{ role, jwt string }{
		"no such role":                    {"none", good},
		"a role's path":                   {"web/../web", good},
		"never issued":                    {"web", w.cluster.Sign(testservices.Claims(web, now))},
		"wrong name":                      {"web", with(func(a *testservices.Account) { a.Name = "db" })},
		"wrong namespace":                 {"web", with(func(a *testservices.Account) { a.Namespace = "dev" })},
		"wrong audience":                  {"web", with(func(a *testservices.Account) { a.Audience = "other" })},
		"wrong audience and unknown role": {"none", with(func(a *testservices.Account) { a.Audience = "other" })},
	} {
		before := w.cluster.Calls()
		w.wantForbidden(tt.role, tt.jwt)
		if n := w.cluster.Calls() - before; n != 1 {
			t.Errorf("%s: the cluster was asked %d times, want once", name, n)
		}
	}
	asked := w.cluster.Calls()
	for _, jwt := range []string{"no token", "a.b.c", strings.Repeat("x", maxToken+1), w.cluster.Sign(expired), w.cluster.Sign(map[string]any{"sub": "me"})} {
		w.wantForbidden("web", jwt)
		w.wantForbidden("none", jwt)
	}
	if w.cluster.Calls() != asked {
		t.Error("a malformed or expired token was sent for review")
	}
	w.Write("role/web", values{"token_bound_cidrs": []string{"198.51.100.0/24"}})
	w.wantForbidden("web", good)
	w.From = "198.51.100.3:1"
	w.Login(values{"role": "web", "jwt": good})
	w.cluster.Delete(web)
	w.wantForbidden("web", good)
}

// A token is rejected if its claims do not match the result of the review.
func TestClaimsMustMatchReview(t *testing.T) {
	w := newTestMount(t, nil)
	text := w.issue(web)
	grove := []string{"grove"}
	for _, username := range []string{"system:serviceaccount:prod:web-2", "system:node:web-1", "web-1", "system:serviceaccount:stage-1:web-1"} {
		w.cluster.Break(reviewAs(username, "u-1", grove))
		w.wantForbidden("web", text)
	}
	w.cluster.Break(reviewAs("system:serviceaccount:prod:web-1", "u-2", grove))
	w.wantForbidden("web", text)
	w.cluster.Break(reviewAs("system:serviceaccount:prod:web-1", "u-1", []string{"another audience"}))
	w.wantForbidden("web", text)
	w.cluster.Break(reviewHandler(false, "system:serviceaccount:prod:web-1", "u-1", grove))
	w.wantForbidden("web", text)
	// The review confirms no audience.
	w.cluster.Break(reviewAs("system:serviceaccount:prod:web-1", "u-1", nil))
	w.wantForbidden("web", text)
	w.cluster.Break(reviewAs("system:serviceaccount:prod:web-1", "u-1", grove))
	w.Login(values{"role": "web", "jwt": text})
	otherAudience := web
	otherAudience.Audience = "other"
	w.wantForbidden("web", w.issue(otherAudience))
}

// reviewAs returns a handler that authenticates every token as the given user.
func reviewAs(username, uid string, audiences []string) http.HandlerFunc {
	return reviewHandler(true, username, uid, audiences)
}

func reviewHandler(authenticated bool, username, uid string, audiences []string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		status := map[string]any{"authenticated": authenticated, "user": map[string]string{"username": username, "uid": uid}, "audiences": audiences}
		json.NewEncoder(w).Encode(map[string]any{"kind": "TokenReview", "status": status})
	}
}

func TestPEMKeys(t *testing.T) {
	other := testservices.NewKubernetes(t)
	w := newTestMount(t, nil)
	configure := func(keys ...string) {
		w.Write("config", values{"kubernetes_host": w.cluster.URL, "kubernetes_ca_cert": w.cluster.CA, "token_reviewer_jwt": testservices.Reviewer, "pem_keys": keys})
	}
	good := w.issue(web)
	configure(other.PublicKey(), w.cluster.PublicKey())
	w.Login(values{"role": "web", "jwt": good})
	configure(other.PublicKey())
	asked := w.cluster.Calls()
	w.wantForbidden("web", good)
	w.wantForbidden("none", good)
	if w.cluster.Calls() != asked {
		t.Error("the cluster was asked about a token that none of the keys has signed")
	}
}

func TestIssuer(t *testing.T) {
	w := newTestMount(t, values{"disable_iss_validation": false})
	w.wantForbidden("web", w.issue(web))
	w.Write("role/any", values{"bound_service_account_names": []string{"*"}, "bound_service_account_namespaces": []string{"*"}})
	old := web
	old.Audience = ""
	if l := w.Login(values{"role": "any", "jwt": w.cluster.Legacy(old, "web-token-x")}); l.Metadata["service_account_secret_name"] != "web-token-x" {
		t.Errorf("metadata %v", l.Metadata)
	}
	w.Write("config", values{
		"kubernetes_host": w.cluster.URL, "kubernetes_ca_cert": w.cluster.CA, "token_reviewer_jwt": testservices.Reviewer, "disable_iss_validation": false,
		"issuer": "https://kubernetes.default.svc.cluster.local",
	})
	w.Login(values{"role": "web", "jwt": w.issue(web)})
}

// A review is authorized by token_reviewer_jwt, else by the pod's token, else by the client's
// token.
func TestReviewerPrecedence(t *testing.T) {
	w := newTestMount(t, values{"token_reviewer_jwt": ""})
	text := w.issue(web)
	w.Login(values{"role": "web", "jwt": text})
	w.wantForbidden("web", w.cluster.Sign(testservices.Claims(web, w.Now.Time())))
	accountDir := w.Method.(*method).accountDir
	put := func(name, text string) {
		if err := os.WriteFile(filepath.Join(accountDir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	bearer := func() (got string) {
		w.cluster.Break(func(rw http.ResponseWriter, r *http.Request) {
			got = r.Header.Get("Authorization")
			rw.WriteHeader(http.StatusTeapot)
		})
		defer w.cluster.Break(nil)
		w.Refused(fsm.Unavailable, "status 418", engine.Write, "login", values{"role": "web", "jwt": text})
		return got
	}
	if got := bearer(); got != "Bearer "+text {
		t.Errorf("without a reviewer: got Authorization %q", got)
	}
	w.Write("config", values{"kubernetes_host": w.cluster.URL, "kubernetes_ca_cert": w.cluster.CA, "token_reviewer_jwt": testservices.Reviewer})
	if got := bearer(); got != "Bearer "+testservices.Reviewer {
		t.Errorf("with a reviewer: got Authorization %q", got)
	}
	w.Write("config", values{"kubernetes_host": w.cluster.URL, "kubernetes_ca_cert": w.cluster.CA})
	put("token", "not.the.reviewers\n")
	w.Refused(fsm.Unavailable, "does not let token_reviewer_jwt", engine.Write, "login", values{"role": "web", "jwt": text})
	put("token", testservices.Reviewer+"\n")
	put("ca.crt", w.cluster.CA)
	w.Write("config", values{"kubernetes_host": w.cluster.URL})
	w.Login(values{"role": "web", "jwt": text})
	w.Write("config", values{"kubernetes_host": w.cluster.URL, "disable_local_ca_jwt": true})
	w.Refused(fsm.Unavailable, "certificate that is not trusted", engine.Write, "login", values{"role": "web", "jwt": text})
	put("ca.crt", "no certificate")
	w.Write("config", values{"kubernetes_host": w.cluster.URL})
	w.Refused(fsm.Unavailable, "no certificate in PEM form", engine.Write, "login", values{"role": "web", "jwt": text})
}

// A failure of the Kubernetes API yields a 503 for any role. The error names the kind of failure
// and leaks no secret.
func TestClusterFails(t *testing.T) {
	w := newTestMount(t, nil)
	text := w.issue(web)
	failures := testservices.Failures()
	failures["no review"] = testservices.Failure{Handler: func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"kind":"Status"}`) }, Text: "not a TokenReview"}
	for name, f := range failures {
		w.cluster.Break(f.Handler)
		for _, role := range []string{"web", "none"} {
			wait := time.Minute
			if name == "slow" {
				wait = 30 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			_, err := w.DoIn(ctx, engine.Write, "login", values{"role": role, "jwt": text})
			cancel()
			w.Fails(fsm.Unavailable, f.Text, err)
			if err != nil && (strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), text) || strings.Contains(err.Error(), testservices.Reviewer)) {
				t.Errorf("%s: %v leaks internal details", name, err)
			}
		}
	}
	w.cluster.Break(nil)
	w.Login(values{"role": "web", "jwt": text})
}

func TestPlaceholderForTheCA(t *testing.T) {
	w := newTestMount(t, values{"kubernetes_ca_cert": "to do"})
	w.Warns("config", values{"kubernetes_host": w.cluster.URL, "kubernetes_ca_cert": "later"}, "all logins fail")
	w.Refused(fsm.Unavailable, "invalid CA", engine.Write, "login", values{"role": "web", "jwt": w.issue(web)})
}

func TestConfig(t *testing.T) {
	w := newTestMount(t, values{"pem_keys": []string(nil), "issuer": "me"})
	data := w.Must(engine.Read, "config", nil)
	w.Has(data, map[string]any{
		"kubernetes_host": w.cluster.URL, "kubernetes_ca_cert": w.cluster.CA, "token_reviewer_jwt_set": true, "pem_keys": []string{}, "issuer": "me",
		"disable_iss_validation": true, "disable_local_ca_jwt": false, "use_annotations_as_alias_metadata": false, "token_reviewer_jwt": nil,
	})
	w.NotStored(testservices.Reviewer)
	for text, v := range map[string]values{
		"no host provided":                   {},
		"kubernetes_host: want https://":     {"kubernetes_host": "ftp://x"},
		"kubernetes_ca_cert: no certificate": {"kubernetes_host": "x", "kubernetes_ca_cert": "x"},
		"pem_keys: key 1: data does not":     {"kubernetes_host": "x", "pem_keys": []string{"x"}},
		"pem_keys has at most 16 keys":       {"kubernetes_host": "x", "pem_keys": make([]string, 17)},
		"token_reviewer_jwt is not a bearer": {"kubernetes_host": "x", "token_reviewer_jwt": "a b"},
	} {
		w.Refused(fsm.Invalid, text, engine.Write, "config", v)
	}
	w.Advises("config", values{"kubernetes_host": "x", "use_annotations_as_alias_metadata": true}, "no effect")
	w.Write("config", values{"kubernetes_host": "10.0.0.1:6443"})
	w.Is(w.Must(engine.Read, "config", nil), "token_reviewer_jwt_set", false) // omitted, so cleared
	w.Sealer = nil
	w.Refused(fsm.Unavailable, "no key for encrypting", engine.Write, "config", values{"kubernetes_host": "x", "token_reviewer_jwt": "t"})

	w.Store = storage.Store{} // a new mount
	w.Refused(fsm.NotFound, "", engine.Read, "config", nil)
	w.Refused(fsm.Invalid, "could not load backend configuration", engine.Write, "login", values{"role": "web", "jwt": "x"})
}

func TestRoles(t *testing.T) {
	w := newTestMount(t, nil)
	w.Warns("role/Ops", values{
		"bound_service_account_names": []string{"*"}, "bound_service_account_namespaces": []string{"*"}, "policies": []string{"b", "a"}, "num_uses": int64(3), "token_max_ttl": 48 * time.Hour,
	}, "truncated", "audience")
	data := w.Must(engine.Read, "role/ops", nil)
	w.Has(data, map[string]any{
		"bound_service_account_names": []string{"*"}, "bound_service_account_namespaces": []string{"*"}, "bound_service_account_namespace_selector": "", "alias_name_source": aliasUID,
		"policies": []string{"a", "b"}, "token_policies": []string{"a", "b"}, "num_uses": uint32(3), "token_num_uses": uint32(3), "audience": nil,
	})
	w.Is(w.Must(engine.Read, "role/web", nil), "audience", "grove")
	w.Lists("role", "ops", "web")
	for _, tt := range []struct {
		role, text string
		v          values
	}{
		{"new", `"bound_service_account_names" can not be empty`, values{"bound_service_account_namespaces": []string{"x"}}},
		{"new", `"bound_service_account_namespaces" can not be empty if "bound_service_account_namespace_selector" is not set`, values{"bound_service_account_names": []string{"x"}}},
		{"web", `can not mix "*" with values`, values{"bound_service_account_names": []string{"x", "*"}}},
		{"web", `can not mix "*" with values`, values{"bound_service_account_namespaces": []string{"*", "x"}}},
		{"web", "without matchExpressions", values{"bound_service_account_namespace_selector": `{"matchExpressions": [{"key": "env", "operator": "Exists"}]}`}},
		{"web", `invalid "bound_service_account_namespace_selector" configured`, values{"bound_service_account_namespace_selector": "env: dev"}},
		{"web", `invalid "bound_service_account_namespace_selector" configured`, values{"bound_service_account_namespace_selector": "null"}},
		{"web", "must be one of: serviceaccount_uid, serviceaccount_name", values{"alias_name_source": "x"}},
		{"web", "token period of '\"25h0m0s\"' is greater", values{"token_period": 25 * time.Hour}},
		{"web", "'token_ttl' cannot be greater", values{"token_ttl": 2 * time.Hour, "token_max_ttl": time.Hour}},
		{"web", "token ttl should not be greater than token max ttl", values{"ttl": 2 * time.Hour, "max_ttl": time.Hour}},
	} {
		w.Refused(fsm.Invalid, tt.text, engine.Write, "role/"+tt.role, tt.v)
	}
	roleExists := folder.Exists("role/", roleName)
	if !roleExists(w.Request(engine.Write, "", values{"name": "WEB"})) || roleExists(w.Request(engine.Write, "", values{"name": "new"})) {
		t.Error("roleExists: want true for WEB and false for new")
	}
	l := w.Login(values{"role": "web", "jwt": w.issue(web)})
	if ttls, err := w.Renew(l); err != nil || ttls.TTL != time.Minute {
		t.Errorf("renewal: got %+v %v", ttls, err)
	}
	w.Must(engine.Delete, "role/web", nil)
	w.Refused(fsm.NotFound, "", engine.Read, "role/web", nil)
	w.RenewalFails(fsm.Invalid, `role "web" does not exist`, l)
}

func TestAServiceAccountThatHangsIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outside := &remote.Outside{ReadFileFunc: func(string) ([]byte, error) {
			<-t.Context().Done()
			return nil, nil
		}}
		_, _, err := new(method).apiServer(t.Context(), &engine.Request{Outside: outside}, &config{})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a time-out", err)
		}
	})
}
