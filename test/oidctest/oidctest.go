// Package oidctest runs a certified OpenID provider on loopback until the end of a test.
package oidctest

import (
	"encoding/pem"
	"io"
	"log"
	"log/slog"
	"net/http/httptest"
	"testing"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
)

// The credentials of the provider's user.
const (
	Username = "test-user2"
	Password = "verysecure"
)

// Provider is a third-party OpenID provider, served over HTTPS.
type Provider struct {
	URL string
	CA  string // in PEM
}

// New starts a provider with a user, and a client that has the given redirect URIs.
func New(t *testing.T, client, secret string, redirects ...string) *Provider {
	t.Helper()
	s := httptest.NewUnstartedServer(nil)
	s.Config.ErrorLog = log.New(io.Discard, "", 0) // hides connections aborted by the browser
	at := "https://" + s.Listener.Addr().String()
	// The library's global client registry has no lock, so use a private one.
	clients := map[string]*storage.Client{client: storage.WebClient(client, secret, redirects...)}
	s.Config.Handler = exampleop.SetupServer(at, storage.NewStorageWithClients(storage.NewUserStore(at), clients),
		slog.New(slog.DiscardHandler), false)
	s.StartTLS()
	t.Cleanup(s.Close)
	return &Provider{at, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))}
}
