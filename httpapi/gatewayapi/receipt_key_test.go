package gatewayapi

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

// FuzzReceiptKey compares the key with its released format.
func FuzzReceiptKey(f *testing.F) {
	f.Add("", "7", "app/shop", uint64(0))
	f.Add("edge", `a"b\`, "app/é\x7f\xff\n", uint64(12))
	f.Fuzz(func(t *testing.T, gateway, id, path string, cost uint64) {
		c := Check{gatewayName: gateway, requestID: id, cost: cost, questions: []question{
			{Capability: "read", Path: path}, {Capability: "list", Path: "b"},
		}}
		rec := token.Record{Accessor: "a", Hash: token.Hash{1, 255}}
		want := sha256.Sum256(fmt.Appendf(nil, `"a" %q %q read %q list "b"`, gateway, id, path))
		if got := c.receiptKey(&rec); got != want {
			t.Errorf("without a budget: got %x, want %x", got, want)
		}
		rec.Budget, want = 1, sha256.Sum256(fmt.Appendf(nil, "%s %s %d", want[:], rec.Hash[:], cost))
		if got := c.receiptKey(&rec); got != want {
			t.Errorf("with a budget: got %x, want %x", got, want)
		}
	})
}
