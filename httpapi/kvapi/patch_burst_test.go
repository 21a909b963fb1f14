package kvapi_test

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestPatchesOfOneSecretWaitWithoutASlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mountKV(apitest.NewServer(t, func(c *httpapi.Config) { c.Limits.Requests = 4 }))
		s.write("a")
		resume := make(chan struct{})
		s.Store.BeforePropose = func() { <-resume }
		var patches sync.WaitGroup
		for i := range 600 {
			patches.Go(func() {
				if a := s.patch(root, "secret/data/a", obj{"data": obj{"n": i}}); a.Status != 200 {
					t.Errorf("patch %d: got %d %s, want 200", i, a.Status, a.Raw)
				}
			})
			synctest.Wait()
		}
		status := s.Get(root, "secret/data/a").Status
		close(resume)
		if patches.Wait(); status != 200 {
			t.Errorf("a read beside the waiting patches: got %d, want 200", status)
		}
		s.Get(root, "secret/data/a").Is("data.metadata.version", 601)
	})
}
