package httpapi_test

import (
	"crypto/x509"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/test/testservices"
)

const certificateHeader = "X-Client-Cert"

func encodeDER(c *x509.Certificate) string { return base64.StdEncoding.EncodeToString(c.Raw) }

func TestForwardedCertificateServesLoginsAndAudit(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Configure(apitest.AllEngines, func(c *httpapi.Config) { c.Audit = s.Trail })
	s.RaiseClusterVersion()
	s.Enable("f", s.File)
	ca := testservices.NewAuthority(t, "ca", s.Clock)
	client, proxy := ca.Below("issuing").Issue("client"), ca.Issue("proxy")
	s.Post(rootID, "sys/auth/cert", obj{"type": "cert"}).Want(204)
	s.Post(rootID, "auth/cert/certs/machines", obj{"certificate": ca.PEM(), "token_bind_certificate": true})
	chain := url.PathEscape(testservices.PEM(testservices.State(t, client).PeerCertificates...))
	api := s.Handler
	s.TLS = testservices.State(t, proxy)
	logIn := func(trusted string, allowed bool, header string) *apitest.Response {
		proxies := httpapi.Proxies{Addresses: []string{trusted}, CertificateHeader: certificateHeader, CertificateLogin: allowed}
		s.Handler = proxies.Handler(api)
		return s.Call("POST", "", "auth/cert/login", nil, certificateHeader, header)
	}
	logIn("192.0.2.1", false, chain).Refused(400, "x_forwarded_for_client_cert_login")
	logIn("192.0.2.1", false, "").Refused(400, "x_forwarded_for_client_cert_login")
	logIn("192.0.2.1", true, "").Refused(400, "client certificate must be supplied")
	logIn("192.0.2.9", true, chain).Refused(400, "list the proxy")                  // a proxy that is not listed
	logIn("192.0.2.9", true, "").Want(200).Is("auth.metadata.common_name", "proxy") // a direct client
	id := logIn("192.0.2.1", true, chain).Want(200).Is("auth.metadata.common_name", "client").Text("auth.client_token")

	for header, want := range map[string]any{chain: client.Leaf.SerialNumber.String(), "": nil} {
		renewal := s.Call("POST", id, "auth/token/renew-self", nil, certificateHeader, header)
		if (renewal.Status == 200) != (header != "") {
			t.Errorf("renewal with the header %.20q: got %d %s", header, renewal.Status, renewal.Raw)
		}
		_, record := s.Last()
		if got := record["request.client_certificate_serial_number"]; got != want {
			t.Errorf("got the audited serial number %v, want %v", got, want)
		}
	}
}

func TestProxyWithoutACertificateHeaderLogsInForNoClient(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Configure(apitest.AllEngines)
	s.RaiseClusterVersion()
	ca := testservices.NewAuthority(t, "ca", s.Clock)
	s.Post(rootID, "sys/auth/cert", obj{"type": "cert"}).Want(204)
	s.Post(rootID, "auth/cert/certs/machines", obj{"certificate": ca.PEM()})
	api := s.Handler
	s.TLS = testservices.State(t, ca.Issue("proxy"))
	const listed, other = "192.0.2.1", "192.0.2.9"
	for name, c := range map[string]struct {
		proxies, forwardedFor []string
		want                  int
	}{
		"for a client":                     {[]string{listed}, []string{"203.0.113.7"}, 400},
		"for a client on its own host":     {[]string{listed}, []string{listed}, 400},
		"after the client's empty header":  {[]string{listed}, []string{"", "203.0.113.7"}, 400},
		"a proxy that is not listed":       {[]string{other}, []string{"203.0.113.7"}, 400},
		"for itself":                       {[]string{listed}, nil, 200},
		"a direct client":                  {[]string{other}, nil, 200},
		"a listener that lists no proxies": {nil, []string{"203.0.113.7"}, 200},
	} {
		proxied := (&httpapi.Proxies{Addresses: c.proxies}).Handler(api)
		s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Header["X-Forwarded-For"] = c.forwardedFor
			proxied.ServeHTTP(w, r)
		})
		if got := s.Call("POST", "", "auth/cert/login", nil); got.Status != c.want {
			t.Errorf("%s: got %d %s, want %d", name, got.Status, got.Raw, c.want)
		}
	}
}

