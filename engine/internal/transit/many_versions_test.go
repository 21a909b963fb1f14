package transit

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
)

// copyFirstVersion gives the key further versions, which can be described but not opened.
func (m *testMount) copyFirstVersion(from, to int) {
	folder := versionPrefix + string(m.Store.Find(namePrefix+"k").Value) + "/"
	first := m.Store.Find(folder + padded(1))
	for n := from; n <= to; n++ {
		m.Store = m.Store.Put(folder+padded(n), first)
	}
}

func TestHourlyRotationGoesOnAfterAYear(t *testing.T) {
	const hours = 365 * 24
	m := newMount(t)
	m.Write("keys/k", values{"auto_rotate_period": time.Hour})
	oldest := m.encrypt()
	m.copyFirstVersion(2, hours)
	m.mustRunDue(time.Hour)
	latest := m.encrypt()
	if !strings.HasPrefix(latest, "vault:v8761:") {
		t.Errorf("got the ciphertext %s, want one of version 8761", latest)
	}
	m.wantReadable(oldest, latest)

	const first = 8500
	m.Write("keys/k/config", values{"min_decryption_version": int64(first), "min_encryption_version": int64(first)})
	m.Write("keys/k/trim", values{"min_available_version": int64(first)})
	var trim fsm.Transact
	if m.Last.Into(&trim); len(trim.Writes) > fsm.MaxTransactionItems {
		t.Errorf("the trim has %d writes, want at most %d", len(trim.Writes), fsm.MaxTransactionItems)
	}
	var left []string
	m.Store.Walk(versionPrefix, func(key string, _ storage.Entry) bool {
		left = append(left, key)
		return true
	})
	if want := hours + 2 - first; len(left) != want || !strings.HasSuffix(left[0], padded(first)) {
		t.Errorf("got %d versions from %s, want %d from %d", len(left), left[0], want, first)
	}
	m.wantReadable(latest)
}

func TestBackupWithManyVersionsIsRestored(t *testing.T) {
	const count = 4200
	m := newMount(t)
	m.Write("keys/k", values{"exportable": true, "allow_plaintext_backup": true})
	rq := m.Request(engine.Write, "", values{"name": "k"})
	rotateOften := func(ctx context.Context, _ *engine.Request, k *key) (*engine.Response, error) {
		for k.Latest < count {
			if err := m.backend.rotate(ctx, k); err != nil {
				return nil, err
			}
		}
		return nil, k.save()
	}
	if _, err := m.Serve(m.Context(), rq, m.backend.withKey(rotateOften)); err != nil {
		t.Fatal(err)
	}
	ciphertext, backup := m.encrypt(), m.backUp("k")
	m.deleteKey("k")
	m.Write("restore/k", values{"backup": backup})
	m.wantReadable(ciphertext)
}

func TestOnlyElementsCountAsValues(t *testing.T) {
	for text, want := range map[string]int{
		`{"a":1,"b_c":2,"D":3}`: 1, `[{},{},null]`: 3, `["a","b","c"]`: 3, `{"1":{},"2":{},"3":{}}`: 3,
	} {
		if got := countValues([]byte(text)); got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}

func TestLongestNameFitsIntoTheStorage(t *testing.T) {
	m := newMount(t)
	m.Write("keys/"+strings.Repeat("n", maxNameLength), nil)
	for key := range m.Store.All {
		if err := storage.CheckKey(key); err != nil {
			t.Error(err)
		}
	}
}

func TestNoBackupHasMoreVersionsThanARestoreTakes(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", values{"exportable": true, "allow_plaintext_backup": true})
	m.copyFirstVersion(maxRestoredVersions+1, maxRestoredVersions+1)
	m.Refused(fsm.Invalid, "more than 20000 versions", engine.Read, "backup/k", nil)
}

func TestKeysReserveMemoryToBeShown(t *testing.T) {
	full := errors.New("no memory")
	describe := func(ctx context.Context, _ *engine.Request, k *key) (*engine.Response, error) { return k.describe(ctx) }
	m := newMount(t)
	m.Write("keys/k", values{"type": "ecdsa-p256", "exportable": true, "allow_plaintext_backup": true})
	serve := func(handler engine.Handler) error {
		rq := m.Request(engine.Read, "", values{"name": "k", "type": "signing-key"})
		rq.Client.Reserve = func(int64) error { return full }
		_, err := m.Serve(m.Context(), rq, handler)
		return err
	}
	for name, handler := range map[string]engine.Handler{
		"read": m.backend.withKey(describe), "backup": m.backend.withKey(m.backend.backUp), "export": m.backend.export,
	} {
		if err := serve(handler); err != full {
			t.Errorf("%s: got %v, want %v", name, err, full)
		}
	}
}

func TestChainsOfOtherVersionsRefuseNoChain(t *testing.T) {
	m := newMount(t)
	m.Write("keys/k", values{"type": "ed25519"})
	folder := versionPrefix + string(m.Store.Find(namePrefix+"k").Value) + "/"
	large := m.Store.Find(folder + padded(1))
	large.Value = make([]byte, 64<<10)
	for n := range 1000 {
		m.Store = m.Store.Put(folder+padded(2+n), large)
	}
	m.refuses("certificate_chain: ", "keys/k/set-certificate", values{"version": int64(1), "certificate_chain": "x"})
}
