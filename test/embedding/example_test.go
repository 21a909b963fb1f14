package embedding_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http/httptest"
	"os"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/client"
)

func Example() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "grove")
	check(err)
	defer os.RemoveAll(dir)

	// Open a node, and serve its API.
	node, err := cluster.Open(cluster.Config{DataDir: dir, ClusterAddr: "127.0.0.1:0", Tune: cluster.Tuning{NoGossip: true}})
	check(err)
	defer node.Close()
	api, err := httpapi.New(httpapi.Config{Store: node, Cluster: node, Genesis: httpapi.Genesis{RootTokenID: "root"}})
	check(err)
	server := httptest.NewServer(api)
	defer server.Close()

	// Initialize the cluster, write a policy, and create a token.
	ctx := context.Background()
	grove, err := client.New(client.Config{Addresses: []string{server.URL}, Token: "root"})
	check(err)
	defer grove.Close()
	_, err = grove.Write(ctx, "sys/init", map[string]any{"secret_shares": 1, "secret_threshold": 1}, "")
	check(err)
	_, err = grove.Write(ctx, "sys/policies/acl/shop", map[string]any{"policy": `path "app/shop/*" { capabilities = ["read"] }`}, "")
	check(err)
	created, err := grove.Write(ctx, "auth/token/create", map[string]any{"policies": []string{"shop"}, "ttl": "1h"}, "")
	check(err)
	var auth struct {
		Token string `json:"client_token"`
	}
	check(json.Unmarshal(created.Auth, &auth))

	for _, capability := range []string{"read", "delete"} {
		allowed, err := grove.Allowed(ctx, auth.Token, capability, "app/shop/orders/7")
		check(err)
		fmt.Println(capability, allowed)
	}
	// Output:
	// read true
	// delete false
}
