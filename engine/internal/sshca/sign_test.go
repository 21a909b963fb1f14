package sshca

import (
	"context"
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

func TestPrincipals(t *testing.T) {
	const name, refused = "{{identity.entity.name}}", "not a valid value for valid_principals"
	users := func(list string) values { return values{"allowed_users": list, "allowed_users_template": true} }
	hosts := func(list string, bare, below bool) values {
		return values{
			"allow_host_certificates": true, "allowed_domains": list, "allowed_domains_template": true,
			"allow_bare_domains": bare, "allow_subdomains": below,
		}
	}
	commas := func(v values) values { return with(v, values{"allow_commas_in_identity_templates": true}) }
	for _, c := range []struct {
		name          string
		role          values
		entity        string
		asked         []string
		want, refusal string
	}{
		{name: "default user", want: "app"},
		{name: "blanks ask for the default", asked: []string{"", ""}, want: "app"},
		{name: "default user is not allowed by itself", role: users(""), refusal: refused},
		{name: "list with blanks", role: users(" a , b ,"), asked: []string{"b", "a", "b"}, want: "a,b"},
		{name: "one of several is not allowed", asked: []string{"app", "root"}, refusal: refused},
		{name: "case counts", asked: []string{"App"}, refusal: refused},
		{name: "star allows all", role: users("*"), asked: []string{"root"}, want: "root"},
		{name: "star in a list is a name", role: users("a,*"), asked: []string{"root"}, refusal: refused},
		{name: "no globs", role: users("ro*"), asked: []string{"root"}, refusal: refused},
		{name: "comma in an element", role: users("*"), asked: []string{"a,root"}, refusal: "no comma"},
		{name: "line break", role: users("*"), asked: []string{"a\nroot"}, refusal: "control character"},
		{name: "no principals", role: values{"default_user": ""}, refusal: "without principals"},
		{
			name: "no principals by any setting", refusal: "without principals",
			role: values{"default_user": "", "allowed_users": "*", "allow_empty_principals": true},
		},

		{name: "template", role: users(name), entity: "amy", asked: []string{"amy"}, want: "amy"},
		{name: "template without entity", role: users(name), asked: []string{name}, refusal: "has no value"},
		{name: "missing value is not empty", role: users("admin" + name), asked: []string{"admin"}, refusal: refused},
		{name: "plain entry beside a missing value", role: users(name + ",app"), want: "app"},
		{name: "value is no wildcard", role: users(name), entity: "*", asked: []string{"root"}, refusal: refused},
		{name: "comma in a value", role: users(name), entity: "a,root", asked: []string{"root"}, refusal: refused},
		{name: "blank in a value", role: users(name), entity: "root ", asked: []string{"root"}, refusal: refused},
		{name: "commas allowed", role: commas(users(name)), entity: "a, b", asked: []string{"b"}, want: "b"},
		{name: "empty piece", role: commas(users("admin" + name)), entity: ",a", asked: []string{"admin"}, refusal: refused},
		{name: "template without its flag", role: values{"allowed_users": name}, entity: "app", refusal: refused},
		{
			name: "default from a template", entity: "amy", want: "amy",
			role: with(users(name), values{"default_user": name, "default_user_template": true}),
		},
		{
			name: "missing default is not an empty list", refusal: "has no value",
			role: with(users("*"), values{"default_user": name, "default_user_template": true}),
		},

		{name: "host below", role: hosts("ex.com", false, true), asked: []string{"a.b.ex.com"}, want: "a.b.ex.com"},
		{name: "host itself", role: hosts("ex.com", false, true), asked: []string{"ex.com"}, refusal: refused},
		{name: "host bare", role: hosts("ex.com", true, false), asked: []string{"ex.com"}, want: "ex.com"},
		{name: "host not below", role: hosts("ex.com", true, false), asked: []string{"a.ex.com"}, refusal: refused},
		{name: "host with the suffix", role: hosts("ex.com", true, true), asked: []string{"apex.com"}, refusal: refused},
		{name: "host without names", role: hosts("ex.com", true, true), refusal: "without principals"},
		{name: "host wildcard", role: hosts("ex.com", true, true), asked: []string{"*.ex.com"}, refusal: "wildcards"},
		{name: "host wildcard of one character", role: hosts("ex.com", true, true), asked: []string{"db?.ex.com"}, refusal: "wildcards"},
		{name: "host wildcard with all domains", role: hosts("*", true, true), asked: []string{"*.ex.com"}, want: "*.ex.com"},
		{name: "host with a dot in the value", role: hosts(name+".ex.com", true, false), entity: "a.b", asked: []string{"a.b.ex.com"}, want: "a.b.ex.com"},
		{name: "host below another caller", role: hosts(name+".ex.com", true, true), entity: "a.b", asked: []string{"a.b.ex.com"}, refusal: "a dot"},
		{name: "host ignores users", role: hosts("", true, true), asked: []string{"app"}, refusal: refused},
		{
			name: "host pattern from a value", role: hosts(name+".ex.com", true, false), entity: "db?",
			asked: []string{"db?.ex.com"}, refusal: refused,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMount(t, c.role)
			m.Identity = enginetest.Identity{"identity.entity.name": c.entity}
			request := values{"valid_principals": c.asked}
			if strings.HasPrefix(c.name, "host") {
				request["cert_type"] = "host"
			}
			if cert, err := m.sign(request); c.refusal != "" {
				m.Fails(fsm.Invalid, c.refusal, err)
			} else if err != nil || strings.Join(cert.ValidPrincipals, ",") != c.want {
				t.Errorf("got %+v, %v, want the principals %q", cert, err, c.want)
			}
		})
	}
}