func TestRefusalOfADirectClientNamesTheCause(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Configure(apitest.AllEngines)
	s.RaiseClusterVersion()
	ca := testservices.NewAuthority(t, "ca", s.Clock)
	s.Post(rootID, "sys/auth/cert", obj{"type": "cert"}).Want(204)
	s.Post(rootID, "auth/cert/certs/machines", obj{"certificate": ca.PEM(), "token_bind_certificate": true})
	s.Post(rootID, "auth/cert/certs/unbound", obj{"certificate": ca.PEM()})
	s.TLS = testservices.State(t, ca.Issue("client"))
	logIn := func(name string) string {
		return s.Post("", "auth/cert/login", obj{"name": name}).Want(200).Text("auth.client_token")
	}
	api, bound, unbound := s.Handler, logIn("machines"), logIn("unbound")
	own, other := []string{"192.0.2.1"}, []string{"192.0.2.9"}
	for name, c := range map[string]struct {
		listed  []string
		logsIn  bool
		headers []string
		advice  string // "": the certificate counts
	}{
		"another address is listed":   {listed: other},
		"no address is listed":        {advice: "remove x_forwarded_for_client_cert_header"},
		"its address is listed":       {listed: own, advice: "remove its address"},
		"and the header logs in":      {listed: own, logsIn: true, advice: "remove its address"},
		"it sends X-Forwarded-For":    {other, false, []string{"X-Forwarded-For", "203.0.113.7"}, "send neither"},
		"it sends a certificate, too": {other, false, []string{certificateHeader, "x"}, "send neither"},
	} {
		proxies := httpapi.Proxies{Addresses: c.listed, CertificateHeader: certificateHeader, CertificateLogin: c.logsIn}
		s.Handler = proxies.Handler(api)
		for _, got := range []*apitest.Response{
			s.Call("POST", "", "auth/cert/login", nil, c.headers...),
			s.Call("POST", unbound, "auth/token/renew-self", nil, c.headers...),
			s.Call("GET", bound, "auth/token/lookup-self", nil, c.headers...),
		} {
			if (got.Status == 200) != (c.advice == "") || !strings.Contains(got.Raw, c.advice) {
				t.Errorf("%s: %s: got %d %s, want the advice %q", name, got.What, got.Status, got.Raw, c.advice)
			}
		}
	}
}

func TestFormsOfAForwardedCertificate(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	ca := testservices.NewAuthority(t, "ca", s.Clock)
	leaf, thief := ca.Issue("client").Leaf, ca.Issue("thief").Leaf
	id := s.Token(obj{"bound_certificate": testservices.PEM(leaf)})
	s.Handler = (&httpapi.Proxies{Addresses: []string{"192.0.2.1"}, CertificateHeader: certificateHeader}).Handler(s.Handler)
	escaped := func(chain ...*x509.Certificate) string { return url.PathEscape(testservices.PEM(chain...)) }
	envoy := func(c *x509.Certificate) string { return `Hash=ab;Cert="` + escaped(c) + `"` }
	for name, c := range map[string]struct {
		header string
		want   int
	}{
		"Traefik":                           {encodeDER(leaf) + "," + encodeDER(ca.Cert), 200},
		"Traefik, escaped":                  {url.QueryEscape(encodeDER(leaf) + "," + encodeDER(ca.Cert)), 200},
		"RFC 9440 list":                     {":" + encodeDER(leaf) + ":, :" + encodeDER(ca.Cert) + ":", 200},
		"PEM chain":                         {escaped(leaf, ca.Cert), 200},
		"Envoy":                             {envoy(leaf) + `;Subject="CN=100% \"a\",O=Shop"`, 200},
		"Envoy with the chain":              {envoy(leaf) + `;Chain="` + escaped(leaf, ca.Cert) + `"`, 200},
		"plus for spaces":                   {url.QueryEscape(testservices.PEM(leaf)), 200},
		"plus for line ends too":            {url.QueryEscape(strings.ReplaceAll(testservices.PEM(leaf), "\n", " ")), 200},
		"Envoy with an escaped quote":       {envoy(leaf) + `;Subject="CN=a%22b%2C"`, 200},
		"Envoy with PEM in the subject":     {`Hash=ab;Subject="OU=` + escaped(leaf) + `"`, 403},
		"Envoy with a field in the subject": {`Hash=ab;Subject="OU=a;Cert=` + escaped(leaf) + `"`, 403},
		"text after PEM":                    {escaped(leaf) + ";" + encodeDER(thief), 403},
		"text before PEM":                   {encodeDER(thief) + " " + escaped(leaf), 403},
		"appended":                          {encodeDER(leaf) + "," + encodeDER(thief), 403},
		"appended to a chain":               {encodeDER(leaf) + "," + encodeDER(ca.Cert) + "," + encodeDER(thief), 403},
		"appended PEM":                      {escaped(leaf, thief), 403},
		"appended by Envoy":                 {envoy(leaf) + "," + envoy(thief), 403},
		"appended without a Cert":           {envoy(leaf) + ",Hash=cd", 403},
		"appended nothing":                  {encodeDER(leaf) + ",", 403},
		"appended behind a quote":           {envoy(leaf) + `;Subject=",` + encodeDER(thief), 403},
		"chain in the wrong order":          {encodeDER(ca.Cert) + "," + encodeDER(leaf), 403},
	} {
		if got := s.Call("GET", id, "auth/token/lookup-self", nil, certificateHeader, c.header); got.Status != c.want {
			t.Errorf("%s: got %d, want %d", name, got.Status, c.want)
		}
	}
}

func FuzzForwardedChain(f *testing.F) {
	own := newClientTLS(f).PeerCertificates[0]
	victim := newClientTLS(f).PeerCertificates[0]
	f.Add(encodeDER(victim))
	f.Add(`Cert="` + url.QueryEscape(testservices.PEM(victim)) + `";Subject="\`)
	f.Fuzz(func(t *testing.T, sent string) {
		for _, appended := range []string{encodeDER(own), `Hash=ab;Cert="` + url.PathEscape(testservices.PEM(own)) + `"`} {
			ctx := request.WithForwardedCertificate(t.Context(), []string{sent + "," + appended}, true)
			if chain := request.ClientChain(new(http.Request).WithContext(ctx)); len(chain) > 0 && chain[0].Equal(victim) {
				t.Errorf("a client has become another one with the header %q", sent)
			}
		}
	})
}
