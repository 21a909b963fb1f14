package signin

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/tokengrove/grove/test/testservices"
)

// balancer ends TLS, and sends each request to the next node.
type balancer struct {
	url string
	// authority is a file with its certificate, which every user can read.
	authority string
}

func (c cluster) startBalancer() balancer {
	c.T.Helper()
	var steps, assets atomic.Int64
	quiet := log.New(io.Discard, "", 0) // a browser cancels requests when it leaves a page
	server := httptest.NewUnstartedServer(&httputil.ReverseProxy{ErrorLog: quiet, Rewrite: func(r *httputil.ProxyRequest) {
		// Assets take their own turns, so that two consecutive steps of a login never reach the same node.
		turns := &steps
		if r.In.Method == http.MethodGet && strings.HasPrefix(r.In.URL.Path, "/ui/") && filepath.Ext(r.In.URL.Path) != "" {
			turns = &assets
		}
		target, _ := url.Parse(c.Nodes[int(turns.Add(1))%len(c.Nodes)].URL) // the URL is valid
		r.SetURL(target)
		r.SetXForwarded()
		r.Out.Host = r.In.Host
	}})
	server.Config.ErrorLog = quiet
	server.StartTLS()
	c.T.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})

	dir, err := os.MkdirTemp("", "grove-balancer")
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() { os.RemoveAll(dir) })
	b := balancer{url: server.URL, authority: filepath.Join(dir, "ca.pem")}
	if err := os.WriteFile(b.authority, []byte(testservices.PEM(server.Certificate())), 0o644); err != nil {
		c.T.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		c.T.Fatal(err)
	}
	return b
}

func (b balancer) issuer() string { return b.url + "/v1/" + strings.TrimSuffix(providerPath, "/") }
