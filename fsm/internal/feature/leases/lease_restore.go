package leases

import (
	"bytes"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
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

// keepRenewals gives the restored leases the later deadlines that they have in the present state now. No name
// undoes that, because their resources have those deadlines too.
func (ls *Leases) keepRenewals(now *Leases) {
	now.Table.Walk("", "", func(there *lease.Lease) bool {
		if there.Renewed == 0 || !now.alive(there, now.meta.At) {
			return true
		}
		if l, ok := ls.Table.Row(there.ID); ok && l.State == lease.Active && l.Expires < there.Expires {
			ls.Table.Renew(l, there.Renewed, there.Expires)
		}
		return true
	})
}

// CountUnrevocableLeases returns how many leases of the present state could no longer be revoked if
// the snapshot replaced it: restore.Merge would drop the keys that encrypt them.
func CountUnrevocableLeases(snapshot, now *core.Machine) (n int) {
	if restore.OriginMismatch(snapshot, now) == "" || len(snapshot.Keys.Ring.Keys) == 0 ||
		snapshot.Keys.Ring.Includes(now.Keys.Ring) {
		return 0
	}
	Of(now).Table.Walk("", "", func(l *lease.Lease) bool {
		if _, known := Of(snapshot).Table.Row(l.ID); !known && !endedAtOrigin(l, &snapshot.Meta, &now.Meta) {
			n++
		}
		return true
	})
	return n
}

// ChangeOfLease is the kind of the leases in the report of a restore.
const ChangeOfLease = "lease"

// keepLeaseEnds ends the leases that are dead in the history, and lists those whose tokens live. No
// name undoes that, because their resources are removed, or may be at any time.
func keepLeaseEnds(rw *restore.Part) {
	past, history, now := Of(rw.Past), Of(rw.History), rw.Past.Meta.At
	var rows []*lease.Lease
	past.Table.Walk("", "", func(l *lease.Lease) bool { rows = append(rows, l); return true })
	for _, l := range rows {
		there, stored := history.Table.Row(l.ID)
		if !stored && !rw.Fork.Shares(l.Issued) {
			continue
		}
		if stored && history.alive(there, now) {
			if l.State == lease.Active && there.Expires < l.Expires {
				past.Table.Renew(l, there.Renewed, there.Expires)
			}
			continue
		}
		if past.alive(l, now) {
			rw.Changes.Add(ChangeOfLease, core.RestoreOmits, l.ID)
		}
		if l.State == lease.Intended && stored {
			continue // an engine may still be creating its resource
		}
		if stored && !there.Inherited {
			l = past.Table.Release(l, now)
		}
		past.Table.Revoke(l, now, false)
		if l, _ = past.Table.Row(l.ID); !stored && l.Certificate == nil {
			past.Table.Finish(l.ID, l.Revocation.Turn)
			past.FinishDisabledMount(l.Mount)
		}
	}
}
