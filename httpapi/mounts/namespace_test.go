package mounts_test

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/engine/revoker"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/plugintest"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

const redAllowance = "sys/grove/namespace-allowances/red"

// guardedServer has the namespaces red and red/dev. Its node resolves no name, and connects to one address only.
type guardedServer struct {
	*apitest.Server
	node  *remote.Outside
	dials atomic.Int64
}

func newGuardedServer(t *testing.T, ownServer string) *guardedServer {
	t.Parallel()
	s := new(guardedServer)
	s.node = &remote.Outside{DialFunc: func(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
		if s.dials.Add(1); address != ownServer {
			return nil, errors.New("the test refuses this connection")
		}
		return d.DialContext(ctx, network, address)
	}}
	s.node.LookupHostFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	s.Server = apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) { c.Engines.Outside = s.node })
	s.RaiseClusterVersion()
	addNamespaces(s.Server)
	return s
}

func addNamespaces(s *apitest.Server) {
	s.Post(rootID, "sys/namespaces/red", nil).Want(200)
	s.Post(rootID, "red/sys/namespaces/dev", nil).Want(200)
}

func TestOnlyRootWritesAllowances(t *testing.T) {
	s := newGuardedServer(t, "")
	s.List(rootID, "sys/grove/namespace-allowances").Want(404)
	s.Post(rootID, redAllowance, obj{"addresses": "0::1, 127.0.0.1/32:80,::1"}).Want(200).Is("data.addresses", arr{"127.0.0.1:80", "::1"})
	s.Post(rootID, redAllowance, obj{"plugins": "auth/x"}).Want(200).Is("data.addresses", arr{"127.0.0.1:80", "::1"}).
		Warns("the catalog has no auth plugin x: the entry applies once one is registered")
	s.Get(rootID, redAllowance+"/dev").Want(200).Is("data.plugins", arr{}).Is("data.inherited_plugins", arr{"auth/x"})
	s.List(rootID, "sys/grove/namespace-allowances").Want(200).Is("data.keys", arr{"red/"})
	s.Post(rootID, "red/sys/grove/namespace-allowances/dev", obj{"addresses": "::1"}).Refused(400, "only in the root namespace")
	s.Post(rootID, redAllowance, obj{"addresses": "localhost"}).Refused(400, "not an IP address")
	s.Post(rootID, redAllowance, obj{"plugins": "x"}).Refused(400, "secret/NAME")
	s.Post(rootID, redAllowance, obj{"address": "::1"}).Refused(400, "nothing to change")
	s.Post(rootID, redAllowance+"/none", obj{"addresses": "::1"}).Refused(404, "namespace not found")
	s.Post(rootID, redAllowance, obj{"addresses": arr{}}).Want(200).Is("data.addresses", arr{}).Is("data.plugins", arr{"auth/x"})
	s.Delete(rootID, redAllowance).Want(204)
	s.Get(rootID, redAllowance).Want(200).Is("data.plugins", arr{})
}

func TestStaleEditCannotBringBackAnAllowance(t *testing.T) {
	s := newGuardedServer(t, "")
	read := s.Post(rootID, redAllowance, obj{"addresses": "::1"}).Want(200).Text("data.digest")
	withdrawn := s.Post(rootID, redAllowance, obj{"addresses": arr{}, "cas": read}).Want(200).Text("data.digest")
	for _, cas := range []string{read, ""} {
		s.Post(rootID, redAllowance, obj{"addresses": "::1,127.0.0.1", "cas": cas}).Refused(400, "has changed since it was read")
	}
	s.Get(rootID, redAllowance).Want(200).Is("data.addresses", arr{}).Is("data.digest", withdrawn)
}

