package main

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"

	"github.com/hashicorp/vault/api"
)

// startProxy serves the API of a namespace as if that were the root namespace. It changes no response.
//
// The suite first checks that its token has the policy root, which no token of a namespace can have. Only that
// request is sent with the root token.
func startProxy(server *url.URL, namespace, rootToken string) *httptest.Server {
	var preflight sync.Once
	return httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.RawQuery = server.Scheme, server.Host, r.In.URL.RawQuery
		below := r.In.Header.Get(api.NamespaceHeaderName)
		if below == "root" {
			below = ""
		}
		r.Out.Header.Set(api.NamespaceHeaderName, strings.TrimSuffix(namespace+"/"+below, "/"))
		preflight.Do(func() { r.Out.Header.Set(api.AuthHeaderName, rootToken) })
	}})
}
