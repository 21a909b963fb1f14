package client_test

import (
	"context"
	"crypto/rand"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/tokengrove/grove/httpapi/client"
)

// A service checks the tokens of its callers.
func Example() {
	grove, err := client.New(client.Config{
		Addresses: []string{"https://grove-1:8200", "https://grove-2:8200", "https://grove-3:8200"},
		Token:     os.Getenv("VAULT_TOKEN"),
		CacheSize: 10_000,
	})
	if err != nil {
		log.Fatal(err)
	}
	defer grove.Close()

	http.HandleFunc("GET /orders/open", func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		switch allowed, err := grove.Allowed(r.Context(), token, "read", "app/shop/orders/open"); {
		case err != nil:
			http.Error(w, "try again", http.StatusServiceUnavailable)
		case !allowed:
			http.Error(w, "permission denied", http.StatusForbidden)
		default:
			w.Write([]byte("no open orders\n"))
		}
	})
	log.Print(http.ListenAndServe("127.0.0.1:3000", nil))
}

// A client reads its own write at any node.
func ExampleClient_ReadAt() {
	grove, err := client.New(client.Config{Addresses: []string{os.Getenv("VAULT_ADDR")}, Token: os.Getenv("VAULT_TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
	defer grove.Close()

	ctx := context.Background()
	written, err := grove.Write(ctx, "auth/token/roles/ci", map[string]any{"orphan": true}, rand.Text())
	if err != nil {
		log.Fatal(err)
	}
	role, err := grove.ReadAt(ctx, "auth/token/roles/ci", written.Index)
	if err != nil {
		log.Fatal(err)
	}
	log.Printf("%s", role.Data)
}
