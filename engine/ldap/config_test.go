package ldap

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

func TestConfig(t *testing.T) {
	w := enginetest.New(t, New())
	data := w.Must(engine.Read, "config", nil) // the defaults
	w.Has(data, map[string]any{
		"url": "ldap://127.0.0.1", "userattr": "cn", "userfilter": defaultUserFilter, "groupfilter": defaultGroupFilter, "groupattr": "cn", "tls_min_version": "tls12", "tls_max_version": "tls12",
		"deny_null_bind": true, "use_token_groups": false, "request_timeout": int64(90), "connection_timeout": int64(30), "dereference_aliases": "never", "max_page_size": int64(0),
		"token_policies": []string{}, "binddn": "", "case_sensitive_names": false,
	})
	w.Write("config", values{"url": "LDAPS://A.org,ldap://b.org:1389", "binddn": "cn=X", "bindpass": "s3cret", "userattr": "sAMAccountName", "request_timeout": time.Minute})
	w.Write("config", values{"starttls": true, "token_ttl": time.Minute}) // omitted fields are kept
	w.Write("config", values{"max_page_size": int64(-1)})                 // Terraform's default
	data = w.Must(engine.Read, "config", nil)
	w.Has(data, map[string]any{
		"url": "ldaps://a.org,ldap://b.org:1389", "binddn": "cn=X", "userattr": "samaccountname", "request_timeout": int64(60), "starttls": true, "token_ttl": int64(60),
		"max_page_size": int64(-1),
	})
	for name, v := range data {
		if name == "bindpass" || name == "client_tls_key" || strings.Contains(fmt.Sprint(v), "s3cret") {
			t.Errorf("%s is shown: %v", name, v)
		}
	}
	w.NotStored("s3cret")
	w.Sealer = nil
	w.Refused(fsm.Unavailable, "no key for encrypting", engine.Write, "config", values{"bindpass": "another"})
}

func TestConfigRefuses(t *testing.T) {
	w := enginetest.New(t, New())
	for _, tt := range []struct {
		config values
		text   string
	}{
		{values{"url": "http://x"}, "want ldap://"},
		{values{"url": "ldap://x,"}, "want ldap://"},
		{values{"url": "ldap://x/dc=y"}, "want ldap://"},
		{values{"use_token_groups": true}, "use_token_groups must be false"},
		{values{"tls_min_version": "tls9"}, "invalid 'tls_min_version'"},
		{values{"tls_min_version": "tls13"}, "greater than or equal"},
		{values{"certificate": "x"}, "no certificate in PEM form"},
		{values{"client_tls_cert": "x"}, "both client_tls_cert and client_tls_key"},
		{values{"client_tls_cert": "x", "client_tls_key": "y"}, "failed to parse client X509 key pair"},
		{values{"userfilter": "({{.UserAttr}}={{.UserDN}})"}, "{{.UserDN}} is unknown: use .UserAttr and .Username"},
		{values{"userfilter": "(uid={{.Username}}"}, "invalid userfilter"},
		{values{"groupfilter": "({{if .UserDN}}a=b{{end}})"}, "invalid groupfilter"},
		{values{"dereference_aliases": "sometimes"}, "never, finding, searching or always"},
		{values{"max_page_size": int64(-2)}, "max_page_size"},
		{values{"token_ttl": time.Hour, "token_max_ttl": time.Minute}, "cannot be greater"},
	} {
		w.Refused(fsm.Invalid, tt.text, engine.Write, "config", tt.config)
	}
	if n := w.Keys(""); n != 0 {
		t.Errorf("%d entries were written", n)
	}
}

func TestConfigWarns(t *testing.T) {
	w := enginetest.New(t, New())
	w.Advises("config", nil, "in clear text")
	w.Advises("config", values{"starttls": true})
	w.Advises("config", values{"deny_null_bind": false}, "always refused")
	w.Advises("config", values{"insecure_tls": true}, "insecure_tls")
	w.Advises("config", values{"insecure_tls": false, "userfilter": "(mail={{.Username}})"}, "does not consider userattr")
}
