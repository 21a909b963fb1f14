package leases_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
)

func TestLargeAndChangingDataNeedsTheClusterVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.AmendmentVersion - 1})
	mt := b.EnableLeaseMount("db/")
	step, large := b.Draft(mt, b.Root, "large", "")
	large.Data = make([]byte, lease.EarlierData+1)
	issue := &leases.IssueLease{Step: step, Draft: large}
	amend := &leases.AmendLease{ID: b.IssueLease(mt, b.Root, "small", ""), Data: large.Data}
	b.WantRefused(core.Invalid, "size limits", issue)
	b.WantRefused(core.Invalid, "cluster version", amend)

	b.UpgradeCluster()
	issue.Step.Caller = b.As(b.Root)
	b.MustApply(issue)
	b.MustApply(amend)
	b.WantRefused(core.Invalid, "not found", &leases.AmendLease{ID: "db/none", Data: amend.Data})
	b.SnapshotAndRestore()
}

func TestRestoresKeepTheLastDataOfALease(t *testing.T) {
	for _, toMoment := range []bool{false, true} {
		b := fsmtest.NewCurrentFixture(t)
		mt := b.EnableLeaseMount("db/")
		step, intent := b.Draft(mt, b.Root, "intent", "")
		b.MustApply(&leases.BeginLease{Step: step, Draft: intent})
		ids := []string{intent.ID, b.IssueLease(mt, b.Root, "active", ""), b.IssueLease(mt, b.Root, "queued", "")}
		b.MustApply(&leases.AbandonLease{ID: ids[2]})
		past, rw := b.Clone(), b.MarkMoment(restore.RewindConfig{})
		ids = append(ids, b.IssueLease(mt, b.Root, "later", ""))
		for _, id := range ids {
			b.MustApply(&leases.AmendLease{ID: id, Data: []byte("the data of " + id)})
		}
		b.At = b.At.Add(time.Second)
		if b.MustApply(&core.Tick{}); toMoment {
			b.Rewind(rw)
		} else {
			b.Restore(past, 10)
		}
		for _, id := range ids {
			if l, ok := leases.Of(b.M).Table.Row(id); !ok || string(l.Data) != "the data of "+id {
				t.Errorf("to a moment: %v: got %+v for %s, want its last data", toMoment, l, id)
			}
		}
	}
}
