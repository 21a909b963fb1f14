package httpapi_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/test/testservices"
)

const (
	lacksKey         = "the token is bound to a client certificate"
	lacksCertificate = "must be bound to a client certificate"
)

// newClientTLS returns the connection of a client with a new, self-signed certificate.
func newClientTLS(t testing.TB) *tls.ConnectionState {
	return &tls.ConnectionState{PeerCertificates: []*x509.Certificate{testservices.NewAuthority(t, "client", time.Now()).Cert}}
}

// newBoundRoot returns a server whose client has a certificate, and a root token that is bound to it.
func newBoundRoot(t *testing.T) (*apitest.Server, string) {
	s := apitest.NewLockServer(t)
	s.TLS = newClientTLS(t)
	return s, s.Token(obj{"bind_certificate": true, "audience": []string{"shop", "mail"}})
}

func TestTokensKeepTheConstraintsOfTheirCreator(t *testing.T) {
	t.Parallel()
	s, id := newBoundRoot(t)
	s.Post(rootID, "auth/token/roles/r", obj{"orphan": true, "allowed_policies": "default"}).Want(204)
	made := []string{
		s.ChildOf(id, nil), s.ChildOf(id, obj{"no_parent": true, "bind_certificate": false}),
		s.Batch(id, obj{"policies": "default", "no_parent": true}),
		s.Post(id, "auth/token/create/r", nil).Want(200).Text("auth.client_token"),
		s.Post(s.ChildOf(id, obj{"ttl": "1h"}), "sys/grove/keys/rotate-self", nil).Want(200).Text("auth.client_token"),
	}
	renewed := *s.TLS.PeerCertificates[0]
	renewed.Raw = []byte("another certificate for the same key")
	for _, id := range made {
		s.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{&renewed}}
		s.Get(id, "auth/token/lookup-self").Want(200).Is("data.audience", []string{"mail", "shop"}).
			Is("data.binding.public_key_sha256", request.BindingTo(&renewed).Key)
		s.TLS = nil
		s.Get(id, "auth/token/lookup-self").Refused(403, lacksKey)
	}
}

func TestNewTokensNameTheCertificateOfTheirRequest(t *testing.T) {
	t.Parallel()
	s, id := newBoundRoot(t)
	renewed := *s.TLS.PeerCertificates[0]
	renewed.Raw = []byte("another certificate for the same key")
	s.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{&renewed}}
	const grant = "grant_type=urn:ietf:params:oauth:grant-type:token-exchange" +
		"&subject_token_type=urn:ietf:params:oauth:token-type:access_token&subject_token="
	const actor = "&actor_token_type=urn:ietf:params:oauth:token-type:access_token&actor_token="
	exchange := func(form string) string {
		return s.OAuth("token", grant+form, "Authorization", "").Want(200).Text("access_token")
	}
	made := []string{
		s.ChildOf(id, nil), s.ChildOf(id, obj{"no_parent": true}), s.Batch(id, obj{"policies": "default"}), exchange(id),
		s.Wrapped("POST", id, "auth/token/create", nil).Text("wrap_info.token"),
	}
	current := s.TLS
	renewedAgain := renewed
	renewedAgain.Raw = []byte("the actor's first certificate")
	s.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{&renewedAgain}}
	boundActor := s.Token(obj{"bind_certificate": true})
	s.TLS = current
	for _, id := range append(made, exchange(rootID+actor+boundActor)) {
		s.Post(rootID, "auth/token/lookup", obj{"token": id}).Want(200).
			Is("data.binding.certificate_sha256", request.BindingTo(&renewed).Thumbprint)
	}
}

func TestRotationGivesNoUnboundKeyOfARoleThatBinds(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.TLS = newClientTLS(t)
	create := func(bind bool) *apitest.Response {
		s.Post(rootID, "auth/token/roles/r", obj{"token_bind_certificate": bind}).Want(204)
		return s.Post(rootID, "auth/token/create/r", obj{"ttl": "1h"}).Want(200)
	}
	unbound, bound := create(false), create(true)
	s.Post(unbound.Text("auth.client_token"), "sys/grove/keys/rotate-self", nil).Refused(400, "token_bind_certificate")
	s.Post(rootID, "sys/grove/keys/rotate", obj{"accessor": unbound.Text("auth.accessor")}).Refused(400, "token_bind_certificate")
	s.Post(bound.Text("auth.client_token"), "sys/grove/keys/rotate-self", nil).Want(200)
}

