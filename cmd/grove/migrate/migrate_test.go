package migrate_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type obj = apitest.Obj

const (
	root     = apitest.RootID
	entities = "identity/entity/id/"
)

// pair is Grove with an old server, whose answers a test can change into those of Vault.
type pair struct {
	*apitest.Server
	old    *apitest.Server
	config migrate.Config
	// edits change the data of the old server's answers, by path. An edit makes a missing path exist.
	edits  map[string]func(data obj)
	mayAsk bool // the old server expects questions about capabilities
}

func newPair(t *testing.T) *pair {
	t.Parallel()
	p := &pair{Server: apitest.NewServer(t, apitest.AllEngines), old: apitest.NewServer(t, apitest.AllEngines), edits: map[string]func(obj){}}
	p.RaiseClusterVersion()
	p.old.RaiseClusterVersion()
	from, to := httptest.NewServer(http.HandlerFunc(p.serveOld)), httptest.NewServer(p.Handler)
	t.Cleanup(from.Close)
	t.Cleanup(to.Close)
	p.config = migrate.Config{Old: client.New(from.URL, root), New: client.New(to.URL, root)}
	return p
}

func (p *pair) serveOld(w http.ResponseWriter, r *http.Request) {
	asksCapabilities := r.URL.Path == "/v1/auth/token/create" || r.URL.Path == "/v1/sys/capabilities"
	if r.Method != http.MethodGet && !(asksCapabilities && p.mayAsk) {
		p.Errorf("the old server got %s %s, want only reads", r.Method, r.URL)
	}
	edit := p.edits[strings.TrimPrefix(r.URL.Path, "/v1/")]
	if edit == nil {
		p.old.Handler.ServeHTTP(w, r)
		return
	}
	answer, body := httptest.NewRecorder(), struct{ Data obj }{obj{}}
	p.old.Handler.ServeHTTP(answer, r)
	_ = json.Unmarshal(answer.Body.Bytes(), &body) // an error has no data
	edit(body.Data)
	_ = json.NewEncoder(w).Encode(obj{"data": body.Data})
}

// set makes the old server show a field at a path.
func (p *pair) set(path, field string, value any) {
	p.edits[path] = func(data obj) { data[field] = value }
}

func (p *pair) pretendVault() { p.pretendVersion("v1.15.0+builtin.vault") }

// pretendVersion hides that the old server is Grove. The target gets a seal, because Vault has one.
func (p *pair) pretendVersion(version string) {
	p.mayAsk, p.Cluster.State.Seal.Configured = true, "transit"
	p.edits["sys/auth"] = func(data obj) { data["token/"].(obj)["running_plugin_version"] = version }
}

func (p *pair) writeOld(path string, body obj) *apitest.Response {
	p.Helper()
	if name, ok := strings.CutPrefix(path, "sys/policies/acl/"); ok {
		// Only Vault accepts a rule that demands an approval or a second factor.
		if parsed, err := acl.Parse(name, fmt.Sprint(body["policy"])); err == nil && acl.CheckRestrictions(&parsed) != nil {
			p.old.Apply(&fsm.PutPolicy{Policy: parsed})
			return nil
		}
	}
	r := p.old.Post(root, path, body)
	if r.Status >= 300 {
		p.Fatalf("POST %s: status %d: %s", path, r.Status, r.Raw)
	}
	return r
}

func (p *pair) run(change func(*migrate.Config)) *migrate.Report {
	p.Helper()
	c := p.config
	change(&c)
	writes := len(p.Store.Log)
	r, err := migrate.Run(p.Context(), c)
	if err != nil {
		p.Fatal(err)
	}
	if (c.DryRun || c.Verify) && len(p.Store.Log) != writes {
		p.Errorf("a comparison has written %T", p.Store.Log[writes])
	}
	return r
}

func (p *pair) copy() *migrate.Report { p.Helper(); return p.run(func(*migrate.Config) {}) }
func (p *pair) plan() *migrate.Report {
	p.Helper()
	return p.run(func(c *migrate.Config) { c.DryRun = true })
}
func (p *pair) verify() *migrate.Report {
	p.Helper()
	return p.run(func(c *migrate.Config) { c.Verify = true })
}

// wantDifferences checks that a report has no failure, and exactly these differences as "KIND OBJECT".
func (p *pair) wantDifferences(r *migrate.Report, want ...string) {
	p.Helper()
	var got []string
	for _, d := range r.Differences {
		for _, name := range d.Objects {
			got = append(got, string(d.Kind)+" "+name)
		}
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(slices.Compact(got), want) || len(r.Failures) > 0 {
		p.Errorf("got the differences %+v and the failures %+v, want only %q", r.Differences, r.Failures, want)
	}
}

// copyExactly checks that the plan and the result have no difference, and that nothing is left to do.
func (p *pair) copyExactly() *migrate.Report {
	p.Helper()
	p.wantDifferences(p.plan())
	r := p.copy()
	p.wantDifferences(r)
	if again := p.plan(); again.Changes() != 0 {
		p.Errorf("a second run would change %+v", again.Updates)
	}
	return r
}

// wantEqual checks that both servers show the same fields at a path.
func (p *pair) wantEqual(path string, fields ...string) {
	p.Helper()
	got, want := p.Get(root, path), p.old.Get(root, path)
	got.Want(want.Status)
	for _, field := range fields {
		got.Is(field, want.At(field))
	}
}

func wantMention(t *testing.T, findings any, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(findings), text) {
			t.Errorf("got %+v, want a mention of %q", findings, text)
		}
	}
}

