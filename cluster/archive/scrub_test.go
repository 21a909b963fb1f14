package archive

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// countingStore counts the bytes that it returns.
type countingStore struct {
	Store
	read atomic.Int64
}

func (s *countingStore) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := s.Store.Get(ctx, name)
	s.read.Add(int64(len(data)))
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

// rottingStore alters the object with the name rotten, and lists it as unchanged. Each read takes the time delay.
type rottingStore struct {
	Store
	rotten string
	delay  time.Duration
	clock  atomic.Int64
}

func (s *rottingStore) now() time.Time { return time.Unix(0, s.clock.Load()) }

func (s *rottingStore) Get(ctx context.Context, name string) ([]byte, error) {
	s.clock.Add(int64(s.delay))
	data, err := s.Store.Get(ctx, name)
	if name == s.rotten && err == nil {
		data[len(data)-1]++
	}
	return data, err
}

func TestAScrubFindsDamageThatNoListingShows(t *testing.T) {
	for name, tc := range map[string]struct {
		delay, after  time.Duration
		reread, found bool
	}{
		"on request":                      {0, 0, true, true},
		"not soon after a slow pass":      {time.Second, slowPassAge / 2, true, false},
		"on a later request":              {time.Second, slowPassAge, true, true},
		"not without a request":           {0, time.Hour, false, false},
		"without a request after one day": {0, maxScrubAge + time.Second, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			store := &rottingStore{Store: folderStore(t.TempDir()), delay: tc.delay}
			h := startHistory(t, store)
			h.ship(1)
			h.ship(1)
			scrub := h.writer.Scrub(NewScrubber(store.now))
			h.check(scrub(t.Context(), false))
			store.rotten = chainName(2)
			store.clock.Add(int64(tc.after))
			if err := scrub(t.Context(), tc.reread); isDamage(err) != tc.found {
				t.Errorf("got %v, want damage: %v", err, tc.found)
			}
		})
	}
}