func TestConstraintsThatAreRefused(t *testing.T) {
	t.Parallel()
	s, id := newBoundRoot(t)
	other := testservices.PEM(newClientTLS(t).PeerCertificates...)
	for want, body := range map[string]obj{
		"bound to the same key": {"bound_certificate": other},
		"send either":           {"bound_certificate": other, "bind_certificate": true},
		"want a certificate":    {"bound_certificate": ""},
		"or a part of it":       {"audience": "bank"},
		"want 1 to 16":          {"audience": []string{}},
		"control characters":    {"audience": "a\nb"},
	} {
		s.Post(id, "auth/token/create", body).Refused(400, want)
	}
	s.Post(rootID, "auth/token/create", obj{"audience": ""}).Want(400)
	unbound := s.Post(rootID, "auth/token/create", obj{"policies": "default"}).Text("auth.accessor")
	s.Post(id, "sys/grove/keys/rotate", obj{"accessor": unbound}).Refused(400, "bound to the same key")

	s.TLS = nil
	s.Post(rootID, "auth/token/roles/r", obj{"token_bind_certificate": true}).Want(204)
	s.Get(rootID, "auth/token/roles/r").Is("data.token_bind_certificate", true)
	s.Post(rootID, "auth/token/create/r", obj{"bind_certificate": false}).Refused(400, lacksCertificate)
	s.Post(rootID, "auth/token/create/r", obj{"bound_certificate": other}).Want(200)
}

func TestConstraintsNeedTheirClusterVersion(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.ConstraintsVersion - 1})
	s.CreateBob("people")
	want := request.ConstraintsFeature.Refusal().Error()
	for path, body := range map[string]obj{
		"auth/token/create":     {"audience": "shop", "type": "batch", "policies": "default"},
		"auth/token/roles/r":    {"token_bind_certificate": true},
		"auth/people/users/bob": {"token_bind_certificate": true},
	} {
		if got := s.Post(rootID, path, body); !strings.Contains(got.Raw, want) {
			t.Errorf("%s: got %d %s, want %q", path, got.Status, got.Raw, want)
		}
	}
}

func TestWrappingTokenKeepsTheBinding(t *testing.T) {
	t.Parallel()
	s, id := newBoundRoot(t)
	holder := s.TLS
	wrapping := s.Wrapped("GET", id, "sys/mounts", nil).Text("wrap_info.token")
	wrapping = s.Post(rootID, "sys/wrapping/rewrap", obj{"token": wrapping}).Want(200).Text("wrap_info.token")
	s.TLS = nil
	s.Unwrap(rootID, wrapping).Refused(403, lacksKey)
	s.Post(wrapping, "sys/wrapping/unwrap", nil).Refused(403, lacksKey)
	s.Get(wrapping, "cubbyhole/response").Refused(403, lacksKey)
	s.TLS = holder
	s.CallTwice("POST", wrapping, "sys/wrapping/unwrap", nil, "k").Want(200)
	s.TLS = nil // the stored answer of the last use needs the key too
	s.Call("POST", wrapping, "sys/wrapping/unwrap", nil, apitest.KeyHeader, "k").Want(400)
}

func TestLoginWithoutCertificateSpendsNoSecretID(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"service", "batch"} {
		s := apitest.NewLockServer(t, apitest.AllEngines)
		role, secret := s.CreateAppRole(obj{"token_bind_certificate": true, "secret_id_num_uses": 1, "token_type": kind})
		credentials := obj{"role_id": role, "secret_id": secret}
		s.Post("", "auth/m/login", credentials).Refused(400, lacksCertificate)
		s.TLS = newClientTLS(t)
		id := s.Post("", "auth/m/login", credentials).Want(200).Text("auth.client_token")
		s.Get(id, "auth/token/lookup-self").Want(200)
		s.TLS = newClientTLS(t)
		s.Get(id, "auth/token/lookup-self").Refused(403, lacksKey)
	}
}

func TestMissingCertificateConfirmsNoPasswordDuringALockout(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.CreateBob("people")
	s.Post(rootID, "auth/people/users/bob", obj{"token_bind_certificate": true, "password": "right"}).Want(204)
	s.Login("people", "right").Refused(400, lacksCertificate)
	for range 5 {
		s.Login("people", "wrong")
	}
	s.Login("people", "right").Refused(403, "permission denied")
}

func TestUseWithoutTheKeyIsABoundedEvent(t *testing.T) {
	t.Parallel()
	s, id := newBoundRoot(t)
	var children []string
	for range 6 {
		children = append(children, s.ChildOf(id, nil))
	}
	s.TLS = nil
	wantReports := func(want int, ids ...string) {
		t.Helper()
		s.Store.Log = nil
		for _, id := range ids {
			s.Post(id, "auth/token/revoke-self", nil).Refused(403, lacksKey)
		}
		if got := len(s.Store.Log); got != want {
			t.Fatalf("got %d log entries, want %d", got, want)
		}
	}
	wantReports(1, id, id, id)
	if e := s.Store.Leader.Events()[0]; e.Type != fsm.EventBindingRefused || e.Cause != "no_certificate" ||
		e.Detail.Address != "192.0.2.1" || e.Token.IsZero() {
		t.Errorf("got the event %+v with %+v", e, e.Detail)
	}
	wantReports(3, children...)
	s.Clock = s.Clock.Add(time.Minute)
	wantReports(1, id)
}

