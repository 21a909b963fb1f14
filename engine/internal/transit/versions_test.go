package transit

import (
	"context"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
)

func (m *testMount) rotate() { m.Write("keys/k/rotate", nil) }

// runDue lets time pass, and runs the periodic work.
func (m *testMount) runDue(after time.Duration) error {
	m.Now = m.Now.Add(after)
	_, err := m.Serve(m.Context(), m.Request(engine.Write, "", values{}), m.backend.Due)
	return err
}

func (m *testMount) mustRunDue(after time.Duration) {
	m.Helper()
	if err := m.runDue(after); err != nil {
		m.Fatal(err)
	}
}

// restoreSnapshot merges an earlier storage as the restore of a snapshot does.
func (m *testMount) restoreSnapshot(snapshot storage.Store) {
	m.Store.Walk(storage.KeptPrefix, func(key string, e storage.Entry) bool {
		snapshot = snapshot.Put(key, e)
		return true
	})
	m.Store = snapshot
}

func (m *testMount) deleteKey(name string) {
	m.Write("keys/"+name+"/config", values{"deletion_allowed": true})
	m.Must(engine.Delete, "keys/"+name, nil)
}

func TestLostRotationLeavesNothingInTheCache(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", nil)
	before := m.Store
	m.rotate()
	loser, lost := m.Last, m.encrypt()
	m.Store = before
	m.rotate()
	if loser.StillValid(m.Store) {
		t.Error("two rotations of one version do not conflict")
	}
	m.refuses("authentication failed", "decrypt/k", values{"ciphertext": lost})
	c := m.encrypt()
	m.Method = New() // another node
	m.wantReadable(c)
}

func TestRSAKeyIsGeneratedOnceForARequest(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", values{"type": "rsa-4096"})
	memo, slots := new(engine.Memo), 0
	for range 3 {
		rq := m.Request(engine.Write, "keys/k/rotate", values{"name": "k"})
		rq.Memo, rq.Client.WaitForCPU = memo, func(context.Context) (func(), error) { slots++; return func() {}, nil }
		if _, err := m.backend.changeKey(m.backend.rotate)(t.Context(), rq); err != nil {
			t.Fatal(err)
		}
	}
	if m.rsaKeys != 2 || slots != 1 {
		t.Errorf("got %d RSA keys and %d CPU slots for a creation and a rotation, want 2 and 1", m.rsaKeys, slots)
	}
}

func TestOnlyLargeBatchesWaitForTheCPU(t *testing.T) {
	m := newMount(t)
	m.encrypt()
	overloaded := errors.New("overloaded")
	for n, want := range map[int]error{cheapBatch: nil, cheapBatch + 1: overloaded} {
		items := make([]values, n)
		for i := range items {
			items[i] = values{"plaintext": hello}
		}
		rq := m.Request(engine.Write, "encrypt/k", values{"name": "k", "batch_input": items})
		rq.Client.WaitForCPU = func(context.Context) (func(), error) { return nil, overloaded }
		if _, err := m.backend.encrypt(t.Context(), rq); err != want {
			t.Errorf("%d items: got %v, want %v", n, err, want)
		}
	}
}

func TestKeysRotateByTheirPeriod(t *testing.T) {
	m := newMount(t)
	for i := range scanPage {
		m.Write(fmt.Sprint("keys/idle-", i), nil)
	}
	m.Write("keys/a", values{"type": "rsa-4096", "auto_rotate_period": time.Hour})
	m.Write("keys/k", values{"auto_rotate_period": time.Hour})
	m.mustRunDue(59 * time.Minute)
	m.Is(m.readKey(), "latest_version", 1)
	m.mustRunDue(time.Minute)
	m.Is(m.readKey(), "latest_version", 2)

	m.backend.newRSAKey = func(io.Reader, int) (*rsa.PrivateKey, error) { return nil, io.ErrUnexpectedEOF }
	if err := m.runDue(5 * time.Hour); err == nil || !strings.Contains(err.Error(), "key a: ") {
		t.Errorf("got %v, want the failure of the key a", err)
	}
	m.Is(m.readKey(), "latest_version", 3)
}

func TestKeepVersionsDestroysOnlyAfterTheGrace(t *testing.T) {
	m := newMount(t)
	first := m.encrypt()
	m.Write("keys/k/trim", values{"keep_versions": int64(2)})
	m.mustRunDue(2 * retirementGrace)
	m.rotate()
	second := m.encrypt()
	m.rotate()
	m.refuses("too old", "decrypt/k", values{"ciphertext": first})
	m.refuses("while keep_versions is 2", "keys/k/config", values{"min_decryption_version": int64(1)})
	m.mustRunDue(retirementGrace - time.Hour)

	m.Write("keys/k/trim", values{"keep_versions": int64(0)})
	m.Write("keys/k/config", values{"min_decryption_version": int64(1)})
	m.wantReadable(first)
	m.Write("keys/k/trim", values{"keep_versions": int64(2)})
	m.mustRunDue(retirementGrace - time.Hour)
	m.Is(m.readKey(), "min_available_version", 0)

	m.rotate()
	m.mustRunDue(time.Hour)
	m.Has(m.readKey(), result{"min_available_version": 2, "min_decryption_version": 3})
	m.Write("keys/k/trim", values{"keep_versions": int64(0)})
	m.refuses("trimmed", "keys/k/config", values{"min_decryption_version": int64(1)})
	m.Write("keys/k/config", values{"min_decryption_version": int64(2)})
	m.wantReadable(second)
}