func TestEveryEngineOfANamespacePassesTheGuard(t *testing.T) {
	s, at := newGuardedServer(t, ""), enginetest.ClosedPort(t)
	host, port, _ := net.SplitHostPort(at)
	for name := range registry.Methods() {
		s.Post(rootID, "red/dev/sys/auth/"+name, obj{"type": name}).Want(204)
	}
	for _, name := range []string{"database", "pki", "ssh", "transit", "webhook"} {
		s.Post(rootID, "red/dev/sys/mounts/"+name, obj{"type": name}).Want(204)
	}
	post := func(route string, body obj) *apitest.Response { return s.Post(rootID, "red/dev/"+route, body) }
	database := func(plugin string, body obj) *apitest.Response {
		return post("database/config/"+plugin, apitest.Merged(body, obj{"plugin_name": plugin + "-database-plugin", "username": "u", "password": "p"}))
	}
	post("auth/ldap/config", obj{"url": "ldap://" + at, "userdn": "dc=test"})
	post("auth/aws/config/client", obj{"sts_endpoint": "http://" + at, "iam_endpoint": "http://" + at, "access_key": "a", "secret_key": "s", "max_retries": 0})
	post("auth/kubernetes/config", obj{"kubernetes_host": "https://" + at}).Want(204)
	post("auth/kubernetes/role/r", obj{"bound_service_account_names": "*", "bound_service_account_namespaces": "n"})
	podToken := testservices.NewKubernetes(t).Issue(testservices.Account{Namespace: "n", Name: "a", UID: "u"}, s.Store.Now())
	calls := map[string]func() *apitest.Response{
		"oidc":   func() *apitest.Response { return post("auth/oidc/config", obj{"oidc_discovery_url": "https://" + at}) },
		"github": func() *apitest.Response { return post("auth/github/config", obj{"organization": "o", "base_url": at}) },
		"ldap":   func() *apitest.Response { return post("auth/ldap/login/amy", obj{"password": "p"}) },
		"pod":    func() *apitest.Response { return post("auth/kubernetes/login", obj{"role": "r", "jwt": podToken}) },
		"aws": func() *apitest.Response {
			return post("auth/aws/role/r", obj{"bound_iam_principal_arn": "arn:aws:iam::111122223333:user/amy"})
		},
		"redis": func() *apitest.Response { return database("redis", obj{"host": host, "port": port}) },
		"mysql": func() *apitest.Response { return database("mysql", obj{"connection_url": "u@tcp(" + at + ")/"}) },
		"postgresql": func() *apitest.Response {
			return database("postgresql", obj{"connection_url": "postgresql://u@" + at + "," + at})
		},
	}
	for _, allowed := range []bool{false, true, false} {
		if s.Delete(rootID, redAllowance).Want(204); allowed {
			s.Post(rootID, redAllowance, obj{"addresses": at}).Want(200)
		}
		for name, call := range calls {
			s.dials.Store(0)
			rs := call()
			refused := strings.Contains(rs.Raw+fmt.Sprint(rs.Header), "grove namespace allow")
			if dialed := s.dials.Load() > 0; dialed != allowed || refused == allowed {
				t.Errorf("%s, allowed: %v, dialed: %v: got %d %s", name, allowed, dialed, rs.Status, rs.Raw)
			}
		}
	}

	s.Get(rootID, "red/dev/auth/kubernetes/config").Is("data.disable_local_ca_jwt", true)
	post("auth/kubernetes/config", obj{"kubernetes_host": at, "disable_local_ca_jwt": false}).Refused(400, "service account of the node")
	database("mysql", obj{"connection_url": "u@unix(" + t.TempDir() + "/none)/", "verify_connection": false}).Refused(400, "Unix sockets")
	database("mysql", obj{"connection_url": "u@tcp(" + at + ")/?allowAllFiles=true"}).Refused(400, "files of the node")
	s.Delete(rootID, "red/dev/auth/aws/config/client").Want(204)
	calls["aws"]().Refused(400, "credentials of the node")
}

func TestLeasesOfADeletedNamespaceAreRevokedWithItsAllowance(t *testing.T) {
	var calls atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	t.Cleanup(receiver.Close)
	s := newGuardedServer(t, receiver.Listener.Addr().String())
	s.Post(rootID, redAllowance, obj{"addresses": receiver.Listener.Addr().String()}).Want(200)
	s.Post(rootID, "red/dev/sys/mounts/hook", obj{"type": "webhook"}).Want(204)
	s.Post(rootID, "red/dev/hook/config", obj{"allowed_urls": receiver.URL})
	s.Post(rootID, "red/dev/hook/leases", obj{"url": receiver.URL}).Want(200)
	deleteAndClear := func(route string) (kept int) {
		for s.Delete(rootID, route).Want(200); s.Store.Leader.ReclaimPending(); {
			s.Apply(&fsm.Tick{})
		}
		return len(s.Store.Leader.View().Namespaces().KeptAllowances())
	}
	deleteAndClear("red/sys/namespaces/dev")
	if kept := deleteAndClear("sys/namespaces/red"); kept != 1 {
		t.Errorf("%d allowances are kept, want that of the namespace with a lease", kept)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		revoker.New(revoker.Config{
			Engines: registry.LeaseEngines(), Sealer: s.Keys, Now: s.Store.Now, Rand: rand.Reader, Outside: s.node,
		}).Run(ctx, s.Store)
	})
	poll.Until(t, "the revocation", func() (done bool) {
		s.Store.View(func(m *fsm.Machine) { done = ordered.Len(m.MountTable().Disabled) == 0 })
		return done && calls.Load() > 0
	})
	cancel()
	running.Wait()

	s.Post(rootID, "sys/namespaces/blue", nil).Want(200)
	if kept := deleteAndClear("sys/namespaces/blue"); kept != 0 {
		t.Errorf("%d allowances are kept after the last revocation", kept)
	}
}

