package seal

import (
	"crypto/rand"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

func TestRotateSealKey(t *testing.T) {
	t.Parallel()
	s, old, next := newState(t, "c"), newKey(t), newKey(t)
	s.rotate(s.keyring(old))
	before := s.m.Keyring()
	sealed, err := s.keyring(old).Seal([]byte("secret"), nil)
	if err != nil {
		t.Fatal(err)
	}
	c := new(fsm.RotateSealKey)
	if c.Keys, err = (Keys{Current: old}).Reencrypt(rand.Reader, before.Keys, next); err != nil {
		t.Fatal(err)
	}
	if c.Next, err = next.NewDataKey(rand.Reader, "c", 2); err != nil {
		t.Fatal(err)
	}
	if r := s.apply(c); r.Code != fsm.Invalid || s.m.Keyring() != before {
		t.Errorf("below cluster version %d: got %+v, want a refusal without an effect", fsm.SealVersion, r)
	}
	s.apply(&fsm.SetClusterVersion{Version: fsm.SealVersion})
	if r := s.apply(c); r.Stale || r.Err() != nil {
		t.Fatalf("got %+v, want success", r)
	}
	if r := s.apply(c); !r.Stale {
		t.Errorf("a repetition: got %+v, want a stale result", r)
	}

	if got, err := s.keyring(next).Open(sealed, nil); err != nil || string(got) != "secret" {
		t.Errorf("with only the new key: got %q, %v, want the secret", got, err)
	}
	if _, err := s.keyring(old).Open(sealed, nil); err == nil {
		t.Error("the old key still opens the keyring")
	}
	if _, err := s.keyring(old).Mint(); err == nil {
		t.Error("a node that has missed the rotation adds a data key under the old seal key")
	}
	keys := Keys{Current: old}.WithPending(next).Following(s.m.Keyring())
	if replayed := keys.Following(before); keys.Current != next || replayed.Current != next || len(keys.Pending) != 0 {
		t.Error("the new key is not the current one, or replaying the log undoes the rotation")
	}
}

func TestFailedRotationsAreBounded(t *testing.T) {
	t.Parallel()
	keys := Keys{Current: newKey(t)}
	var last Key
	for range 2 * maxOtherKeys {
		last = newKey(t)
		keys = keys.WithPending(last)
	}
	if _, held := keys.Find(last.ID()); !held || len(keys.Pending) != maxOtherKeys {
		t.Errorf("got %d pending keys (the newest among them: %t), want the newest %d", len(keys.Pending), held, maxOtherKeys)
	}
}

func TestWrappedSealKey(t *testing.T) {
	t.Parallel()
	service, key := &fakeService{key: Key{1}}, newKey(t)
	w, err := renewedKeeper(t, service).WrapSealKey(key)
	if err != nil {
		t.Fatal(err)
	}
	other := NewKeeper(service, nil, rand.Reader)
	if got, err := other.UnwrapSealKey(t.Context(), w); err != nil || got != key {
		t.Errorf("on another node: got the error %v or another key", err)
	}
	w.ID = keyring.SealID{1}
	if _, err := other.UnwrapSealKey(t.Context(), w); err == nil {
		t.Error("a key with a wrong ID is accepted")
	}
}
