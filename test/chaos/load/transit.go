package load

import (
	"context"
	"fmt"
	"sync"

	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	transitMount = "chaos-transit"
	// ciphertextsPerKey is the range of item IDs that share a key, so that restores also meet new keys.
	ciphertextsPerKey = 500
)

func transitSetup(keyPrefix string) request {
	return request{
		method: "POST", path: "sys/mounts/" + transitMount, key: keyPrefix + "transit",
		body: map[string]any{"type": "transit"},
	}
}

// encryptText encrypts while all nodes rotate the key, and decrypts the ciphertext on all nodes. The
// first encryption with a key creates it.
func (c *client) encryptText(context.Context) func() {
	it := c.newItem(history.Ciphertext)
	name, plain := fmt.Sprint("key-", it.ID/ciphertextsPerKey), fmt.Appendf(nil, "item %d", it.ID)
	var rotations sync.WaitGroup
	for node := range c.cfg.Nodes {
		o, a := it.prepared(history.ManageItem,
			request{method: "POST", path: transitMount + "/keys/" + name + "/rotate", token: c.cfg.Root})
		rotations.Go(func() { c.record(o, a, node) })
	}
	r := it.administer(history.IssueItem, "POST", transitMount+"/encrypt/"+name, map[string]any{"plaintext": plain})
	if rotations.Wait(); r.outcome != history.Applied {
		return nil
	}
	decrypt := func() { it.decrypt(transitMount+"/decrypt/"+name, r.body.Data.Ciphertext, plain) }
	decrypt()
	return decrypt
}

// decrypt uses the item on all nodes, each of which must return plain.
func (it *item) decrypt(path, ciphertext string, plain []byte) {
	it.try(history.UseItem, request{
		method: "POST", path: path, token: it.cfg.Root,
		body: map[string]any{"ciphertext": ciphertext}, interpret: func(r *response) {
			r.refuseUnless(string(r.body.Data.Plaintext) == string(plain), "the plaintext is another one")
		},
	})
}
