package sysapi_test

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// Requests that read all leases release the lock after each batch, and continue where they stopped.
func TestScansOfLeasesSpanBatches(t *testing.T) {
	const ended, live = 1100, 3
	s, _ := apitest.NewLeaseServer(t)
	for i := range ended {
		s.Get(rootID, fmt.Sprint("bank/creds/a", i)).Want(200)
	}
	s.Get(rootID, "sys/leases/count").Want(200).Is("data.counts", obj{"bank/": ended})

	s.Put(rootID, "sys/leases/revoke-prefix/bank/creds", nil).Want(204) // one entry queues only some
	list := s.Get(rootID, "sys/grove/revocations?limit=2000").Want(200).Is("data.pending", ended)
	if got := len(list.At("data.revocations").([]any)); got != ended {
		t.Errorf("got %d revocations, want %d", got, ended)
	}
	for range live {
		s.Get(rootID, "bank/creds/z").Want(200)
	}
	s.Get(rootID, "sys/leases/count").Want(200).Is("data.counts", obj{"bank/": live})
	s.Get(rootID, "sys/grove/revocations").Want(200).Is("data.pending", ended)
}
