package seal

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"testing"
)

// startWith opens a file with the seals of one start, as a node does, and returns what the node stores.
func startWith(t *testing.T, file []byte, active Service, disabled ...Service) (*Keeper, []byte, error) {
	t.Helper()
	k, content := NewKeeper(active, disabled, rand.Reader), file
	var err error
	if f := ParseFile(file); f.Envelope != nil {
		if content, err = k.UnsealFile(t.Context(), "purpose", f); err != nil {
			return nil, nil, err
		}
	}
	var stored []StoredKey
	err = json.Unmarshal(content, &stored)
	k.LoadFormerKeys(stored)
	if err := errors.Join(err, k.Renew(t.Context())); err != nil {
		t.Fatal(err)
	}
	return k, storedBy(t, k), nil
}

func storedBy(t *testing.T, k *Keeper) []byte {
	t.Helper()
	file, err := k.SealCredentials("purpose", func(keys []StoredKey) ([]byte, error) { return json.Marshal(keys) })
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestFormerSealsOpenUntilTheyEnd(t *testing.T) {
	t.Parallel()
	a, b, c := &fakeService{key: Key{1}}, &fakeService{key: Key{2}}, &fakeService{key: Key{3}}
	k, file := new(Keeper), []byte("null")
	for _, step := range []struct {
		name     string
		active   Service
		disabled []Service
		former   int
	}{
		{"the first seal", a, nil, 0},
		{"a restart", a, nil, 0},
		{"a second seal", b, []Service{a}, 1},
		{"a third seal", c, []Service{b}, 2},
		{"back to the first", a, nil, 2},
		{"back to the third, with a disabled block", c, []Service{a}, 2},
		{"no seal", nil, []Service{c}, 3},
		{"the second after no seal", b, nil, 2},
		{"the first again", a, nil, 2},
	} {
		var err error
		if k, file, err = startWith(t, file, step.active, step.disabled...); err != nil {
			t.Fatalf("%s: got %v, want a start", step.name, err)
		}
		if got := k.FormerSeals(); len(got) != step.former {
			t.Errorf("%s: got the former seals %q, want %d", step.name, got, step.former)
		}
	}
	known := EnvelopeOf(file).WrappedKey
	if err := k.EndFormerSeals(t.Context()); err != nil || k.HasKeyOf(known) {
		t.Fatalf("got %v, want a new envelope key", err)
	}
	for service, opens := range map[*fakeService]bool{a: true, b: false, c: false} {
		if _, _, err := startWith(t, storedBy(t, k), service); (err == nil) != opens {
			t.Errorf("the seal %d after the end: got %v, want a start: %t", service.key[0], err, opens)
		}
	}
}

func TestHasOtherKeyThan(t *testing.T) {
	t.Parallel()
	service := &fakeService{key: Key{1}}
	k := renewedKeeper(t, service)
	same, other := renewedKeeper(t, service).key.Load(), renewedKeeper(t, &fakeService{key: Key{2}}).key.Load()
	if k.HasOtherKeyThan(t.Context(), same.wrapped) || !k.HasOtherKeyThan(t.Context(), other.wrapped) {
		t.Error("got a difference from the same seal or none from another, want the opposite")
	}
	if service.encryptOnly = true; k.HasOtherKeyThan(t.Context(), same.wrapped) {
		t.Error("with a failing service: got a difference, want none")
	}
}

func TestRewrapKeepsTheWayBack(t *testing.T) {
	t.Parallel()
	service := &fakeService{key: Key{1}}
	k := renewedKeeper(t, service)
	var file []byte
	store := func() error { file = storedBy(t, k); return nil }
	for _, step := range []struct {
		key    byte
		former int
	}{{1, 0}, {2, 1}, {2, 1}, {1, 1}} {
		service.key = Key{step.key}
		if err := errors.Join(k.Rewrap(t.Context(), store), k.TestService(t.Context())); err != nil {
			t.Fatal(err)
		}
		if got := k.FormerSeals(); len(got) != step.former {
			t.Errorf("with the key %d: got the former seals %q, want %d", step.key, got, step.former)
		}
		for _, key := range []Key{{1}, {step.key}} {
			if _, _, err := startWith(t, file, &fakeService{key: key}); err != nil {
				t.Errorf("with the key %d: got %v, want a start with the key %d", step.key, err, key[0])
			}
		}
	}
}

func TestRewrapThatIsNotStoredKeepsTheCheckFailing(t *testing.T) {
	t.Parallel()
	service, full := &fakeService{key: Key{1}}, errors.New("the disk is full")
	k := renewedKeeper(t, service)
	service.key = Key{2}
	if err := k.Rewrap(t.Context(), func() error { return full }); !errors.Is(err, full) {
		t.Errorf("got %v, want %v", err, full)
	}
	if k.TestService(t.Context()) == nil {
		t.Error("got a passing check, want a failure for the key on disk")
	}
}