func TestForcedRestoreLosesNoVersion(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", movable)
	old, backup := m.encrypt(), values{"backup": m.backUp("k"), "force": true}
	m.rotate()
	newer := m.encrypt()
	m.Write("keys/k/config", values{"min_decryption_version": int64(2)})
	m.Warns("restore", backup, "1 versions that the backup lacks", "min_decryption_version stays 2")
	m.wantReadable(newer)
	m.refuses("too old", "decrypt/k", values{"ciphertext": old})

	m.Write("restore/follower", backup)
	m.Write("restore/follower", values{"backup": m.backUp("k"), "force": true})
	m.Is(m.Write("decrypt/follower", values{"ciphertext": newer}), "plaintext", hello)

	m.Write("restore/fork", backup)
	m.Write("keys/fork/rotate", nil)
	fork := values{"backup": m.backUp("fork"), "force": true}
	m.refuses("another key", "restore/k", fork)
	m.Write("keys/k/config", values{"deletion_allowed": true})
	m.refuses("another key", "restore/k", fork)

	m.Write("keys/k/config", values{"min_encryption_version": int64(2)})
	m.Write("keys/k/trim", values{"min_available_version": int64(2)})
	m.refuses("under another name", "restore/k", backup)
	m.wantReadable(newer)
}

func TestCachedVersionEndsWithARestore(t *testing.T) {
	m := newMount(t)
	c := m.encrypt()
	m.Sealer = nil // as after the restore of a foreign snapshot
	rq := m.Request(engine.Write, "decrypt/k", values{"name": "k", "ciphertext": c})
	rq.Mount.Restored = engine.Restore{At: m.Now, Foreign: true}
	_, err := m.backend.withKey(m.backend.decrypt)(t.Context(), rq)
	m.Fails(fsm.Unavailable, "no key", err)
}

func TestSnapshotLeavesUpsertsDisabled(t *testing.T) {
	m := newMount(t)
	snapshot := m.Store
	m.Write("config/keys", values{"disable_upsert": true})
	m.restoreSnapshot(snapshot)
	m.refuses("key not found", "encrypt/k", values{"plaintext": hello})
}

func TestDeletedKeyComesBackWithoutRepeatingNumbers(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", movable)
	old, snapshot := m.encrypt(), m.Store
	m.rotate()
	m.rotate()
	for range 2 {
		m.deleteKey("k")
		m.restoreSnapshot(snapshot)
	}
	m.Is(m.Write("keys/k/rotate", nil), "latest_version", 4)
	newer, backup := m.encrypt(), m.backUp("k")
	m.deleteKey("k")
	m.Write("restore", values{"backup": backup})
	m.wantReadable(old, newer)
}

func TestSnapshotBringsBackTrimmedVersionsOutOfUse(t *testing.T) {
	m := newMount(t)
	old, snapshot := m.encrypt(), m.Store
	m.rotate()
	m.rotate()
	newer := m.encrypt()
	m.Write("keys/k/config", with(movable, values{"min_decryption_version": int64(3), "min_encryption_version": int64(3)}))
	m.Write("keys/k/trim", values{"min_available_version": int64(3)})
	m.restoreSnapshot(snapshot)
	m.refuses("too old", "decrypt/k", values{"ciphertext": old})
	m.Write("keys/k/config", values{"min_decryption_version": int64(1)})
	m.wantReadable(old, newer)
	m.Write("restore/copy", values{"backup": m.backUp("k")})
	m.Is(m.Write("decrypt/copy", values{"ciphertext": old}), "plaintext", hello)
}

func TestLaterSnapshotAddsItsVersions(t *testing.T) {
	m := newMount(t)
	m.encrypt()
	earlier := m.Store
	m.rotate()
	second, later := m.encrypt(), m.Store
	m.deleteKey("k")
	m.restoreSnapshot(earlier)
	m.restoreSnapshot(later)
	m.Is(m.Write("keys/k/rotate", nil), "latest_version", 3)
	m.wantReadable(second)
}

func TestSnapshotBringsBackAReplacedKeyUnderAnotherName(t *testing.T) {
	m := newMount(t)
	old, snapshot := m.encrypt(), m.Store
	m.deleteKey("k")
	newer := m.encrypt()
	m.restoreSnapshot(snapshot)
	m.mustRunDue(0)
	m.wantReadable(newer)
	rs, err := m.Do(engine.List, "keys", nil)
	if err != nil || len(rs.Keys) != 2 || !strings.HasPrefix(rs.Keys[1], "k.restored-") {
		t.Fatalf("got %v, %v, want k and its predecessor", rs, err)
	}
	m.Is(m.Write("decrypt/"+rs.Keys[1], values{"ciphertext": old}), "plaintext", hello)

	m.deleteKey("k")
	m.restoreSnapshot(snapshot)
	m.wantReadable(old)
	m.deleteKey("k")
	if n := m.Keys(""); n != 0 {
		t.Errorf("got %d entries after the deletion of a key with two names, want 0", n)
	}
}