func TestCriticalOptionsAndExtensions(t *testing.T) {
	const options, extensions = "critical_options", "extensions"
	forced := pairs{"force-command": "backup"}
	defaults := pairs{"permit-pty": "", "permit-user-rc": "", "login@ex.com": "{{identity.entity.name}}"}
	for _, c := range []struct {
		name, field, allowed string
		asked, want          pairs
		refusal              string
	}{
		{name: "default options", field: options, want: forced},
		{
			name: "an added option drops none", field: options, asked: pairs{"verify-required": ""},
			want: pairs{"force-command": "backup", "verify-required": ""},
		},
		{name: "an option is repeated", field: options, allowed: "x", asked: forced, want: forced},
		{name: "an option is changed", field: options, asked: pairs{"force-command": "sh"}, refusal: "only if"},
		{name: "an option is emptied", field: options, asked: pairs{"force-command": ""}, refusal: "only if"},
		{
			name: "a listed option is changed", field: options, allowed: "x, force-command",
			asked: pairs{"force-command": "sh"}, want: pairs{"force-command": "sh"},
		},
		{
			name: "no value lifts a restriction", field: options, asked: pairs{"verify-required": "no"},
			want: pairs{"force-command": "backup", "verify-required": ""},
		},
		{
			name: "flags lose their values", field: extensions, allowed: "*",
			asked: pairs{"permit-pty": "True", "permit-user-rc": "0", "no-touch-required": "never"},
			want:  pairs{"permit-pty": "", "login@ex.com": "amy"},
		},
		{name: "an unlisted option", field: options, allowed: "x", asked: pairs{"y": ""}, refusal: "allowed list"},
		{name: "a huge option", field: options, asked: pairs{"y": strings.Repeat("y", maxPartBytes)}, refusal: "at most"},

		{
			name: "default extensions", field: extensions,
			want: pairs{"permit-pty": "", "permit-user-rc": "", "login@ex.com": "amy"},
		},
		{
			name: "only privileges are dropped", field: extensions, asked: pairs{"permit-pty": ""},
			want: pairs{"permit-pty": "", "login@ex.com": "amy"},
		},
		{name: "an unlisted extension", field: extensions, asked: pairs{"permit-port-forwarding": ""}, refusal: "allowed list"},
		{
			name: "star adds", field: extensions, allowed: "*", asked: pairs{"x": "1"},
			want: pairs{"x": "1", "login@ex.com": "amy"},
		},
		{name: "star changes nothing", field: extensions, allowed: "*", asked: pairs{"login@ex.com": "bob"}, refusal: "only if"},
		{
			name: "a listed extension is changed", field: extensions, allowed: "login@ex.com",
			asked: pairs{"login@ex.com": "bob"}, want: pairs{"login@ex.com": "bob"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMount(t, values{
				"default_critical_options": forced, "default_extensions": defaults, "default_extensions_template": true,
				"allowed_" + c.field: c.allowed,
			})
			m.Identity = enginetest.Identity{"identity.entity.name": "amy"}
			cert, err := m.sign(values{c.field: c.asked})
			if c.refusal != "" {
				m.Fails(fsm.Invalid, c.refusal, err)
				return
			} else if err != nil {
				t.Fatal(err)
			}
			if got := (map[string]pairs{options: cert.CriticalOptions, extensions: cert.Extensions}); !maps.Equal(got[c.field], c.want) {
				t.Errorf("got %v, want %v", got[c.field], c.want)
			}
			m.Identity = nil
			if _, err := m.sign(nil); err == nil {
				t.Error("a token without an entity got a certificate without the extension of the template")
			}
		})
	}
}

func TestLifetimeAndKeyID(t *testing.T) {
	m := newMount(t, values{"ttl": time.Minute, "max_ttl": time.Hour, "key_id_format": "{{role_name}}/{{token_display_name}}"})
	m.DisplayName = "{{role_name}}"
	now := uint64(m.Now.Time().Unix())
	if c := m.mustSign(nil); c.ValidAfter != now-30 || c.ValidBefore != now+60 || c.KeyId != "r/{{role_name}}" {
		t.Errorf("got %+v, want a minute from %d, and the display name as it is", c, now)
	}
	if c := m.mustSign(values{"ttl": time.Hour}); c.ValidBefore != now+3600 {
		t.Errorf("the certificate ends at %d, want an hour after %d", c.ValidBefore, now)
	}
	m.Write("roles/r", values{
		"key_type": "ca", "allow_user_certificates": true, "allowed_users": "*", "default_user": "app",
		"allow_user_key_ids": true, "max_ttl": time.Minute, "not_before_duration": 200 * 365 * 24 * time.Hour,
	})
	if c := m.mustSign(values{"key_id": "job 7"}); c.ValidAfter != 0 || c.ValidBefore != now+60 || c.KeyId != "job 7" {
		t.Errorf("got %+v, want a certificate from 1970 until a minute after %d", c, now)
	}
	_, err := m.sign(values{"key_id": "a\nAccepted publickey for root"})
	m.Fails(fsm.Invalid, "control character", err)
}

