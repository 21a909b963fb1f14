package fsm

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestClusterVersionIsNeverLowered(t *testing.T) {
	b := newFixture(t)
	if v := b.m.ClusterVersion(); v != 0 {
		t.Fatalf("a new machine is at version %d, want 0", v)
	}
	for _, next := range []uint32{ClusterVersion, 0} {
		b.mustApply(&SetClusterVersion{Version: next})
		b.snapshotAndRestore()
		if v := b.m.ClusterVersion(); v != ClusterVersion {
			t.Errorf("at version %d after an entry that says %d, want %d", v, next, ClusterVersion)
		}
	}
}

// TestNewerClusterVersionStopsTheNode checks that entries and snapshots of an unsupported version
// are refused with an error that names the remedy.
func TestNewerClusterVersionStopsTheNode(t *testing.T) {
	b := newFixture(t)
	body, err := encMode.Marshal(&SetClusterVersion{Version: ClusterVersion + 1})
	if err != nil {
		t.Fatal(err)
	}
	entry := AppendEntry(nil, Entry{Groups: []Group{{Items: []Item{{Kind: KindSetClusterVersion, Body: body}}}}})
	_, applied := b.m.Apply(b.index+1, entry)
	row, err := encMode.Marshal(HeaderRow{Version: ClusterVersion + 1})
	if err != nil {
		t.Fatal(err)
	}
	for what, err := range map[string]error{"entry": applied, "snapshot": NewRestorer().Add(RowHeader, row)} {
		if !errors.Is(err, ErrClusterVersion) || !strings.Contains(err.Error(), "install the release") {
			t.Errorf("%s of a newer version: %v, want ErrClusterVersion", what, err)
		}
	}
}

// TestRestoreKeepsTheClusterVersion checks that an older snapshot does not lower the cluster
// version.
func TestRestoreKeepsTheClusterVersion(t *testing.T) {
	b := newFixture(t)
	past := b.clone()
	b.upgradeCluster()
	past.MergeClusterState(b.m)
	if v := past.ClusterVersion(); v != ClusterVersion {
		t.Errorf("the cluster is at version %d after the restore, want %d", v, ClusterVersion)
	}
}

// TestCommandsStateTheirVersion: a kind that the first release lacks is refused below its version.
func TestCommandsStateTheirVersion(t *testing.T) {
	withoutRequirement := []Kind{
		// Only their proposers check the version.
		KindSetClusterVersion, KindReplaceUnusedMount, KindEntityRenewal,
		// Their refusal has further arguments, or follows other checks.
		KindRecordUses, KindSettleTokens, KindPutSwitch, KindEntityLogin, KindClaimEntity, KindImportLogin,
		// They act on objects that only a command with a requirement creates.
		KindDeleteLock, KindDeleteNotice, KindRecordNotices, KindAdoptToken, KindUpdateAdopted, KindDeleteRateQuota,
		KindSpendBudget, KindResizeBudget, KindDeleteMFAMethod, KindPutMFAEnforcement, KindDeleteMFAEnforcement,
		KindAddMFASecret, KindDestroyMFASecret, KindUnlockMFASecret, KindVerifyMFA,
	}
	for _, k := range kinds() {
		c := filled(k)
		if put, ok := c.(*PutSchedule); ok {
			put.Schedule.S3 = &S3Target{}
		}
		v, ok := c.(versioned)
		if !ok {
			if k > KindUnwrap && !slices.Contains(withoutRequirement, k) {
				t.Errorf("%T has no method needs", c)
			}
			continue
		}
		m, need := New(), v.needs()
		m.meta.version = need.version - 1
		r := m.applyEffect(c, &applyContext{})
		if r.Code != Invalid || r.Refusal.Reason != need.unsupported || need.version > ClusterVersion {
			t.Errorf("%T at version %d: got %+v, want its refusal", c, m.meta.version, r)
		}
	}
}
