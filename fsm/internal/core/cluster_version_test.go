package core_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

func TestClusterVersionIsNeverLowered(t *testing.T) {
	b := fsmtest.NewFixture(t)
	if v := b.M.ClusterVersion(); v != 0 {
		t.Fatalf("a new machine is at version %d, want 0", v)
	}
	for _, next := range []uint32{core.ClusterVersion, 0} {
		b.MustApply(&core.SetClusterVersion{Version: next})
		b.SnapshotAndRestore()
		if v := b.M.ClusterVersion(); v != core.ClusterVersion {
			t.Errorf("at version %d after an entry that says %d, want %d", v, next, core.ClusterVersion)
		}
	}
}

// TestNewerClusterVersionStopsTheNode checks that entries and snapshots of an unsupported version
// are refused with an error that names the remedy.
func TestNewerClusterVersionStopsTheNode(t *testing.T) {
	b := fsmtest.NewFixture(t)
	body, err := core.EncMode.Marshal(&core.SetClusterVersion{Version: core.ClusterVersion + 1})
	if err != nil {
		t.Fatal(err)
	}
	entry := core.AppendEntry(nil, core.Entry{Groups: []core.Group{{Items: []core.Item{{Kind: core.KindSetClusterVersion, Body: body}}}}})
	_, applied := b.M.Apply(b.Index+1, entry)
	row, err := core.EncMode.Marshal(core.HeaderRow{Version: core.ClusterVersion + 1})
	if err != nil {
		t.Fatal(err)
	}
	for what, err := range map[string]error{"entry": applied, "snapshot": fsmtest.Registry.NewRestorer().Add(core.RowHeader, row)} {
		if !errors.Is(err, core.ErrClusterVersion) || !strings.Contains(err.Error(), "install the release") {
			t.Errorf("%s of a newer version: %v, want ErrClusterVersion", what, err)
		}
	}
}

// TestRestoreKeepsTheClusterVersion checks that an older snapshot does not lower the cluster
// version.
func TestRestoreKeepsTheClusterVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	past := b.Clone()
	b.UpgradeCluster()
	restore.Merge(past, b.M, core.Way{})
	if v := past.ClusterVersion(); v != core.ClusterVersion {
		t.Errorf("the cluster is at version %d after the restore, want %d", v, core.ClusterVersion)
	}
}

// TestCommandsStateTheirVersion: a kind that the first release lacks is refused below its version.
func TestCommandsStateTheirVersion(t *testing.T) {
	withoutRequirement := []core.Kind{
		// Only their proposers check the version.
		core.KindSetClusterVersion, kvstore.KindReplaceUnusedMount, entity.KindEntityRenewal,
		// Their refusal has further arguments, or follows other checks.
		core.KindRecordUses, core.KindSettleTokens, core.KindPutSwitch, entity.KindEntityLogin, entity.KindClaimEntity, entity.KindImportLogin,
		// They act on objects that only a command with a requirement creates.
		core.KindDeleteLock, notice.KindDeleteNotice, notice.KindRecordNotices, adoption.KindAdoptToken, adoption.KindUpdateAdopted, ratequota.KindDeleteRateQuota,
		core.KindSpendBudget, core.KindResizeBudget, loginmfa.KindDeleteMFAMethod, loginmfa.KindPutMFAEnforcement, loginmfa.KindDeleteMFAEnforcement,
		loginmfa.KindAddMFASecret, loginmfa.KindDestroyMFASecret, loginmfa.KindUnlockMFASecret, loginmfa.KindVerifyMFA,
	}
	for _, k := range fsmtest.Kinds() {
		c := fsmtest.Filled(k)
		if put, ok := c.(*site.PutSchedule); ok {
			put.Schedule.S3 = &site.S3Target{}
		}
		v, ok := c.(core.Versioned)
		if !ok {
			if k > wrapping.KindUnwrap && !slices.Contains(withoutRequirement, k) {
				t.Errorf("%T has no method Needs", c)
			}
			continue
		}
		m, need := fsmtest.Registry.NewMachine(), v.Needs()
		m.Meta.Version = need.Version() - 1
		r := m.ApplyEffect(c, &core.ApplyContext{})
		if r.Code != core.Invalid || r.Refusal.Reason != need.Unsupported() || need.Version() > core.ClusterVersion {
			t.Errorf("%T at version %d: got %+v, want its refusal", c, m.Meta.Version, r)
		}
	}
}
