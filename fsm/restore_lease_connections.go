package fsm

import (
	"bytes"

	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// keepMeansOfRevocation returns the restored storage of a mount, with the present settings that the revocation
// of its leases may need. Those become retired, so they issue nothing.
func keepMeansOfRevocation(l storage.Layout, restored, present storage.Store, now token.Instant) storage.Store {
	for _, o := range l.Objects {
		present.Walk(o.Prefix, func(key string, e storage.Entry) bool {
			if old := restored.Find(key); o.Retire != nil && !bytes.Equal(old.Value, e.Value) {
				restored = o.Retire(restored, key[len(o.Prefix):], e, now)
			} else if o.Class == storage.Retired && old.Version == 0 {
				restored = restored.Put(key, e)
			}
			return o.Retire != nil || o.Class == storage.Retired
		})
	}
	return restored
}
