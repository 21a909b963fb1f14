package client_test

import (
	"context"
	"crypto/rand"
	"log"
	"net/http"
	"os"

	"github.com/tokengrove/grove/httpapi/client"
)

// A service checks the tokens of its callers.
func Example() {
	grove, err := client.New(client.Config{
		Addresses: []string{"https://grove-1:8200", "https://grove-2:8200", "https://grove-3:8200"},
		Token:     os.Getenv("VAULT_TOKEN"),
		CacheSize: 10_000,
		Combine:   true,
	})
	if err != nil {
		log.Fatal(err)
	}
	defer grove.Close()

	showOrder := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		log.Printf("%s reads the order %q", client.CallerOf(r.Context()).Accessor, r.PathValue("id"))
		w.Write([]byte("shipped\n"))
	})
	http.Handle("GET /orders/{id}", grove.Require("read", "app/shop/orders/{id}", showOrder))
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
