package main

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const holderPolicy = `
path "auth/token/create" { capabilities = ["update"] }
path "` + pkiMount + `/issue/tied" { capabilities = ["update"] }`

// revokeTiedTree revokes the parent of n tokens that have one tied certificate each. It returns the
// milliseconds from the start of the request until its answer, and until a CRL with all has arrived.
func revokeTiedTree(ctx context.Context, c *grovetest.Cluster, n int) (answered, listed float64, err error) {
	parent, err := growTiedTree(ctx, c, n)
	if err != nil {
		return 0, 0, err
	}
	return revokeGrownTree(ctx, c, parent, n)
}

// revokeGrownTree is revokeTiedTree for the result of growTiedTree.
func revokeGrownTree(
	ctx context.Context, c *grovetest.Cluster, parent string, n int,
) (answered, listed float64, err error) {
	if got, _, err := revokedCount(ctx, c.Nodes[1]); err != nil || got != 0 {
		return 0, 0, fmt.Errorf("before the revocation, the CRL has %d entries (%v), want none", got, err)
	}
	start := time.Now()
	if answered, err = timed(func() error {
		_, err := post(ctx, c.Nodes[0], c.Root, "auth/token/revoke", map[string]string{"token": parent})
		return err
	}); err != nil {
		return 0, 0, err
	}
	awaitErr := grovetest.Await(ctx, "the CRL has all certificates of the tree", func() bool {
		got, arrived, crlErr := revokedCount(ctx, c.Nodes[1])
		listed, err = arrived.Sub(start).Seconds()*1000, crlErr
		return got == n
	})
	return answered, listed, errors.Join(awaitErr, err)
}

// growTiedTree returns the parent of n new tokens that have one tied certificate each.
func growTiedTree(ctx context.Context, c *grovetest.Cluster, n int) (string, error) {
	if _, err := post(ctx, c.Nodes[0], c.Root, "sys/policies/acl/holder", map[string]string{"policy": holderPolicy}); err != nil {
		return "", err
	}
	terms := map[string]string{"policies": "holder", "ttl": "24h"}
	r, err := post(ctx, c.Nodes[0], c.Root, "auth/token/create", terms)
	if err != nil {
		return "", err
	}
	parent := r.Text("auth", "client_token")
	var clients sync.WaitGroup
	errs := make([]error, 48)
	for client := range errs {
		node := c.Nodes[client%len(c.Nodes)]
		clients.Go(func() {
			for i := client; i < n && errs[client] == nil; i += len(errs) {
				child, err := post(ctx, node, parent, "auth/token/create", terms)
				if err == nil {
					_, err = post(ctx, node, child.Text("auth", "client_token"), pkiMount+"/issue/tied",
						map[string]string{"common_name": fmt.Sprintf("host%d.example.com", i)})
				}
				errs[client] = err
			}
		})
	}
	clients.Wait()
	return parent, errors.Join(errs...)
}

// revokedCount returns the number of entries in a node's CRL, and the time at which that has arrived.
func revokedCount(ctx context.Context, n *grovetest.Node) (int, time.Time, error) {
	r, err := n.Call(ctx, http.MethodGet, pkiMount+"/crl", "", nil)
	arrived := time.Now()
	if err != nil {
		return 0, arrived, err
	}
	crl, err := x509.ParseRevocationList([]byte(r.Raw))
	if err != nil {
		return 0, arrived, fmt.Errorf("parsing the CRL, which has the status %d: %w", r.Status, err)
	}
	return len(crl.RevokedCertificateEntries), arrived, nil
}