func TestMountsKeepEverySetting(t *testing.T) {
	p := newPair(t)
	flags := obj{"local": true, "seal_wrap": true, "external_entropy_access": true, "description": "d"}
	config := obj{"force_no_cache": true, "max_lease_ttl": "2h", "passthrough_request_headers": "X-A", "allowed_response_headers": "X-B", "listing_visibility": "hidden"}
	p.writeOld("sys/mounts/old", apitest.Merged(obj{"type": "generic", "config": config, "options": obj{"a": "b"}}, flags))
	p.writeOld("sys/auth/people", apitest.Merged(obj{"type": "userpass", "config": config}, flags))
	p.writeOld("sys/auth/people/tune", obj{"user_lockout_config": obj{"lockout_threshold": 3}, "token_type": "batch"})
	for range 2 {
		p.copyExactly()
		for _, path := range []string{"sys/mounts/old", "sys/auth/people"} {
			p.wantEqual(path, "data.type", "data.local", "data.seal_wrap", "data.external_entropy_access", "data.description", "data.options", "data.config")
			p.writeOld(path+"/tune", obj{"max_lease_ttl": "system", "passthrough_request_headers": []string{}, "description": "", "options": obj{"a": ""}})
		}
	}
}

func TestListsKeepTheirOrderAndRepetitions(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/a", obj{"type": "kv"})
	p.writeOld("sys/auth/jwt", obj{"type": "jwt"})
	for _, list := range [][]string{{"k", "k"}, {"k"}, {"k", "l"}, {"l", "k"}} {
		p.writeOld("sys/mounts/a/tune", obj{"audit_non_hmac_request_keys": list})
		p.writeOld("auth/jwt/role/r", obj{"role_type": "jwt", "user_claim": "sub", "bound_audiences": list})
		p.copyExactly()
		p.wantEqual("sys/mounts/a/tune", "data.audit_non_hmac_request_keys")
		p.wantEqual("auth/jwt/role/r", "data.bound_audiences")
	}
}

func TestMountWithOtherFlagsIsADifference(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/a", obj{"type": "kv", "local": true})
	p.Post(root, "sys/mounts/a", obj{"type": "kv"}).Want(204)
	p.edits["sys/mounts"] = func(data obj) { data["a/"].(obj)["config"].(obj)["novelty"] = 1 }
	p.wantDifferences(p.plan(), "mount-flag a/", "unknown-field a/")
	r := p.run(func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.MountFlag} })
	if got := r.Unaccepted(); !slices.Equal(got, []string{"unknown-field"}) {
		t.Errorf("got the open kinds %q, want only unknown-field", got)
	}
}

func TestRestrictionStopsItsObject(t *testing.T) {
	p := newPair(t)
	manyWarnings := strings.Repeat(`path "v1/a" { capabilities = ["read"] }`+"\n", 120)
	p.writeOld("sys/policies/acl/approved", obj{"policy": manyWarnings +
		`path "a" { capabilities = ["read"] control_group = { factor "f" { identity { group_names = ["g"] approvals = 2 } } } }`})
	p.writeOld("sys/policies/acl/second", obj{"policy": `{"path": {"a": {"capabilities": ["read"], "mfa_methods": ["phone"]}}}`})
	p.writeOld("auth/token/roles/bound", nil)
	p.writeOld("auth/token/roles/novel", nil)
	p.set("auth/token/roles/bound", "token_strictly_bind_ip", true)
	p.set("auth/token/roles/novel", "colour", "red")
	p.set("sys/policies/egp", "keys", []string{"hours"})
	for _, r := range []*migrate.Report{p.plan(), p.copy(), p.verify()} {
		p.wantDifferences(r, "restriction sys/policies/acl/approved", "restriction sys/policies/acl/second",
			"restriction auth/token/roles/bound", "restriction sys/policies/egp/hours")
		wantMention(t, r.Manual, "the setting colour")
		wantMention(t, r.Differences, "grove access offer")
	}
	for _, path := range []string{"sys/policies/acl/approved", "sys/policies/acl/second", "auth/token/roles/bound"} {
		p.Get(root, path).Want(404)
	}
}

