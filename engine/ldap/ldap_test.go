package ldap

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/testservices"
)

type values = engine.Values

// testMount is a mount with a fake directory that contains the user amy in the group Devs.
type testMount struct {
	*enginetest.TestMount
	dir *testservices.LDAP
}

const (
	amy     = "uid=amy,ou=people,dc=x"
	account = "cn=reader,dc=x"
)

func newTestMount(t *testing.T, config values) *testMount {
	t.Helper()
	w := &testMount{enginetest.New(t, New()), testservices.NewLDAP(t)}
	w.dir.Put(amy, "amys")
	w.dir.Put(account, "readers")
	w.dir.Find("(uid=amy)", person(amy, "amy"))
	w.dir.Find("(uid=Amy)", person(amy, "amy"))
	w.dir.Find("(|(memberUid=amy)(member="+amy+")(uniqueMember="+amy+"))", group("Devs"), group("Site/Reliability"), group("unheard of"))
	v := values{"url": w.dir.URL, "userdn": "ou=people,dc=x", "userattr": "UID", "groupdn": "ou=groups,dc=x", "binddn": account, "bindpass": "readers"}
	maps.Copy(v, config)
	w.Write("config", v)
	w.Write("groups/devs", values{"policies": []string{"Dev", "all"}})
	w.Write("groups/site/reliability", values{"policies": []string{"sre"}})
	w.Write("groups/admins", values{"policies": []string{"admin"}})
	w.Write("users/amy", values{"policies": []string{"amy"}})
	w.dir.Asked()
	return w
}

func person(dn, uid string) *ldap.Entry {
	return ldap.NewEntry(dn, map[string][]string{"uid": {uid}})
}

func group(name string) *ldap.Entry {
	return ldap.NewEntry("cn="+name+",ou=groups,dc=x", map[string][]string{"cn": {name}})
}

func (w *testMount) login(name, password string) (*engine.Response, error) {
	w.Helper()
	return w.Do(engine.Write, "login/"+name, values{"password": password})
}

// mustLogin fails the test unless the login succeeds.
func (w *testMount) mustLogin(name, password string) *engine.Login {
	w.Helper()
	rs, err := w.login(name, password)
	if err != nil {
		w.Fatalf("login of %s failed: %v", name, err)
	}
	return rs.Login
}

// wantDenied asserts that a login gets the generic error and counts against lockoutName.
func (w *testMount) wantDenied(name, password, lockoutName string) {
	w.Helper()
	_, err := w.login(name, password)
	var d *engine.Denied
	if !errors.As(err, &d) || *d != (engine.Denied{Alias: lockoutName, Text: bindFailed}) {
		w.Errorf("%q: got %v, want it denied and counted by %q", name, err, lockoutName)
	}
}

func (w *testMount) wantOperations(want ...string) {
	w.Helper()
	if got := w.dir.Asked(); !slices.Equal(got, want) {
		w.Errorf("the directory was asked\n%q, want\n%q", got, want)
	}
}

func TestLogin(t *testing.T) {
	w := newTestMount(t, values{"token_policies": []string{"everybody"}, "token_ttl": time.Minute})
	l := w.mustLogin("Amy", "amys")
	if l.Alias != "amy" || l.CountedAs != "amy" || l.DisplayName != "Amy" || l.TTL != time.Minute || l.Metadata["username"] != "Amy" || l.NotRenewable {
		t.Errorf("logged in as %+v", l)
	}
	if strings.Contains(l.Data, "amys") {
		t.Error("the password is kept")
	}
	search := "search ou=groups,dc=x (|(memberUid=Amy)(member=" + amy + ")(uniqueMember=" + amy + "))"
	w.wantOperations("bind "+account, "search ou=people,dc=x (uid=Amy)", "bind "+amy, "bind "+account, search)
	// memberUid is case-sensitive, so "Amy" has no groups.
	if want := []string{"amy", "everybody"}; !slices.Equal(l.Policies, want) {
		t.Errorf("policies %v, want %v", l.Policies, want)
	}
	w.Write("users/AMY", values{"policies": []string{"amy"}, "groups": []string{"Admins"}})
	if l, want := w.mustLogin("amy", "amys"), []string{"admin", "all", "amy", "dev", "everybody", "sre"}; !slices.Equal(l.Policies, want) {
		t.Errorf("policies %v, want %v", l.Policies, want)
	}
	w.Write("config", values{"username_as_alias": true, "token_bound_cidrs": []string{"198.51.100.0/24"}})
	w.Forbidden("login/amy", values{"password": "amys"})
	w.From = "198.51.100.7:1"
	if l := w.mustLogin("Amy", "amys"); l.Alias != "amy" {
		t.Errorf("the alias is %q", l.Alias)
	}
}