func TestLeakReportDoesNotEndABoundKey(t *testing.T) {
	t.Parallel()
	s, _ := newBoundRoot(t)
	holder := s.TLS
	s.Put(rootID, "sys/policies/acl/rotate", obj{"policy": `path "sys/grove/keys/rotate-self" { capabilities = ["update"] }`})
	s.Post(rootID, "auth/token/roles/r", obj{"key_prefix": "acme_live_", "token_bind_certificate": true})
	previous := s.Post(rootID, "auth/token/create/r", obj{"ttl": "8h", "policies": "rotate"}).Want(200).Text("auth.client_token")
	present := s.Post(previous, "sys/grove/keys/rotate-self", obj{"overlap": "1h"}).Want(200).Text("auth.client_token")
	for _, key := range []string{previous, present} {
		s.TLS, s.Clock = nil, s.Clock.Add(time.Minute)
		s.Post("", "sys/grove/keys/report-leak", obj{"token": key}).Want(204)
		if e := s.Store.Leader.Events()[0]; e.Type != fsm.EventBindingRefused || e.Detail.Address != "192.0.2.1" {
			t.Errorf("got the event %+v, want %s from the reporter", e, fsm.EventBindingRefused)
		}
		s.TLS = holder
		s.Get(key, "auth/token/lookup-self").Want(200)
	}
}

func TestConstraintsAreShown(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Enable("f", s.File)
	c := newClientTLS(t).PeerCertificates[0]
	id, key := s.Token(obj{"bound_certificate": testservices.PEM(c)}), request.BindingTo(c).Key
	_, creation := s.Last()
	s.Get(id, "sys/mounts").Want(403)
	if _, refusal := s.Last(); creation["response.auth.binding.public_key_sha256"] != key ||
		refusal["auth.binding.public_key_sha256"] != key {
		t.Errorf("got the records %v and %v, want the key %s in both", creation, refusal, key)
	}
	for _, got := range []*apitest.Response{
		s.Get(rootID, "sys/grove/tokens"),
		s.Post(rootID, "sys/grove/explain", obj{"token": id, "path": "sys/mounts", "capability": "read"}),
	} {
		if !strings.Contains(got.Raw, key) {
			t.Errorf("%s: got %s, want the key %s", got.What, got.Raw, key)
		}
	}
}

func TestOnlyTrustedProxiesPassACertificate(t *testing.T) {
	t.Parallel()
	s, id := newBoundRoot(t)
	api, holder, der := s.Handler, s.TLS, base64.StdEncoding.EncodeToString(s.TLS.PeerCertificates[0].Raw)
	text := testservices.PEM(holder.PeerCertificates...)
	const trusted, other, header = "192.0.2.1", "192.0.2.9", "Client-Cert"
	for name, c := range map[string]struct {
		proxy, option, value string
		connection           *tls.ConnectionState
		want                 int
	}{
		"escaped PEM":              {trusted, header, url.PathEscape(text), nil, 200},
		"PEM with spaces":          {trusted, header, strings.ReplaceAll(text, "\n", " "), nil, 200},
		"RFC 9440":                 {trusted, header, ":" + der + ":", nil, 200},
		"unlisted proxy":           {other, header, "", holder, 403},
		"untrusted sender":         {other, header, der, nil, 403},
		"appended to a forged one": {trusted, header, der + ", other", nil, 403},
		"no option":                {trusted, "", der, holder, 403},
		"certificate of the proxy": {trusted, header, "", holder, 403},
	} {
		s.Handler = (&httpapi.Proxies{Addresses: []string{c.proxy}, CertificateHeader: c.option}).Handler(api)
		s.TLS = c.connection
		if got := s.Call("GET", id, "sys/mounts", nil, header, c.value, "X-Forwarded-For", "203.0.113.7"); got.Status != c.want {
			t.Errorf("%s: got %d, want %d", name, got.Status, c.want)
		}
	}
}

func FuzzParseCertificate(f *testing.F) {
	f.Add("\ufeff" + strings.ReplaceAll(testservices.PEM(newClientTLS(f).PeerCertificates...), "\n", "\r\n"))
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := request.ParseCertificate(text); err == nil && len(c.RawSubjectPublicKeyInfo) == 0 {
			t.Errorf("%q is a certificate without a key", text)
		}
	})
}
