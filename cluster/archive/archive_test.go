package archive

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/s3test"
)

func inEachStore(t *testing.T, test func(*testing.T, Store)) {
	t.Run("folder", func(t *testing.T) { test(t, folderStore(t.TempDir())) })
	t.Run("S3", func(t *testing.T) {
		s := s3test.Start(t)
		target := &fsm.S3Target{
			Bucket: s.Bucket, Region: "us-east-1", Endpoint: s.URL, PathStyle: true, AccessKeyID: s3test.AccessKeyID,
		}
		store := must(OpenStore(fsm.ArchiveLocation{PathPrefix: "grove", S3: target}, s3test.SecretKey, nil))
		defer store.Close()
		test(t, store)
	})
}

func TestEveryMomentIsRestorable(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		h := startHistory(t, store)
		h.ship(3)
		mistake := h.moment()
		h.shipWithBase(2)
		h.elect()
		h.ship(2)
		h.restore(Target{Index: mistake.Index})
		h.ship(2)
		for moment := range h.hashes {
			for _, target := range []Target{
				{At: moment.At}, {At: moment.At.Add(time.Millisecond)}, {Timeline: moment.Timeline, Index: moment.Index},
			} {
				h.wantState(must(h.archive.Replay(t.Context(), target)), moment)
			}
		}
		h.wantState(must(h.archive.Replay(t.Context(), Target{})), h.moment())
		timelines := must(h.archive.Timelines(t.Context()))
		if len(timelines) != 2 || timelines[1].Spans[0].To != h.moment() {
			t.Fatalf("got %+v, want two timelines up to %v", timelines, h.moment())
		}
		c := must(h.archive.Replay(t.Context(), Target{Timeline: 1}))
		h.wantState(c, timelines[0].Spans[0].To)
		if !must(c.NextSpan(t.Context())) {
			t.Fatal("the cursor has not found the second timeline")
		}
		h.ship(1)
		h.check(c.Poll(t.Context()))
		h.wantState(c, h.moment())
	})
}

func TestAnIndexNamesItsEntryAndNotTheRestoreAfterIt(t *testing.T) {
	h, ctx := startHistory(t, folderStore(t.TempDir())), t.Context()
	first := h.moment()
	h.ship(1)
	archived := h.moment()
	h.restore(Target{Index: first.Index})
	restored := h.moment()
	h.wantState(must(h.archive.Replay(ctx, Target{Index: restored.Index})), archived)
	h.wantState(must(h.archive.Replay(ctx, Target{Index: restored.Index, Timeline: 2})), restored)
	h.wantState(must(h.archive.Replay(ctx, Target{Index: restored.Index, StoreEpoch: 1})), restored)

	h.write(1)
	lost := h.moment()
	h.restore(Target{Index: first.Index})
	if _, err := h.archive.Replay(ctx, Target{Index: lost.Index}); !errors.Is(err, ErrNoMoment) {
		t.Errorf("an entry that the archive lacks: got %v, want ErrNoMoment", err)
	}
}

func TestMomentsOutsideTheArchiveAreRefused(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	first := h.moment()
	h.ship(1)
	h.write(1)
	lost := h.moment()
	h.write(1)
	h.begin()
	for target, want := range map[Target]string{
		{At: lost.At}: "gap", {Index: lost.Index}: "gap",
		{At: first.At - 1}: "reaches from", {Index: 1000}: "reaches from", {Timeline: 2}: "reaches from",
	} {
		if _, err := h.archive.Replay(t.Context(), target); !errors.Is(err, ErrNoMoment) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", target, err, want)
		}
	}
	if got := must(h.archive.Timelines(t.Context())); len(got) != 1 || len(got[0].Spans) != 2 || !h.writer.End().AfterGap {
		t.Errorf("got %+v, want one timeline with a gap", got)
	}
}