// TestUserLookupModes checks the LDAP operations of each way to find a user.
func TestUserLookupModes(t *testing.T) {
	for name, tt := range map[string]struct {
		config     values
		dn         string
		alias      string
		renewable  bool
		operations []string
	}{
		"DN": {values{"binddn": "", "bindpass": ""}, amy, amy, false, []string{
			"bind " + amy, "search " + amy + " (objectClass=*)", "search ou=groups,dc=x (cn=*)",
		}},
		"anonymous user search": {values{"binddn": "", "bindpass": "", "discoverdn": true}, amy, "amy", false, []string{
			"search ou=people,dc=x (uid=amy)", "bind " + amy, "search ou=groups,dc=x (cn=*)",
		}},
		"anonymous user and group search": {values{"binddn": "", "bindpass": "", "discoverdn": true, "anonymous_group_search": true}, amy, "amy", true, []string{
			"search ou=people,dc=x (uid=amy)", "bind " + amy, "bind ", "search ou=groups,dc=x (cn=*)",
		}},
		"name with a domain": {values{"binddn": "", "bindpass": "", "upndomain": "x.org"}, "amy@x.org", "amy@x.org", false, []string{
			"bind amy@x.org", "search ou=people,dc=x (userPrincipalName=amy@x.org)", "search ou=groups,dc=x (cn=*)",
		}},
		"account and domain": {values{"upndomain": "x.org"}, amy, "amy", true, []string{
			"bind " + account, "search ou=people,dc=x (userPrincipalName=amy@x.org)", "bind " + amy, "bind " + account, "search ou=groups,dc=x (cn=*)",
		}},
		"no groups": {values{"groupdn": ""}, amy, "amy", true, []string{"bind " + account, "search ou=people,dc=x (uid=amy)", "bind " + amy, "bind " + account}},
	} {
		t.Run(name, func(t *testing.T) {
			tt.config["groupfilter"] = "(cn=*)"
			w := newTestMount(t, tt.config)
			w.dir.Find("(userPrincipalName=amy@x.org)", person(amy, "amy"))
			w.dir.Put(tt.dn, "amys")
			if l := w.mustLogin("amy", "amys"); l.Alias != tt.alias || l.NotRenewable == tt.renewable {
				t.Errorf("logged in as %+v", l)
			}
			w.wantOperations(tt.operations...)
			w.wantDenied("amy", "no", "amy")
		})
	}
	w := newTestMount(t, values{"binddn": "", "userdn": ""})
	w.Refused(fsm.Invalid, "does not say how to find users", engine.Write, "login/amy", values{"password": "amys"})
	w.wantOperations()
}

// Failed logins of known and unknown users have the same response, LDAP operations and delay.
func TestFailedLoginsAreIndistinguishable(t *testing.T) {
	w := newTestMount(t, nil)
	const slow = 60 * time.Millisecond
	w.dir.Slow(slow)
	w.dir.Find("(uid=twin)", person(amy, "amy"), person("uid=other", "x"))
	for _, tt := range []struct{ name, filter, bind string }{{"eve", "eve", dummyDN}, {"amy", "amy", amy}, {"eve", "eve", dummyDN}, {"twin", "twin", dummyDN}, {"a*)(b", `a\2a\29\28b`, dummyDN}} {
		w.dir.Asked()
		start := time.Now()
		w.wantDenied(tt.name, "no", tt.name)
		if took := time.Since(start); took < 2*slow { // two binds: search account and user
			t.Errorf("%s: refused after %s, want at least %s", tt.name, took, 2*slow)
		}
		w.wantOperations("bind "+account, "search ou=people,dc=x (uid="+tt.filter+")", "bind "+tt.bind)
	}
	w.dir.Asked()
	for _, password := range []string{"", "\x00amys"} {
		w.Refused(fsm.Invalid, "password cannot be of zero length", engine.Write, "login/amy", values{"password": password})
	}
	w.wantDenied(strings.Repeat("x", maxName+1), "amys", "")
	w.wantDenied("\u00ad", "amys", "")
	w.Locked["amy"] = true
	w.Forbidden("login/A\u00admy ", values{"password": "amys"})
	w.wantOperations()
}

