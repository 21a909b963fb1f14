package engine

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm/storage"
)

// List returns all names, even beyond the number that is checked for conflicts.
func TestListHasAll(t *testing.T) {
	t.Parallel()
	var s storage.Store
	const n = storage.MaxListed + 2
	for i := range n {
		s = s.Put(fmt.Sprintf("a/%06d", i), storage.Entry{Version: 1})
	}
	if names := NewTx(s).List("a/"); len(names) != n || names[n-1] != fmt.Sprintf("%06d", n-1) {
		t.Errorf("%d names, want %d", len(names), n)
	}
}
