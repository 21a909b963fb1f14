package ldap

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

// newSlapdMount returns a mount for a real OpenLDAP server, with policies for its groups and users.
func newSlapdMount(t *testing.T, s *testservices.Slapd, config values) *testMount {
	t.Helper()
	w := &testMount{TestMount: enginetest.New(t, New())}
	v := values{
		"url": s.SecureURL, "certificate": s.Certificate, "userdn": "ou=people,dc=example,dc=org", "userattr": "uid", "groupdn": "ou=groups,dc=example,dc=org",
		"binddn": s.Reader, "bindpass": s.Password,
	}
	maps.Copy(v, config)
	w.Write("config", v)
	for path, policy := range map[string]string{"groups/devs": "dev", "groups/site reliability": "sre", "groups/unix": "unix", "groups/odd": "odd", "users/" + testservices.Strange: "strange"} {
		w.Write(path, values{"policies": []string{policy}})
	}
	return w
}

// TestRealDirectory logs users in against slapd, with each lookup mode and connection type.
func TestRealDirectory(t *testing.T) {
	s := testservices.NewSlapd(t)
	direct := values{"binddn": "", "bindpass": ""}
	for name, config := range map[string]values{
		"ldaps": nil, "StartTLS": {"url": s.URL, "starttls": true}, "clear text": {"url": s.URL}, "TLS 1.3": {"tls_min_version": "tls13", "tls_max_version": "tls13"},
		"without account": direct, "pages": {"max_page_size": int64(1)},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSlapdMount(t, s, config)
			for user, want := range map[string][]string{"amy": {"dev", "sre"}, "AMY": {"dev", "sre"}, "bob": {"unix"}, testservices.Strange: {"odd", "strange"}} {
				if l := w.mustLogin(user, strings.ToLower(user)+"-pw"); !slices.Equal(l.Policies, want) {
					t.Errorf("%s has the policies %v, want %v", user, l.Policies, want)
				}
			}
			for user, password := range map[string]string{"amy": "bob-pw", "nobody": "x", "a*": "amy-pw", "amy)(uid=bob": "amy-pw", "bob,ou=people,dc=example,dc=org": "bob-pw"} {
				w.wantDenied(user, password, user)
			}
			w.Refused(fsm.Invalid, "zero length", engine.Write, "login/amy", values{"password": ""})
		})
	}
}

// No password is sent to a server with an untrusted certificate.
func TestRealCertificates(t *testing.T) {
	s, other := testservices.NewSlapd(t, "TLSVerifyClient demand"), testservices.NewAuthority(t, "slapd", time.Now())
	for name, tt := range map[string]struct {
		config values
		text   string // empty if the login succeeds
	}{
		"another authority":           {values{"certificate": other.PEM()}, "certificate that is not trusted"},
		"another authority, StartTLS": {values{"certificate": other.PEM(), "url": s.URL, "starttls": true}, "certificate that is not trusted"},
		"system roots":                {values{"certificate": ""}, "certificate that is not trusted"},
		"another name":                {values{"url": strings.Replace(s.SecureURL, "127.0.0.1", "localhost", 1)}, "certificate that is not trusted"},
		"no client certificate":       {nil, "closed the connection"},
		"client certificate":          {values{"client_tls_cert": s.Certificate, "client_tls_key": s.Key}, ""},
		"not verified":                {values{"certificate": "", "insecure_tls": true, "client_tls_cert": s.Certificate, "client_tls_key": s.Key}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSlapdMount(t, s, tt.config)
			_, err := w.login("amy", "amy-pw")
			if tt.text != "" {
				w.Fails(fsm.Unavailable, tt.text, err)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
}

// A renewal fails after the user has left a group or has been deleted.
func TestRealRenewal(t *testing.T) {
	s := testservices.NewSlapd(t)
	w := newSlapdMount(t, s, nil)
	l := w.mustLogin("amy", "amy-pw")
	if _, err := w.Renew(l); err != nil {
		t.Error(err)
	}
	const amy = "uid=amy,ou=people,dc=example,dc=org"
	s.Change(t, func(c *ldap.Conn) error {
		m := ldap.NewModifyRequest("cn=devs,ou=groups,dc=example,dc=org", nil)
		m.Delete("member", []string{amy})
		return c.Modify(m)
	})
	w.RenewalFails(fsm.Invalid, "policies have changed", l)
	s.Change(t, func(c *ldap.Conn) error { return c.Del(ldap.NewDelRequest(amy, nil)) })
	w.RenewalFails(fsm.Invalid, "no longer in the directory", l)
	w.wantDenied("amy", "amy-pw", "amy")
}
