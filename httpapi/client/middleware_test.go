package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// longToken is as good as "good".
var longToken = strings.Repeat("x", 32<<10)

// decideByToken allows the token "good" to read below app/shop/a/ from 192.0.2.1.
func decideByToken(r *http.Request) (*http.Response, error) {
	var q struct {
		Path, Capability string
		ClientAddress    string `json:"client_address"`
	}
	json.NewDecoder(r.Body).Decode(&q)
	switch r.Header.Get("X-Vault-Token") {
	case "good", longToken:
		allowed := q.Capability == "read" && q.ClientAddress == "192.0.2.1" && len(q.Path) > 11 && q.Path[:11] == "app/shop/a/"
		return respond(200, fmt.Sprintf(`{"data":{"allowed":%v,"token":{"accessor":"x","meta":{"customer":"acme"}}}}`, allowed))
	case "exhausted":
		answer, _ := respond(429, `{"errors":["budget"]}`)
		answer.Header.Set("Retry-After", "60")
		return answer, nil
	case "undecided":
		return respond(500, "{}")
	}
	return respond(401, "{}")
}

func TestRequire(t *testing.T) {
	for _, tc := range []struct {
		target  string
		headers []string
		status  int
	}{
		{"/a/files/x/y", []string{"Authorization", "bearer good"}, 200},
		{"/a/files/x", []string{"X-Vault-Token", "good", "Authorization", "Basic other"}, 200},
		{"/a/files/x", []string{"X-Vault-Token", longToken}, 200},
		{"/b/files/x", []string{"X-Vault-Token", "good"}, 403},
		{"/a%2F..%2Fb/files/x", []string{"X-Vault-Token", "good"}, 400},
		{"/a%2Fb/files/x", []string{"X-Vault-Token", "good"}, 400},
		{"/a/files/%2E%2E/%2E%2E/b", []string{"X-Vault-Token", "good"}, 400},
		{"/a/files/x%00", []string{"X-Vault-Token", "good"}, 400},
		{"/a/files/..%5Cb", []string{"X-Vault-Token", "good"}, 400},
		{"/a/files/" + strings.Repeat("x", maxPath), []string{"X-Vault-Token", "good"}, 400},
		{"/a/files/", []string{"X-Vault-Token", "good"}, 400},
		{"/a/files/x", nil, 401},
		{"/a/files/x", []string{"X-Vault-Token", "revoked"}, 401},
		{"/a/files/x", []string{"X-Vault-Token", "good", "Authorization", "Bearer other"}, 401},
		{"/a/files/x", []string{"X-Vault-Token", "exhausted"}, 429},
		{"/a/files/x", []string{"X-Vault-Token", "undecided"}, 503},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newClient(t, Config{
				Addresses: []string{"http://node"}, Token: "good", Transport: transportFunc(decideByToken),
				ErrorLog: log.New(io.Discard, "", 0),
			})
			mux, customer := http.NewServeMux(), ""
			mux.Handle("/{tenant}/files/{name...}", c.Require("read", "app/shop/{tenant}/{name...}",
				http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { customer = CallerOf(r.Context()).Meta["customer"] })))
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", tc.target, nil)
			for pair := range slices.Chunk(tc.headers, 2) {
				r.Header.Add(pair[0], pair[1])
			}
			mux.ServeHTTP(w, r)
			if w.Code != tc.status || (customer == "acme") != (tc.status == 200) ||
				(w.Header().Get("Retry-After") == "60") != (tc.status == 429) {
				t.Errorf("%s with %q: got %d %v for the customer %q, want %d", tc.target, tc.headers, w.Code, w.Header(), customer, tc.status)
			}
		})
	}
}

func TestRequireRefusesAnInvalidRequirement(t *testing.T) {
	c := newClient(t, Config{Addresses: []string{"http://node"}})
	for _, requirement := range []string{
		"read app/order-{id}", "read app/{id}.json", "read app/{a}{b}", "read app/{}", "read app/id}",
		"Read app/a", "read /app/a", "read app/../a", "read ",
	} {
		capability, path, _ := strings.Cut(requirement, " ")
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: got a handler, want a panic", requirement)
				}
			}()
			c.Require(capability, path, http.NotFoundHandler())
		}()
	}
}

func TestCallerThatHangsUpIsNoFailureOfTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, hangUp := context.WithCancel(t.Context())
		var logged strings.Builder
		var hosts []string
		c := newClient(t, Config{
			Addresses: []string{"http://first", "http://second"}, ErrorLog: log.New(&logged, "", 0),
			Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
				hosts = append(hosts, r.Host)
				if hangUp(); r.Context().Err() != nil {
					return nil, r.Context().Err()
				}
				return decideByToken(r)
			}),
		})
		for _, ctx := range []context.Context{ctx, t.Context(), t.Context()} {
			r := httptest.NewRequestWithContext(ctx, "GET", "/", nil)
			r.Header.Set("X-Vault-Token", "junk")
			c.Require("read", "app/a", http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), r)
		}
		if !slices.Equal(hosts, []string{"first", "second", "first"}) || logged.Len() > 0 {
			t.Errorf("got requests to %v and the log %q, want both nodes in turn and no log", hosts, &logged)
		}
	})
}