func TestStoppedPolicyKeepsItsDenies(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/policies/acl/wide", obj{"policy": `path "sys/*" { capabilities = ["read"] }`})
	p.writeOld("sys/policies/acl/guarded", obj{"policy": `path "sys/auth" { capabilities = ["deny"] }
		path "sys/mounts" { capabilities = ["read"] mfa_methods = ["phone"] }`})
	p.writeOld("sys/auth/people", obj{"type": "userpass"})
	p.writeOld("auth/people/users/bob", obj{"password": "pw", "token_policies": "wide,guarded"})
	entity := "identity/entity/id/" + p.writeOld("identity/entity", obj{"policies": "guarded"}).Text("data.id")
	group := "identity/group/id/" + p.writeOld("identity/group", obj{"policies": "guarded"}).Text("data.id")
	for _, r := range []*migrate.Report{p.plan(), p.copy(), p.verify()} {
		p.wantDifferences(r, "restriction sys/policies/acl/guarded", "restriction auth/people/users/bob",
			"restriction "+entity, "restriction "+group)
	}
	holder := p.Token(obj{"policies": []string{"wide", "guarded"}})
	for path, status := range map[string]int{"sys/auth": 403, "sys/mounts": 403, "sys/policies/acl/wide": 200} {
		p.Get(holder, path).Want(status)
	}

	p.Post(root, "sys/policies/acl/guarded", obj{"policy": `path "sys/auth" { capabilities = ["deny"] }`}).Want(204)
	p.writeOld("auth/people/users/eve", obj{"password": "pw", "token_policies": "wide,guarded"})
	p.wantDifferences(p.copy(), "restriction sys/policies/acl/guarded", "restriction auth/people/users/bob",
		"restriction auth/people/users/eve", "restriction "+entity, "restriction "+group)
	p.Get(root, "auth/people/users/eve").Want(404)
	p.config.Accept = []migrate.DifferenceKind{migrate.Restriction}
	p.wantDifferences(p.copy(), "restriction sys/policies/acl/guarded")
	p.Get(root, "auth/people/users/eve").Want(200)
	p.Get(holder, "sys/mounts").Want(200)
}

const uncopyablePolicy = `path "sys/auth" { capabilities = ["deny"] }
	path "sys/mounts" { capabilities = ["read"] mfa_methods = ["phone"] }`

func TestStandInReplacesAnEarlierCopy(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/policies/acl/guarded", obj{"policy": `path "sys/auth" { capabilities = ["read"] }`})
	p.writeOld("auth/token/roles/r", obj{"allowed_policies": "guarded,wide"})
	p.copyExactly()
	holder := p.Token(obj{"policies": []string{"guarded"}})
	p.Get(holder, "sys/auth").Want(200)

	p.writeOld("sys/policies/acl/guarded", obj{"policy": uncopyablePolicy})
	p.writeOld("auth/token/roles/r", obj{"allowed_policies": "guarded"})
	p.wantDifferences(p.copy(), "restriction sys/policies/acl/guarded", "restriction auth/token/roles/r")
	p.Get(holder, "sys/auth").Want(403)
	p.Get(root, "auth/token/roles/r").Is("data.allowed_policies", []string{"guarded"})
}

func TestRoleThatOnlyDisallowsKeepsItsMeaning(t *testing.T) {
	p := newPair(t)
	p.writeOld("auth/token/roles/changed", obj{"allowed_policies": "a"})
	p.copyExactly()
	p.writeOld("auth/token/roles/changed", obj{"allowed_policies": "", "disallowed_policies": "bad", "allow_all_other_policies": true})
	p.writeOld("auth/token/roles/new", obj{"disallowed_policies_glob": "ba*", "allow_all_other_policies": true})
	p.copyExactly()
	p.Put(root, "sys/policies/acl/issuer", obj{"policy": `path "auth/token/create/*" { capabilities = ["update"] }`}).Want(204)
	issuer := p.Token(obj{"policies": []string{"issuer"}})
	for _, path := range []string{"auth/token/create/changed", "auth/token/create/new"} {
		p.Post(issuer, path, nil).Want(200).Is("auth.policies", []string{"default", "issuer"})
		p.Post(issuer, path, obj{"policies": []string{"other"}}).Want(200)
		p.Post(issuer, path, obj{"policies": []string{"bad"}}).Refused(400, "disallowed")
	}
}

func TestStoppedDefaultPolicyStopsNewUsers(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/policies/acl/default", obj{"policy": uncopyablePolicy})
	p.writeOld("sys/auth/people", obj{"type": "userpass"})
	p.writeOld("auth/people/users/bob", obj{"password": "pw"})
	p.writeOld("auth/people/users/eve", obj{"password": "pw", "token_no_default_policy": true})
	p.wantDifferences(p.copy(), "restriction sys/policies/acl/default", "restriction auth/people/users/bob")
	p.Get(root, "auth/people/users/bob").Want(404)
	p.config.Accept = []migrate.DifferenceKind{migrate.Restriction}
	p.copy()
	p.Get(root, "auth/people/users/bob").Want(200)
}

func TestRoleWithAnUnreadablePolicyIsStopped(t *testing.T) {
	p := newPair(t)
	p.writeOld("auth/token/roles/r", obj{"allowed_policies": "gone"})
	p.set("sys/policies/acl", "keys", []string{"default", "gone"})
	wantMention(t, p.copy().Failures, "may deny paths", "auth/token/roles/r")
	p.Get(root, "auth/token/roles/r").Want(404)
}

func TestObjectDeletedAtTheOldServerIsADifference(t *testing.T) {
	p := newPair(t)
	text := obj{"policy": `path "a" { capabilities = ["read"] }`}
	p.writeOld("sys/policies/acl/left", text)
	p.writeOld("sys/mounts/kv", obj{"type": "kv"})
	p.writeOld("kv/a,b%20", obj{"k": "v"})
	p.Post(root, "sys/policies/acl/own", text).Want(204)
	p.copyExactly()

	p.old.Delete(root, "sys/policies/acl/left").Want(204)
	p.old.Delete(root, "sys/mounts/kv").Want(204)
	for _, r := range []*migrate.Report{p.plan(), p.copy(), p.verify()} {
		p.wantDifferences(r, "deleted sys/policies/acl/left", "deleted kv/")
		if want := []string{"sys/policies/acl/own"}; !slices.Equal(r.OnlyInGrove, want) {
			t.Errorf("got %q as only in Grove, want %q", r.OnlyInGrove, want)
		}
	}
	p.writeOld("sys/mounts/kv", obj{"type": "kv"})
	p.Delete(root, "sys/policies/acl/left").Want(204)
	p.wantDifferences(p.copy(), "deleted kv/a,b ")
	p.Post(root, "sys/policies/acl/left", text).Want(204)
	p.wantDifferences(p.verify(), "deleted kv/a,b ")
}

func TestOldServerIsAskedForCapabilities(t *testing.T) {
	p := newPair(t)
	p.pretendVault()
	p.writeOld("sys/policies/acl/web", obj{"policy": `path "a/+/b*" { capabilities = ["read", "sudo"] }`})
	reader := p.old.TokenWithPolicy(`path "*" { capabilities = ["read", "list", "sudo"] }`)
	before := len(p.old.Store.Log)
	if r := p.copyExactly(); len(r.Unchecked) > 0 || len(p.old.Store.Log) != before {
		t.Errorf("got %+v unchecked and %d writes at the old server, want neither", r.Unchecked, len(p.old.Store.Log)-before)
	}
	p.set("sys/capabilities", "a/x/bx", []string{"deny"})
	p.wantDifferences(p.verify(), "capabilities sys/policies/acl/web")

	p.config.Old.Token, p.mayAsk = reader, false
	r := p.verify()
	p.wantDifferences(r)
	wantMention(t, r.Unchecked, "only as Grove reads", "sudo on auth/token/create")
}

func TestRunCorrectsTheTypeOfAKVMount(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/a", obj{"type": "generic"})
	p.Post(root, "sys/mounts/a", obj{"type": "kv"}).Want(204)
	p.wantDifferences(p.verify(), "outdated a/")
	p.copyExactly()
	p.wantEqual("sys/mounts/a", "data.type")
}

func TestPlanShowsWarningsAndUncopiedObjects(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/auth/jwt", obj{"type": "jwt"})
	p.writeOld("auth/jwt/role/ci", obj{"role_type": "jwt", "user_claim": "sub", "bound_subject": "a", "verbose_oidc_logging": true})
	p.writeOld("sys/policies/acl/typo", obj{"policy": `path "v1/a" { capabilities = ["read"] }`})
	p.set("auth/jwt/config", "jwks_url", "https://keys.invalid/")
	p.set("sys/policies/acl/typo", "cas_required", true)
	p.set("sys/config/cors", "enabled", true)
	p.set("sys/mounts/cubbyhole/tune", "max_lease_ttl", 60)
	r := p.plan()
	p.wantDifferences(r, "warning auth/jwt/role/ci", "unknown-field sys/policies/acl/typo",
		"not-copied sys/config/cors", "server-ttl max_lease_ttl")
	wantMention(t, r.Advice, "never matches")
}

func TestRuleWithoutEffectOnBothServersIsOnlyAdvice(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/kv", obj{"type": "kv-v2"})
	p.copyExactly()
	p.writeOld("sys/policies/acl/web", obj{"policy": `path "kv/*" { capabilities = ["read"] } path "kv/stripe" { capabilities = ["update"] }`})
	wantMention(t, p.copyExactly().Advice, "KV version 2")
}

func TestVerifyNamesWhatARunWouldChange(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/policies/acl/web", obj{"policy": `path "a/*" { capabilities = ["read"] }`})
	p.writeOld("auth/token/roles/r", obj{"period": "1h"})
	p.wantDifferences(p.verify(), "missing sys/policies/acl/web", "missing auth/token/roles/r")
	p.copyExactly()
	p.wantEqual("auth/token/roles/r", "data")
	p.Post(root, "sys/policies/acl/web", obj{"policy": `path "a/*" { capabilities = ["read", "update"] }`})
	p.Post(root, "sys/policies/acl/own", obj{"policy": `path "b" { capabilities = ["read"] }`})
	p.Post(root, "auth/token/roles/r", obj{"token_num_uses": 3, "token_bound_cidrs": "10.0.0.0/8"})
	p.config.Overwrite = true
	r := p.verify()
	p.wantDifferences(r, "outdated sys/policies/acl/web", "outdated auth/token/roles/r")
	wantMention(t, r, `capabilities on "a/*"`, "token_num_uses", "sys/policies/acl/own")
	if r = p.run(func(c *migrate.Config) { c.Overwrite = false }); len(r.Unaccepted()) > 0 {
		t.Errorf("got the open kinds %q without Overwrite, want none", r.Unaccepted())
	}
	p.wantDifferences(r, "kept sys/policies/acl/web", "kept auth/token/roles/r")
	p.copyExactly()
	p.wantEqual("auth/token/roles/r", "data")
}

func TestHoldersKeepTheirOwnTokens(t *testing.T) {
	p := newPair(t)
	p.pretendVault()
	const stock = `path "auth/token/lookup-self" { capabilities = ["read"] }`
	holder := p.Token(obj{"policies": "default"})
	p.writeOld("sys/policies/acl/default", obj{"policy": stock})
	wantMention(t, p.copyExactly().Manual, "sys/grove/own")
	p.Get(holder, "sys/grove/own/tokens").Want(200)
	p.Get(holder, "cubbyhole/a").Want(403)

	p.writeOld("sys/policies/acl/default", obj{"policy": stock + `path "sys/*" { capabilities = ["deny"] }`})
	wantMention(t, p.copy().Manual, "sys/grove/own")
	p.Get(holder, "sys/grove/own/tokens").Want(403)
}

// newSecretPair has the secret kv/a with the given number of versions at the old server.
func newSecretPair(t *testing.T, versions int) *pair {
	p := newPair(t)
	p.writeOld("sys/mounts/kv", obj{"type": "kv-v2"})
	for n := range versions {
		p.writeOld("kv/data/a", obj{"data": obj{"n": n + 1}})
	}
	p.Clock = p.Clock.Add(time.Minute)
	return p
}

func TestVersionsKeepTheirStatesAndTimes(t *testing.T) {
	p := newSecretPair(t, 12)
	p.writeOld("kv/config", obj{"delete_version_after": "1h", "cas_required": true})
	p.writeOld("kv/data/a", obj{"data": obj{"n": 13}, "options": obj{"cas": 12}})
	p.writeOld("kv/metadata/a", obj{"max_versions": 2, "custom_metadata": obj{"owner": "dana"}})
	p.writeOld("kv/destroy/a", obj{"versions": []int{5}})
	p.copyExactly()
	p.wantEqual("kv/metadata/a", "data")
	for n := range 14 {
		p.wantEqual(fmt.Sprint("kv/data/a?version=", n), "data")
	}
}

func TestLaterRunsFollowDeletions(t *testing.T) {
	p := newSecretPair(t, 2)
	p.writeOld("kv/delete/a", obj{"versions": []int{1}})
	wantMention(t, p.copyExactly().Manual, "Deleted versions", "kv/data/a")
	for _, route := range []string{"undelete", "delete", "undelete", "destroy"} {
		p.writeOld("kv/"+route+"/a", obj{"versions": []int{1, 2}})
		p.wantDifferences(p.verify(), "outdated kv/metadata/a")
		p.copyExactly()
		p.wantEqual("kv/metadata/a", "data")
		p.wantEqual("kv/data/a?version=1", "data")
	}
}

func TestRunMendsTheCopyOfAnEarlierRelease(t *testing.T) {
	p := newSecretPair(t, 4)
	p.Post(root, "sys/mounts/kv", obj{"type": "kv-v2"}).Want(204)
	p.Post(root, "kv/config", obj{"max_versions": 2, "delete_version_after": "1h"}).Want(204)
	for n := range 4 {
		p.Post(root, "kv/data/a", obj{"data": obj{"n": n + 1}}).Want(200)
	}
	p.copyExactly()
	p.wantEqual("kv/metadata/a", "data")
	p.wantEqual("kv/data/a?version=1", "data")
}

func TestVersionWrittenInGroveIsNeverReplaced(t *testing.T) {
	for _, route := range []string{"undelete", "delete", "destroy"} {
		t.Run(route, func(t *testing.T) {
			p := newSecretPair(t, 1)
			p.copyExactly()
			p.Post(root, "kv/data/a", obj{"data": obj{"n": "own"}}).Want(200)
			p.writeOld("kv/data/a", obj{"data": obj{"n": 2}})
			p.writeOld("kv/data/a", obj{"data": obj{"n": 3}})
			p.writeOld("kv/"+route+"/a", obj{"versions": []int{2}})
			p.wantDifferences(p.copy(), "conflict kv/metadata/a")
			p.Get(root, "kv/data/a").Want(200).Is("data.data.n", "own")
		})
	}
}

func TestValuesThatOnlyVaultAccepts(t *testing.T) {
	p := newSecretPair(t, 1)
	p.set("kv/data/a", "data", nil)
	p.set("kv/config", "max_versions", 1_000_000)
	p.wantDifferences(p.plan(), "changed-field kv/")
	p.wantDifferences(p.copy(), "changed-field kv/")
	p.Get(root, "kv/data/a").Want(200).Is("data.data", nil)
	p.Get(root, "kv/config").Is("data.max_versions", 100_000)

	p.set("kv/metadata", "keys", []string{"a", "../", "gone"})
	wantMention(t, p.copy().Failures, "kv/metadata/../", "kv/metadata/gone")
}

func TestAliasesKeepTheirIDsAndUsers(t *testing.T) {
	p := newPair(t)
	p.pretendVault()
	p.writeOld("sys/auth/jwt", obj{"type": "jwt"})
	accessor := p.old.Get(root, "sys/auth/jwt").Text("data.accessor")
	alias := p.writeOld("identity/entity-alias", obj{"name": "Bob", "mount_accessor": accessor, "custom_metadata": obj{"a": "b"}})
	id, entity := alias.Text("data.id"), alias.Text("data.canonical_id")
	group := p.writeOld("identity/group-alias", obj{"name": "staff", "mount_accessor": accessor}).Text("data.id")
	p.writeOld("sys/grove/migration/login", obj{"name": "Bob", "mount_accessor": accessor, "groups": []string{"staff"}, "metadata": obj{"role": "r"}})
	p.writeOld("identity/entity/id/"+entity, obj{"disabled": true})
	p.copyExactly()
	p.wantEqual("identity/entity/id/"+entity, "data.disabled", "data.direct_group_ids")
	p.wantEqual("identity/group-alias/id/"+group, "data.name", "data.canonical_id")
	accessor = p.Get(root, "sys/auth/jwt").Text("data.accessor")
	p.Post(root, "identity/lookup/entity", obj{"alias_name": "bOB", "alias_mount_accessor": accessor}).Want(200).Is("data.id", entity)

	// An earlier release has given the alias another ID.
	p.Delete(root, "identity/entity-alias/id/"+id).Want(204)
	p.Post(root, "identity/entity-alias", obj{"name": "Bob", "mount_accessor": accessor, "canonical_id": entity}).Want(200)
	staff := p.Get(root, "identity/group-alias/id/"+group).Text("data.canonical_id")
	p.Delete(root, "identity/group-alias/id/"+group).Want(204)
	p.Post(root, "identity/group-alias", obj{"name": "staff", "mount_accessor": accessor, "canonical_id": staff}).Want(200)
	login := obj{"name": "Bob", "mount_accessor": accessor, "groups": []string{"staff"}, "metadata": obj{"role": "r"}}
	p.Post(root, "sys/grove/migration/login", login).Want(204)
	before := len(p.Store.Log)
	p.copyExactly()
	for _, c := range p.Store.Log[before:] {
		if kind := fmt.Sprintf("%T", c); strings.Contains(kind, "Delete") {
			t.Errorf("got %s, want no moment in which a login finds no alias", kind)
		}
	}
	p.wantEqual("identity/entity/id/"+entity, "data.direct_group_ids")
	p.wantEqual("identity/group-alias/id/"+group, "data.name", "data.canonical_id")
	p.wantEqual("identity/entity-alias/id/"+id, "data.name", "data.canonical_id", "data.metadata", "data.custom_metadata")

	p.old.Delete(root, "identity/entity-alias/id/"+id).Want(204)
	p.wantDifferences(p.verify(), "changed-field identity/entity/id/"+entity)
}

func keepExisting(c *migrate.Config) { c.KeepExisting = true }

// newBobPair has bob with the password pw at both servers, and no entity.
func newBobPair(t *testing.T) *pair {
	p := newPair(t)
	p.old.CreateBob("people")
	p.copyExactly()
	p.Post(root, "auth/people/users/bob/password", obj{"password": "pw"}).Want(204)
	return p
}

func loginBob(s *apitest.Server) (entityID string) {
	s.Helper()
	return s.Login("people", "pw").Want(200).Text("auth.entity_id")
}

func TestEntityWhoseAliasIsTakenFailsAndIsDisabled(t *testing.T) {
	p := newBobPair(t)
	first := loginBob(p.old)
	p.copyExactly()
	p.old.Delete(root, entities+first).Want(204)
	second := loginBob(p.old)
	wantMention(t, p.copy().Failures, "another alias has the name", "merge it", second)
	p.Get(root, entities+second).Want(200).Is("data.disabled", true)
}

func TestEntityThatGroveRefusesInPartIsDisabled(t *testing.T) {
	p := newPair(t)
	entity := entities + p.writeOld("identity/entity", obj{"name": "amy"}).Text("data.id")
	p.set(entity, "policies", []string{"root"})
	wantMention(t, p.copy().Failures, entity, "until you enable it")
	p.Get(root, entity).Want(200).Is("data.disabled", true)
}

func TestUserOfBothServersKeepsOneEntity(t *testing.T) {
	p := newBobPair(t)
	old, twin := loginBob(p.old), loginBob(p.Server)
	p.writeOld(entities+old, obj{"policies": "web"})
	group := p.writeOld("identity/group", obj{"member_entity_ids": old}).Text("data.id")
	wantMention(t, p.copyExactly().Manual, "both servers")
	p.Get(root, entities+old).Want(404)
	p.Get(root, entities+twin).Is("data.merged_entity_ids", apitest.Arr{old}).Is("data.policies", apitest.Arr{"web"}).
		Is("data.direct_group_ids", apitest.Arr{group})
	p.wantDifferences(p.run(keepExisting))

	p.old.Delete(root, entities+old).Want(204)
	wantMention(t, p.verify().Differences, "deleted at the old server", old)
}

func TestDisabledTwinStaysDisabled(t *testing.T) {
	p := newBobPair(t)
	old, twin := loginBob(p.old), loginBob(p.Server)
	p.Post(root, entities+twin, obj{"disabled": true}).Want(204)
	p.wantDifferences(p.run(keepExisting), "kept "+entities+old)
	p.wantDifferences(p.copy(), "changed-field "+entities+old)
	p.Get(root, entities+old).Want(404)
	p.Get(root, entities+twin).Is("data.disabled", true).Is("data.merged_entity_ids", apitest.Arr{old})
}

func TestOnlyOverwriteBringsDeletedObjectsBack(t *testing.T) {
	p := newSecretPair(t, 1)
	p.old.CreateBob("people")
	p.writeOld("sys/auth/jwt", obj{"type": "jwt"})
	p.writeOld("sys/mounts/one", obj{"type": "kv"})
	p.writeOld("auth/token/roles/r", nil)
	p.writeOld("sys/policies/acl/web", obj{"policy": `path "a" { capabilities = ["read"] }`})
	bob := loginBob(p.old)
	alias := "identity/entity-alias/id/" + p.old.Get(root, "identity/entity-alias/id?list=true").At("data.keys").(apitest.Arr)[0].(string)
	amy := p.writeOld("identity/entity", obj{"name": "amy"}).Text("data.id")
	group := "identity/group/id/" + p.writeOld("identity/group", obj{"name": "staff"}).Text("data.id")
	// The command records the names of its plan before it copies.
	if err := migrate.UpdateInventory(p.Context(), p.config, p.plan()); err != nil {
		t.Fatal(err)
	}
	p.wantDifferences(p.run(keepExisting))

	objects := []string{"auth/people/users/bob", "kv/metadata/a", "auth/token/roles/r", "sys/policies/acl/web", entities + amy, group}
	kept := []string{"kept one/", "kept auth/jwt/", "kept " + entities + bob}
	for _, path := range objects {
		kept = append(kept, "kept "+path)
	}
	objects = append(objects, alias, "sys/auth/jwt", "sys/mounts/one")
	for _, path := range objects {
		p.Delete(root, path).Want(204)
	}
	p.writeOld("identity/group", obj{"name": "new", "member_entity_ids": []string{amy, bob}})
	for _, keeps := range []bool{true, false, true, false} {
		p.wantDifferences(p.run(func(c *migrate.Config) { c.KeepExisting = keeps }), kept...)
		for _, path := range objects {
			if r := p.Get(root, path); r.Status == 200 {
				t.Errorf("%s is back, want it to stay deleted", path)
			}
		}
	}
	p.Get(root, "identity/group/name/new").Is("data.member_entity_ids", apitest.Arr{bob})
	p.config.Overwrite = true
	p.copyExactly()
	p.Get(root, "auth/people/users/bob").Want(200)
}

func TestLoginThatNeedsASecondFactorStaysGuarded(t *testing.T) {
	for _, field := range []string{"auth_method_types", "auth_method_accessors", "identity_entity_ids", "identity_group_ids"} {
		t.Run(field, func(t *testing.T) {
			p := newBobPair(t)
			bob := loginBob(p.old)
			targets := obj{
				"auth_method_types": "userpass", "identity_entity_ids": bob,
				"auth_method_accessors": p.old.Get(root, "sys/auth/people").Text("data.accessor"),
				"identity_group_ids":    p.writeOld("identity/group", obj{"member_entity_ids": bob}).Text("data.id"),
			}
			method := p.writeOld("identity/mfa/method/totp", obj{"issuer": "old"}).Text("data.method_id")
			p.writeOld("identity/mfa/login-enforcement/e", obj{"mfa_method_ids": method, field: targets[field]})
			wantMention(t, p.copyExactly().Manual, "grove mfa enroll")
			if r := p.Login("people", "pw"); r.Status == 200 && r.At("auth.client_token") != "" {
				t.Errorf("got %s, want no token without a passcode", r.Raw)
			}
		})
	}
}

func TestPolicyOfOpenBaoSaysHowToGoOn(t *testing.T) {
	p := newPair(t)
	var want []string
	for name, rule := range map[string]string{
		"scan": `capabilities = ["scan"]`, "page": `pagination_limit = 1`,
	} {
		p.writeOld("sys/policies/acl/"+name, obj{"policy": `path "a" { capabilities = ["list"] }`})
		p.set("sys/policies/acl/"+name, "policy", `path "a" { `+rule+` }`)
		want = append(want, "restriction sys/policies/acl/"+name)
	}
	p.writeOld("sys/policies/acl/end", obj{"policy": `path "a" { capabilities = ["list"] }`, "ttl": "1h"})
	r := p.copy()
	p.wantDifferences(r, append(want, "restriction sys/policies/acl/end")...)
	wantMention(t, r.Differences, "scan", "pagination_limit", "expiration", "-accept=restriction")
}

func TestMethodThatTellsCaseApartIsADifference(t *testing.T) {
	p := newPair(t)
	p.pretendVault()
	p.writeOld("sys/auth/jwt", obj{"type": "jwt"})
	p.Post(root, "sys/auth/jwt", obj{"type": "jwt"}).Want(204)
	p.wantDifferences(p.plan(), "alias-case auth/jwt/")
}

func TestIDsOfANamespaceLoseTheirSuffix(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/auth/jwt", obj{"type": "jwt"})
	alias := p.writeOld("identity/entity-alias", obj{"name": "bob", "mount_accessor": p.old.Get(root, "sys/auth/jwt").Text("data.accessor")})
	entity := alias.Text("data.canonical_id")
	group := p.writeOld("identity/group", obj{"member_entity_ids": entity}).Text("data.id")
	uuid := regexp.MustCompile(`"([0-9a-f-]{36})"`)
	namespace := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path, suffixed := strings.CutSuffix(r.URL.Path, ".ns1")
		if strings.Contains(path, "/id/") && !suffixed {
			t.Errorf("the old server got %s, want an ID with its suffix", path)
		}
		answer := httptest.NewRecorder()
		r.URL.Path, r.RequestURI = path, strings.Replace(r.RequestURI, ".ns1", "", 1)
		p.old.Handler.ServeHTTP(answer, r)
		w.WriteHeader(answer.Code)
		_, _ = w.Write(uuid.ReplaceAll(answer.Body.Bytes(), []byte(`"$1.ns1"`)))
	}))
	defer namespace.Close()
	p.config.Old = client.New(namespace.URL, root)
	p.wantDifferences(p.copy(), "changed-field identity/")
	p.wantEqual("identity/group/id/"+group, "data.member_entity_ids")
	p.wantEqual("identity/entity-alias/id/"+alias.Text("data.id"), "data.canonical_id")
}

func TestAuditKeysOfBuiltInMountsAreCompared(t *testing.T) {
	p := newPair(t)
	p.edits["sys/mounts"] = func(data obj) { data["sys/"].(obj)["config"].(obj)["audit_non_hmac_request_keys"] = []string{"k"} }
	p.wantDifferences(p.plan(), "changed-field sys/")
}

func TestLDAPNameIsNotLoweredForLackOfItsConfiguration(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/auth/ldap", obj{"type": "ldap"})
	p.writeOld("auth/ldap/config", obj{"url": "ldaps://127.0.0.1:1", "case_sensitive_names": true})
	p.writeOld("auth/ldap/groups/Admins", obj{"policies": "default"})
	p.set("auth/ldap/config", "use_token_groups", true)
	wantMention(t, p.copy().Failures, "use_token_groups", "auth/ldap/groups/Admins")
	p.Get(root, "auth/ldap/groups/admins").Want(404)
}

func TestPasswordPoliciesComeAlong(t *testing.T) {
	p := newPair(t)
	const rule = `rule "charset" { charset = "abcdefghijklmnop" }`
	for _, name := range []string{"strong", "unusable"} {
		p.writeOld("sys/policies/password/"+name, obj{"policy": "length = 20\n" + rule})
	}
	p.set("sys/policies/password/unusable", "policy", "length = 20\nunknown = 1\n"+rule)
	wantMention(t, p.copyExactly(), "sys/policies/password/unusable")
	p.wantEqual("sys/policies/password/strong", "data.policy")

	p.writeOld("sys/policies/password/strong", obj{"policy": "length = 30\n" + rule})
	p.wantDifferences(p.verify(), "outdated sys/policies/password/strong")
}
