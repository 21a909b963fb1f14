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
	if got := (Keys{Current: old}).With(next).Following(s.m.Keyring()); got.Current != next {
		t.Error("the new key is not the current one")
	}
}

// TestReplayKeepsTheNewestKey covers a node that sees only the second of two quick rotations, and the
// first when it replays its log.
func TestReplayKeepsTheNewestKey(t *testing.T) {
	t.Parallel()
	first, second, third := newKey(t), newKey(t), newKey(t)
	after := func(k Key, generation uint32) *keyring.Ring {
		return &keyring.Ring{SealKey: keyring.RotatedKey{ID: k.ID(), Generation: generation}}
	}
	keys := Keys{Current: first}.With(second).With(third).Following(after(third, 2)).Following(after(second, 1))
	if keys.Current != third || len(keys.Others) != 2 {
		t.Errorf("got generation %d and %d other keys, want the key of generation 2 and both earlier ones", keys.Generation, len(keys.Others))
	}
}

func TestFailedRotationsAreBounded(t *testing.T) {
	t.Parallel()
	keys := Keys{Current: newKey(t)}
	var last Key
	for range 2 * maxOtherKeys {
		last = newKey(t)
		keys = keys.With(last)
	}
	if _, held := keys.Find(last.ID()); !held || len(keys.Others) != maxOtherKeys {
		t.Errorf("got %d other keys (the newest among them: %t), want the newest %d", len(keys.Others), held, maxOtherKeys)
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
