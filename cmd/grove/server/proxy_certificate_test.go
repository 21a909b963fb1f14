package server

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/test/testservices"
)

func TestCertificateOfAProxyNeverCountsWithTheHeaderOption(t *testing.T) {
	t.Parallel()
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	secure, err := (&tlsBlock{CertFile: cert, KeyFile: key}).open()
	if err != nil {
		t.Fatal(err)
	}
	ca := testservices.NewAuthority(t, "ca", time.Now())
	const namesClient = "PROXY TCP4 192.0.2.7 127.0.0.1 5000 8200\r\n"
	for name, c := range map[string]struct {
		trusted        []string
		preamble, want string
	}{
		"a listed proxy":                         {[]string{"127.0.0.1"}, "", "forwarded"},
		"a listed proxy with the PROXY protocol": {[]string{"127.0.0.1"}, namesClient, ""},
		"no proxy is listed":                     {nil, "", ""},
		"a proxy that is not listed":             {[]string{"192.0.2.1"}, namesClient, ""},
	} {
		addr := serveHTTP(t, listenerConfig{
			tls: secure, proxyProtocol: proxyProtocol{allowAuthorized, []string{"127.0.0.1"}},
			proxies: httpapi.Proxies{Addresses: c.trusted, CertificateHeader: "X-Client-Cert"},
		}, func(w http.ResponseWriter, r *http.Request) {
			if chain := request.ClientChain(r); len(chain) > 0 {
				fmt.Fprint(w, chain[0].Subject.CommonName)
			}
		})
		raw, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		fmt.Fprint(raw, c.preamble)
		conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{*ca.Issue("peer")}})
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: a\r\nX-Client-Cert: %s\r\n\r\n",
			url.PathEscape(testservices.PEM(ca.Issue("forwarded").Leaf)))
		if _, got := cmdtest.ReadResponse(t, bufio.NewReader(conn)); got != c.want {
			t.Errorf("%s: got the certificate %q, want %q", name, got, c.want)
		}
	}
}
