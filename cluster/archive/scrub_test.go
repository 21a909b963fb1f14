package archive

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// countingStore counts the bytes and the key files that it returns.
type countingStore struct {
	Store
	read, keyFiles atomic.Int64
}

func (s *countingStore) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := s.Store.Get(ctx, name)
	if s.read.Add(int64(len(data))); strings.HasPrefix(name, keyFolder) {
		s.keyFiles.Add(1)
	}
	return data, err
}

func TestAScrubNamesEachDamagedObjectSinceTheNewestBase(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		h, ctx := startHistory(t, store), t.Context()
		h.ship(1)
		h.shipWithBase(1)
		names := []string{h.writer.end.Base, chainName(3), chainName(4), chainName(5)}
		h.ship(1)
		h.ship(1)
		h.check(store.Delete(ctx, must(h.archive.listBases(ctx))[0].String()))
		scrub := h.writer.Scrub(NewScrubber(time.Now))
		for _, name := range names {
			intact := must(store.Get(ctx, name))
			altered := slices.Clone(intact)
			altered[len(altered)-1]++
			for kind, content := range map[string][]byte{"truncated": intact[:len(intact)-1], "altered": altered, "missing": nil} {
				h.check(scrub(ctx, false))
				if h.check(store.Delete(ctx, name)); content != nil {
					h.check(store.Create(ctx, name, content))
				}
				d, damaged := errors.AsType[*DamageError](scrub(ctx, false))
				// A replay would need the earlier base in place of a missing one.
				if !damaged || d.Object != store.URL(name) && (content != nil || name != names[0]) {
					t.Errorf("%s is %s: got %v", name, kind, d)
				}
				h.check(errors.Join(store.Delete(ctx, name), store.Create(ctx, name, intact)))
			}
		}
	})
}

func TestAScrubRefusesAnObjectOfAnotherHistory(t *testing.T) {
	for _, later := range []int{0, 1} {
		h, ctx := startHistory(t, folderStore(t.TempDir())), t.Context()
		h.ship(1)
		forked := must(h.store.Get(ctx, chainName(2)))
		h.remove(chainName(2))
		h.elect()
		for range 1 + later {
			h.ship(1)
		}
		h.remove(chainName(2))
		h.check(h.store.Create(ctx, chainName(2), forked))
		if err := h.writer.Scrub(NewScrubber(time.Now))(ctx, false); !isDamage(err) {
			t.Errorf("with %d later objects: got %v, want damage", later, err)
		}
	}
}

func TestAScrubDoesNotReadUnchangedObjectsAgain(t *testing.T) {
	store := &countingStore{Store: folderStore(t.TempDir())}
	h, s := startHistory(t, store), NewScrubber(time.Now)
	for range 5 {
		h.ship(1)
	}
	h.check(h.writer.Scrub(s)(t.Context(), false))
	h.ship(1)
	want := len(must(store.Get(t.Context(), chainName(1)))) + len(must(store.Get(t.Context(), chainName(7))))
	store.read.Store(0)
	if h.check(h.writer.Scrub(s)(t.Context(), false)); store.read.Load() != int64(want) {
		t.Errorf("read %d bytes, want the %d of the new object and the one that names the base", store.read.Load(), want)
	}
}

// rottingStore alters the object with the name rotten, and lists it as unchanged.
type rottingStore struct {
	Store
	rotten string
}

func (s *rottingStore) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := s.Store.Get(ctx, name)
	if name == s.rotten && err == nil {
		data[len(data)-1]++
	}
	return data, err
}

// interruptedStore ends a request when it reads an object.
type interruptedStore struct {
	Store
	name      string
	interrupt func()
}

func (s *interruptedStore) Get(ctx context.Context, name string) ([]byte, error) {
	if name == s.name {
		s.interrupt()
	}
	return s.Store.Get(ctx, name)
}

func TestAScrubFindsDamageThatNoListingShows(t *testing.T) {
	for name, tc := range map[string]struct {
		timedOut bool // the request before the damage
		after    time.Duration
		reread   bool
		found    bool
	}{
		"on request":                      {false, 0, true, true},
		"on the repeat of a request":      {true, 0, true, true},
		"not without a request":           {false, time.Hour, false, false},
		"without a request after one day": {false, maxScrubAge + time.Second, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			first, timeOut := context.WithCancel(t.Context())
			defer timeOut()
			store, now := &rottingStore{Store: folderStore(t.TempDir())}, time.Now()
			interrupted := &interruptedStore{Store: store, interrupt: timeOut}
			h := startHistory(t, interrupted)
			h.ship(1)
			h.ship(1)
			if tc.timedOut {
				interrupted.name = chainName(3)
			}
			scrub := h.writer.Scrub(NewScrubber(func() time.Time { return now }))
			if err := scrub(first, true); (err != nil) != tc.timedOut {
				t.Fatalf("the first request: got %v", err)
			}
			store.rotten, now = chainName(2), now.Add(tc.after)
			if err := scrub(t.Context(), tc.reread); isDamage(err) != tc.found {
				t.Errorf("got %v, want damage: %v", err, tc.found)
			}
		})
	}
}

func TestAScrubReadsOnlyTheKeyFilesThatTheEndNeeds(t *testing.T) {
	store := &countingStore{Store: folderStore(t.TempDir())}
	h := startHistory(t, store)
	h.addUnsealKeys()
	var reads []int64
	for range 2 {
		for range 5 {
			h.shipWithBase(0)
			h.useSealKey(newSealKey())
			h.ship(1)
		}
		store.keyFiles.Store(0)
		h.check(h.writer.Scrub(NewScrubber(time.Now))(t.Context(), true))
		reads = append(reads, store.keyFiles.Load())
	}
	if want := []int64{1, 1}; !slices.Equal(reads, want) {
		t.Errorf("after 5 and 10 rotations: read %v key files, want %v", reads, want)
	}
}