func TestReplayComparesStateHashes(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.apply(&fsm.Checkpoint{})
	want := fsm.StateHash{Index: h.machine.Index(), Hash: h.hashes[h.moment()]}
	h.write(1)
	h.apply(&fsm.ConfirmCheckpoint{Majority: want})
	h.ship(1)
	c := must(h.archive.Replay(t.Context(), Target{}))
	if c.Verified() != want {
		t.Errorf("got %+v, want %+v", c.Verified(), want)
	}
	h.apply(&fsm.Checkpoint{})
	h.apply(&fsm.ConfirmCheckpoint{Majority: fsm.StateHash{Index: h.machine.Index()}})
	h.ship(1)
	for range 2 {
		if err := c.Poll(t.Context()); !errors.Is(err, ErrDiverged) {
			t.Errorf("got %v, want ErrDiverged", err)
		}
	}
}

func TestWhatOpensASnapshotOpensTheArchive(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	first, firstKey := h.moment(), h.openers.Key
	retired := h.addUnsealKeys()
	h.ship(1)
	beforeRotation := h.moment()
	present := h.addUnsealKeys()
	rotated := newSealKey()
	h.openers.Wrapped = keyring.WrappedKey{ID: rotated.ID(), Type: "test", EnvelopeKey: []byte{1}, Data: []byte{2}}
	h.useSealKey(rotated)
	for range 9 {
		h.ship(1)
	}
	unwrap := func(context.Context, keyring.WrappedKey) (seal.Key, error) { return rotated, nil }
	for _, keys := range []Keys{{Seal: []seal.Key{rotated}}, {Unseal: present[1:]}, {Unwrap: unwrap}} {
		a := h.open(keys)
		h.wantState(must(a.Replay(t.Context(), Target{})), h.moment())
		h.wantState(must(a.Replay(t.Context(), Target{At: first.At})), first)
	}
	for _, keys := range []Keys{{Seal: []seal.Key{firstKey}}, {Unseal: retired}} {
		a := h.open(keys)
		_, err := a.Replay(t.Context(), Target{})
		if d, ok := errors.AsType[*DamageError](err); !ok || !errors.Is(err, ErrLocked) || d.LastGood != beforeRotation {
			t.Errorf("keys from before the rotation: got %v, want ErrLocked after %v", err, beforeRotation)
		}
		h.wantState(must(a.Replay(t.Context(), Target{At: beforeRotation.At})), beforeRotation)
	}
	for want, keys := range map[string]Keys{
		"only 1 of 2": {Unseal: []string{present[0], present[0]}}, "malformed": {Unseal: []string{"x"}},
		"other seal keys": {Seal: []seal.Key{newSealKey()}},
	} {
		if _, err := Open(t.Context(), h.store, keys); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAnEscrowNeedsTheProofOfAMember(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	keys := h.addUnsealKeys()
	forged, recipient := Openers{Key: newSealKey()}, seal.Recipient{Keys: h.openers.Unseal[0].Keys}
	forged.Unseal = []UnsealOpener{{recipient, must(seal.Keys{Current: forged.Key}.Escrow(recipient.Keys.PublicKey))}}
	store := folderStore(t.TempDir())
	h.check(Create(t.Context(), store, forged))
	if _, err := Open(t.Context(), store, Keys{Unseal: keys}); !errors.Is(err, ErrLocked) {
		t.Errorf("got %v, want ErrLocked", err)
	}
}

// carelessStore ignores the condition of Create.
type carelessStore struct{ Store }

func (s carelessStore) Create(ctx context.Context, name string, data []byte) error {
	return errors.Join(s.Delete(ctx, name), s.Store.Create(ctx, name, data))
}

func TestAStoreWithoutConditionalWritesIsRefused(t *testing.T) {
	store := carelessStore{folderStore(t.TempDir())}
	if err := Create(t.Context(), store, Openers{Key: newSealKey()}); err == nil || !strings.Contains(err.Error(), "If-None-Match") {
		t.Errorf("got %v, want a refusal", err)
	}
	if _, err := Open(t.Context(), store, Keys{}); !errors.Is(err, ErrEmpty) {
		t.Errorf("got %v, want ErrEmpty", err)
	}
	h := startHistory(t, store.Store)
	h.check(h.archive.CheckWrites(t.Context()))
	if h.archive.store = store; !errors.Is(h.archive.CheckWrites(t.Context()), ErrUnconditional) {
		t.Error("the store passes once it has an archive")
	}
}

func TestAFormerWriterReplacesNoObjectInAStoreWithoutConditionalWrites(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.archive.store = carelessStore{h.store}
	former := h.writer
	h.elect()
	h.write(1)
	late := slices.Clone(h.pending)
	h.ship(1)
	h.ship(1)
	if err := former.Append(t.Context(), late, Mark{1}); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want that the name is taken", err)
	}
	if end, err := h.archive.Replay(t.Context(), Target{}); err != nil || end.Moment() != h.moment() {
		t.Errorf("got %v, want a replay to %v", err, h.moment())
	}
}

func TestPruningKeepsTheMomentsWithinTheRetention(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		h := startHistory(t, store)
		first := h.moment()
		h.shipWithBase(2)
		h.restore(Target{})
		h.shipWithBase(2)
		h.ship(2)
		for keep := first.At; keep <= h.now; keep = keep.Add(time.Second) {
			if must(h.archive.Prune(t.Context(), keep)) == 0 {
				continue
			}
			must(h.archive.Verify(t.Context()))
			for moment := range h.hashes {
				if moment.At >= keep {
					h.wantState(must(h.archive.Replay(t.Context(), Target{At: moment.At})), moment)
				}
			}
		}
		if _, err := h.archive.Replay(t.Context(), Target{At: first.At}); !errors.Is(err, ErrNoMoment) {
			t.Errorf("a pruned moment: got %v, want ErrNoMoment", err)
		}
		if got := must(h.archive.Verify(t.Context())); got != 4 {
			t.Errorf("%d objects remain, want a key file, a base and two of the chain", got)
		}
	})
}