func TestRefusedRequests(t *testing.T) {
	m := newMount(t, values{"max_ttl": time.Hour})
	for refusal, request := range map[string]values{
		"larger than maximum allowed 3600": {"ttl": time.Hour + time.Second},
		"'host' is not allowed":            {"cert_type": "host"},
		"either 'user' or 'host'":          {"cert_type": "User"},
		"setting key_id is not allowed":    {"key_id": "root"},
		"missing public_key":               {"public_key": ""},
		"it is a private key":              {"public_key": "BEGIN OPENSSH PRIVATE KEY"},
		"followed by the key in base64":    {"public_key": `from="10.0.0.1" ` + userKey},
		"use a plain":                      {"public_key": line(m.mustSign(nil))},
	} {
		_, err := m.sign(request)
		m.Fails(fsm.Invalid, refusal, err)
	}
	m.Refused(fsm.Invalid, "unknown role", engine.Write, "sign/other", values{"public_key": userKey})
	m.Refused(fsm.Invalid, "needs otp", engine.Write, "creds/r", values{"ip": "10.0.0.1"})
	m.Refused(fsm.Invalid, "key_bits must be", engine.Write, "issue/r", values{"key_bits": int64(16384)})
	m.Refused(fsm.Invalid, "is unknown", engine.Write, "issue/r", values{"key_type": "dsa"})
	m.mustSign(values{"public_key": strings.Fields(userKey)[1]})
}

func TestKeyLengths(t *testing.T) {
	t.Parallel()
	lengths, err := parseKeyLengths(map[string]any{
		"ssh-rsa": []any{json.Number("3072"), "4096"}, "ecdsa-sha2-nistp384": json.Number("0"), "ec": "521",
		"ed25519": []any{},
	})
	if err != nil {
		t.Fatal(err)
	}
	for spec, want := range map[keySpec]bool{
		{familyRSA, 2048}: false, {familyRSA, 3072}: true, {familyRSA, 4096}: true, {familyEd25519, 0}: false,
		{familyECDSA, 256}: false, {familyECDSA, 384}: true, {familyECDSA, 521}: true,
	} {
		if err := lengths.check(spec); (err == nil) != want {
			t.Errorf("%s: got %v, want it allowed: %t", spec, err, want)
		}
	}
}

func TestIssue(t *testing.T) {
	m := newMount(t, values{"allowed_user_key_lengths": map[string]any{"ed25519": 0, "ec": 256}})
	for _, keyType := range []string{"ed25519", "ec"} {
		data := m.Write("issue/r", values{"key_type": keyType})
		signer, err := ssh.ParsePrivateKey([]byte(data["private_key"].(string)))
		if err != nil {
			t.Fatal(err)
		}
		if cert, err := parseCertificate(data["signed_key"].(string)); err != nil || line(cert.Key) != line(signer.PublicKey()) {
			t.Errorf("%s: the certificate is not for the private key: %v", keyType, err)
		}
	}
	m.Refused(fsm.Invalid, "rsa with 4096 bits is not allowed", engine.Write, "issue/r", nil)
	m.NotStored("PRIVATE KEY")
}

func TestRSAIssuerWaitsForCPU(t *testing.T) {
	m := newMount(t, nil)
	busy := func(h engine.Handler, v values) {
		t.Helper()
		rq := m.Request(engine.Write, "", v)
		rq.Client.WaitForCPU = func(context.Context) (func(), error) { return nil, engine.Unreachable("busy") }
		_, err := h(t.Context(), rq)
		m.Fails(fsm.Unavailable, "busy", err)
	}
	busy(importIssuer, values{"issuer_name": "rsa"})
	busy(issueKey, values{"role": "r"})
	m.Write("issuers/import/rsa", values{"key_bits": int64(2048), "set_default": true})
	busy(signKey, values{"role": "r", "public_key": userKey})
	for algorithm, want := range map[string]string{"": ssh.KeyAlgoRSASHA256, "rsa-sha2-512": ssh.KeyAlgoRSASHA512} {
		m.Write("roles/r", values{
			"key_type": "ca", "allow_user_certificates": true, "allowed_users": "*", "default_user": "app",
			"algorithm_signer": algorithm,
		})
		if got := m.mustSign(nil).Signature.Format; got != want {
			t.Errorf("algorithm_signer %q signs with %s, want %s", algorithm, got, want)
		}
	}
}
