package cert

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/testservices"
)

// BenchmarkLogin measures the login handler, without Raft, for a growing number of entries.
func BenchmarkLogin(b *testing.B) {
	m, _ := New().(method)
	now := time.Unix(1_800_000_000, 0)
	for _, n := range []int{1, 10, 100} {
		b.Run(fmt.Sprintf("entries=%d", n), func(b *testing.B) {
			tx := engine.NewTx(storage.Store{})
			var ca *testservices.Authority
			for i := range n {
				ca = testservices.NewAuthority(b, fmt.Sprintf("ca%d", i), now)
				if err := tx.Save(fmt.Sprintf("cert/e%03d", i), &entry{Certificate: ca.PEM()}); err != nil {
					b.Fatal(err)
				}
			}
			client := engine.Client{TLS: testservices.State(b, ca.Issue("bob"))}
			b.ReportAllocs()
			for b.Loop() {
				if _, err := m.login(b.Context(), &engine.Request{Storage: tx, Now: token.InstantOf(now), Client: client}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
