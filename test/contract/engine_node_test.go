package contract

import (
	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm/storage"
)

// httpapi.New finds this method by a type assertion, which would fail silently.
var _ interface{ SetLayouts(storage.Layouts) } = (*cluster.Node)(nil)
