package client_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/test/poll"
)

func TestAClientAcceptsOnlyTheTokensOfItsNamespace(t *testing.T) {
	events := event.NewBuffer(256)
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Events = events })
	s.Store.Events = events
	s.RaiseClusterVersion()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if types := r.URL.Query().Get("types"); types != "" && !strings.Contains(types, "namespace.changed") {
			t.Errorf("the cache follows %s, and would miss the lock of its namespace", types)
		}
		s.Handler.ServeHTTP(w, r)
	}))
	defer node.Close()
	tokens := map[string]string{}
	for _, at := range []string{"", "red/", "blue/"} {
		if at != "" {
			s.Post(apitest.RootID, "sys/namespaces/"+strings.Trim(at, "/"), nil).Want(200)
		}
		s.Post(apitest.RootID, at+"sys/policies/acl/app", apitest.Obj{"policy": `path "app/*" { capabilities = ["read"] }`})
		tokens[at] = s.Post(apitest.RootID, at+"auth/token/create", apitest.Obj{"policies": []string{"app"}}).Text("auth.client_token")
	}
	var red *client.Client
	for _, config := range []client.Config{{}, {Namespace: "red/", Combine: true}, {Namespace: "red/", CacheSize: 8}} {
		config.Addresses, config.Token = []string{node.URL}, apitest.RootID
		c, err := client.New(config)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if red = c; config.CacheSize > 0 {
			poll.Until(t, "the cache", func() bool { return c.CacheStatus() == nil })
		}
		for at, token := range tokens {
			if allowed, err := c.Allowed(t.Context(), token, "read", "app/a"); allowed != (at == config.Namespace) || err != nil {
				t.Errorf("a client of %q gets %v and %v for a token of %q", config.Namespace, allowed, err, at)
			}
		}
	}

	s.Post(apitest.RootID, "sys/namespaces/api-lock/lock/red", nil).Want(200)
	poll.Until(t, "the lock", func() bool {
		allowed, err := red.Allowed(t.Context(), tokens["red/"], "read", "app/a")
		return !allowed && err == nil
	})
}