func TestPKIInANamespace(t *testing.T) {
	s := newGuardedServer(t, "")
	for _, in := range []string{"", "red/"} {
		s.Post(rootID, in+"sys/mounts/pki", obj{"type": "pki"}).Want(204)
		s.Post(rootID, in+"pki/root/generate/internal", obj{"common_name": "ca", "key_type": "ec", "ttl": "24h"}).Want(200)
		s.Post(rootID, in+"pki/roles/r", obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h", "generate_lease": true}).Want(200)
	}
	parse := func(text string) *x509.Certificate {
		block, _ := pem.Decode([]byte(text))
		return must(x509.ParseCertificate(block.Bytes))
	}
	ca := s.Get("", "red/pki/ca/pem").Want(200).Raw
	issued := s.Post(rootID, "red/pki/issue/r", shopName).Want(200)
	leaf, serial := issued.Text("data.certificate"), obj{"serial_number": issued.Text("data.serial_number")}
	s.Post(rootID, "red/sys/auth/cert", obj{"type": "cert"}).Want(204)
	s.Post(rootID, "red/auth/cert/certs/own", obj{"certificate": ca}).Want(204)
	present(s.Server, leaf)
	token := s.Post("", "red/auth/cert/login", nil).Want(200).Text("auth.client_token")
	s.Post(token, "auth/token/renew-self", nil).Want(200)

	s.Post(rootID, "pki/revoke", serial).Want(200).Is("data", nil)
	s.Post("", "red/auth/cert/login", nil).Want(200)
	s.Post(rootID, "red/sys/leases/revoke", obj{"lease_id": issued.Text("lease_id")}).Want(204)
	s.Post("", "red/auth/cert/login", nil).Refused(400, "is revoked")
	for in, want := range map[string]int{"": 0, "red/": 1} {
		if crl := must(x509.ParseRevocationList([]byte(s.Get("", in+"pki/crl").Want(200).Raw))); len(crl.RevokedCertificateEntries) != want {
			t.Errorf("the CRL of %q has %d entries, want %d", in, len(crl.RevokedCertificateEntries), want)
		}
	}
	query := base64.StdEncoding.EncodeToString(must(ocsp.CreateRequest(parse(leaf), parse(ca), nil)))
	if got := must(ocsp.ParseResponse([]byte(s.Get("", "red/pki/ocsp/"+query).Want(200).Raw), parse(ca))); got.Status != ocsp.Revoked {
		t.Errorf("got the OCSP status %d, want revoked", got.Status)
	}
	s.Post(rootID, "red/pki/tidy", obj{"tidy_cert_store": true}).Want(202)

	s.Post(rootID, "red/auth/cert/certs/central", obj{"certificate": s.Get("", "pki/ca/pem").Raw}).Want(204)
	present(s.Server, s.Post(rootID, "pki/issue/r", shopName).Want(200).Text("data.certificate"))
	s.Post("", "red/auth/cert/login", nil).Want(200)
	s.Post(rootID, "pki/issuer/default/revoke", nil).Want(200)
	s.Post("", "red/auth/cert/login", nil).Refused(400, "is revoked")
}

func TestNamespaceRunsOnlyAllowedPlugins(t *testing.T) {
	s := newPluginServer(t)
	addNamespaces(s.Server)
	const refusal = "is allowed in this namespace"
	s.Post(rootID, "red/dev/sys/mounts/p", obj{"type": "example"}).Refused(400, refusal)
	s.Post(rootID, "red/dev/sys/mounts/p", obj{"type": "unregistered"}).Refused(400, refusal)
	s.Post(rootID, redAllowance, obj{"plugins": "secret/example"}).Want(200)
	s.Post(rootID, "red/dev/sys/auth/p", obj{"type": "example"}).Refused(400, refusal)
	s.Post(rootID, "red/dev/sys/mounts/p", obj{"type": "example"}).Want(204)
	s.Post(rootID, "red/dev/p/config", obj{"directory": s.outside, "password": plugintest.RootPassword}).Want(204)
	s.Get(rootID, "red/dev/p/echo").Want(200).Is("data.mount_point", "p/")

	id := s.CallTwice("GET", rootID, "red/dev/p/creds/r", nil, "key").Want(200).Text("lease_id")
	if s.wantUsers(1); !strings.HasPrefix(id, "p/creds/r/") {
		t.Errorf("got the lease ID %q", id)
	}
	s.Post(rootID, "red/dev/sys/leases/renew", obj{"lease_id": id}).Want(200)
	s.Get(rootID, "sys/grove/plugin-intents").Want(200).Is("data.total", 0)
	s.Delete(rootID, "sys/plugins/catalog/secret/example").Refused(400, "red/dev/p/")

	s.Delete(rootID, redAllowance).Want(204)
	s.Get(rootID, "red/dev/p/echo").Refused(503, refusal)
	s.Get(rootID, "p/echo").Want(200)
	s.Post(rootID, redAllowance, obj{"plugins": "secret/example"}).Want(200)
	s.Delete(rootID, "red/sys/namespaces/dev").Want(200)
	for pending := true; pending; {
		s.Apply(&fsm.Tick{})
		s.Store.View(func(m *fsm.Machine) { pending = m.ReclaimPending() }) // the plugin's supervisor proposes too
	}
	s.revokeAll(0)
}