func TestFoldName(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"Bob": "bob", " bob\t ": "bob", "b\u00adob": "bob", "ｂｏｂ": "bob", "Zoë": "zoe", "zoe\u0308": "zoe", "STRASSE": "strasse", "Straße": "strasse", "a  b": "a b", "a\u00a0b": "a b",
		"\u200b": "", "bob@x.org": "bob@x.org", `X\bob`: `x\bob`, "İ": "i", "b\x00ob": "bob",
	} {
		if got := foldName(name); got != want {
			t.Errorf("foldName(%q): %q, want %q", name, got, want)
		}
	}
	if n := len(foldName(strings.Repeat("\ufdfa", maxName/3))); n > lockout.MaxAlias || n < lockout.MaxAlias-4 {
		t.Errorf("a name is folded to %d bytes, want %d at most", n, lockout.MaxAlias)
	}
}

func TestRenew(t *testing.T) {
	w := newTestMount(t, nil)
	l := w.mustLogin("amy", "amys")
	w.dir.Put(amy, "another") // a renewal does not use the password
	w.Write("config", values{"token_ttl": time.Minute, "token_max_ttl": time.Hour})
	if ttls, err := w.Renew(l); err != nil || ttls.TTL != time.Minute || ttls.MaxTTL != time.Hour {
		t.Errorf("renewal: got %+v %v", ttls, err)
	}
	w.dir.Find("(|(memberUid=amy)(member=" + amy + ")(uniqueMember=" + amy + "))")
	w.RenewalFails(fsm.Invalid, "policies have changed", l)
	w.dir.Find("(uid=amy)")
	w.RenewalFails(fsm.Invalid, "is no longer in the directory", l)
	w.Write("config", values{"bindpass": "wrong"})
	w.RenewalFails(fsm.Unavailable, "rejects binddn and bindpass", l)
	w.Write("config", values{"bindpass": ""})
	w.RenewalFails(fsm.Invalid, "cannot look the user up again", l)
	w.Store = storage.Store{}
	_, err := w.Method.(*method).Renew(t.Context(), w.Request(engine.Write, "login/amy", values{}), &token.Record{})
	w.Fails(fsm.Invalid, "not configured", err)
	w.Refused(fsm.Invalid, "not configured", engine.Write, "login/amy", values{"password": "amys"})
}

func TestMaps(t *testing.T) {
	w := newTestMount(t, nil)
	w.Write("users/Bob", values{"policies": []string{" B", "a", "b"}, "groups": []string{"y", " X", "x", ""}})
	data := w.Must(engine.Read, "users/bOb", nil)
	w.Is(data, "policies", []string{"a", "b"})
	w.Is(data, "groups", "x,y")
	w.Lists("users", "amy", "bob")
	w.Lists("groups", "admins", "devs", "site/reliability")
	w.Write("groups/50%2F", values{"policies": []string{"p"}})
	w.Is(w.Must(engine.Read, "groups/50%2f", nil), "policies", []string{"p"})
	w.Refused(fsm.NotFound, "", engine.Read, "groups/50/", nil)
	w.Must(engine.Delete, "users/BOB", nil)
	w.Refused(fsm.NotFound, "", engine.Read, "users/bob", nil)
	w.Refused(fsm.Invalid, "characters other than spaces", engine.Write, "users/ ", nil)
	w.Write("config", values{"case_sensitive_names": true})
	w.Write("groups/Devs", values{"policies": []string{"upper"}})
	if l := w.mustLogin("amy", "amys"); !slices.Equal(l.Policies, []string{"amy", "upper"}) {
		t.Errorf("policies %v, want those of the group in its own case", l.Policies)
	}
}

func TestGroupNames(t *testing.T) {
	t.Parallel()
	e := ldap.NewEntry("CN=Self,dc=x", map[string][]string{"cn": {"a=b,cn=admins"}, "memberOf": {`CN=A\, B,OU=g`, "ou=none"}})
	for attr, want := range map[string][]string{"CN": {"a=b,cn=admins"}, "memberof": {"A, B", "ou=none"}, "other": {"Self"}} {
		if got := groupNames(e, attr); !slices.Equal(got, want) {
			t.Errorf("by %s: %q, want %q", attr, got, want)
		}
	}
}
