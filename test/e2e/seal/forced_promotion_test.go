package seal

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/s3test"
)

func TestAForcedPromotionIsACopyUntilItFencesThePrimary(t *testing.T) {
	t.Parallel()
	store, a, b := s3test.Start(t), start(t, 1), start(t, 1)
	atB := b.Nodes[0]
	keys := e2etest.UnsealKeysIn(a.WantOutput(a.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	a.AwaitShipped()
	b.WantOutput(atB, 0, "", "operator", "rekey")
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keys}))
	store.Down.Store(true)
	b.Root = b.newRoot()
	b.WantOutput(atB, 0, "grove operator take-over", "operator", "standby", "promote", "-force")
	b.Root = a.Root
	b.WantOutput(atB, 0, "Restored Copy", "status")

	store.Down.Store(false)
	b.Await("the takeover", func() bool {
		out, code := b.Operate(atB, "status")
		return code == 0 && !strings.Contains(out, "Restored Copy")
	})
}