func TestVerifyTellsAnUnfinishedPruningFromALoss(t *testing.T) {
	t.Parallel()
	h := startHistory(t, folderStore(t.TempDir()))
	h.ship(1)
	h.ship(1)
	h.shipWithBase(1)
	h.ship(1)
	cut := must(h.archive.listBases(t.Context()))[1]
	for number := uint64(1); number <= cut.number; number++ {
		h.check(h.store.Delete(t.Context(), chainName(number)))
		for keep, lost := range map[token.Instant]bool{cut.at: number == cut.number, cut.at - 1: number != cut.number-1} {
			_, err := h.archive.VerifyRetained(t.Context(), func() token.Instant { return keep })
			if (err != nil) != lost {
				t.Errorf("without %d objects, keeping %v: got %v, want a loss: %v", number, keep, err, lost)
			}
		}
	}
}

func TestPruningDoesNotRelyOnADamagedBase(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.shipWithBase(1)
	h.check(os.Truncate(h.store.URL(h.writer.end.Base), 100))
	if deleted := must(h.archive.Prune(t.Context(), h.now)); deleted != 0 {
		t.Errorf("%d objects were deleted, want none", deleted)
	}
	h.wantState(must(h.archive.Replay(t.Context(), Target{})), h.moment())
}

func TestTheChainCrossesFolders(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.writer.end.number = objectsPerFolder - 3
	h.begin()
	h.check(h.store.Delete(t.Context(), chainName(1)))
	h.ship(1)
	h.ship(1)
	h.shipWithBase(1)
	h.elect()
	h.ship(1)
	must(h.archive.Prune(t.Context(), h.now))
	h.wantState(must(h.archive.Replay(t.Context(), Target{})), h.moment())
	if got := must(h.store.List(t.Context(), chainFolder)); len(got) != 1 {
		t.Errorf("got the folders %v, want only the second", got)
	}
}
