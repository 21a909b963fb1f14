package archive

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/cluster/seal"
)

// writeAs begins a timeline of a successor.
func (h *history) writeAs(s Successor) *Writer {
	w := must(h.archive.NewWriter(h.Context(), WriterConfig{Tenure: s.Tenure, TempDir: h.TempDir()}))
	h.check(w.SetKeys(h.Context(), s.Openers))
	h.check(w.Begin(h.Context(), h.machine.Freeze(), Mark{}, 0))
	return w
}

func (h *history) remove(pattern string) {
	for _, file := range must(filepath.Glob(h.store.URL(pattern))) {
		h.check(os.Remove(file))
	}
}

func (h *history) wantReplaced(t Tenure, successor string) {
	h.Helper()
	_, err := CheckTenure(h.Context(), h.store, t)
	if replaced, ok := errors.AsType[*ReplacedError](err); !ok || replaced.Successor != successor {
		h.Errorf("got %v, want %s to be replaced by %s", err, t.Cluster, successor)
	}
}

func TestOneClusterWritesAtATime(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		h, ctx := startHistory(t, store), t.Context()
		deposed := h.writer
		h.elect()
		h.ship(1)
		if err := deposed.Append(ctx, nil, Mark{}); !errors.Is(err, fs.ErrExist) {
			t.Errorf("a deposed leader: got %v, want a conflict", err)
		}
		if _, err := h.archive.NewWriter(ctx, WriterConfig{Tenure: Tenure{"b", 2000, newSealKey()}}); !errors.Is(err, ErrForeign) {
			t.Errorf("a second cluster: got %v, want ErrForeign", err)
		}
		b := h.succeed("b")
		if err := h.writer.Append(ctx, nil, Mark{}); !errors.Is(err, fs.ErrExist) {
			t.Errorf("the replaced primary: got %v, want a conflict", err)
		}
		h.wantReplaced(h.tenure, "b")
		h.writeAs(b)
		if got := must(h.open(Keys{Seal: []seal.Key{b.Openers.Key}}).Replay(ctx, Target{})).Moment(); got.Timeline != 2 {
			t.Errorf("got %v, want the timeline of the successor", got)
		}
		h.succeed("c")
		if _, replaced := errors.AsType[*ReplacedError](h.archive.TakeOver(ctx, b)); !replaced {
			t.Error("an earlier tenure has taken the archive over from a later one")
		}
	})
}

func TestAPrimaryFindsItsSuccessorInWhateverTheStoreHasKept(t *testing.T) {
	for name, damage := range map[string]func(h *history, last uint64){
		"only the claim": func(h *history, _ uint64) { h.remove("log/*/*"); h.remove("key/*") },
		"only the last object": func(h *history, last uint64) {
			for number := range last {
				h.remove(chainName(number))
			}
			h.remove("claim/*")
			h.remove("key/*")
		},
		"an end that is damaged": func(h *history, last uint64) {
			h.remove("claim/*")
			h.check(os.Truncate(h.store.URL(chainName(last)), 20))
			h.check(h.store.Create(h.Context(), chainName(last+5000), []byte("junk")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := startHistory(t, folderStore(t.TempDir()))
			w := h.writeAs(h.succeed("b"))
			h.check(w.SetKeys(t.Context(), Openers{Key: newSealKey()}))
			h.check(errors.Join(w.Append(t.Context(), nil, Mark{}), w.Append(t.Context(), nil, Mark{})))
			damage(h, w.end.number)
			h.wantReplaced(h.tenure, "b")
		})
	}
}

func TestAHandoverAnswersOneClaimForOneTenure(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		ctx, key := t.Context(), newSealKey()
		ended, successor := Tenure{"a", 1, key}, Tenure{"b", 5, key}
		if err := errors.Join(store.Init(ctx), Claim(ctx, store, successor), HandOver(ctx, store, ended, successor)); err != nil {
			t.Fatal(err)
		}
		for _, tc := range []struct {
			name             string
			ended, successor Tenure
			want             bool
		}{
			{"the same", ended, successor, true},
			{"a later claim", ended, Tenure{"b", 6, key}, false},
			{"another tenure", Tenure{"a", 2, key}, successor, false},
			{"another cluster", Tenure{"c", 1, key}, successor, false},
			{"another archive", Tenure{"a", 1, newSealKey()}, successor, false},
		} {
			if got, err := HasHandover(ctx, store, tc.ended, tc.successor); got != tc.want || err != nil {
				t.Errorf("%s: got %v, %v, want %v", tc.name, got, err, tc.want)
			}
		}
		if got, err := LaterClaim(ctx, store, ended); got != successor || err != nil {
			t.Errorf("got the claim of %q, %v, want that of the successor", got.Cluster, err)
		}
	})
}

func TestAStrangerCannotStopThePrimary(t *testing.T) {
	h, ctx := startHistory(t, folderStore(t.TempDir())), t.Context()
	h.ship(1)
	stranger := Tenure{"stranger", 1 << 62, newSealKey()}
	forger := &Writer{archive: h.archive, cfg: WriterConfig{Tenure: stranger}, key: newSealKey(), end: h.writer.end}
	h.check(errors.Join(Claim(ctx, h.store, stranger), forger.Append(ctx, nil, Mark{})))
	if end, err := CheckTenure(ctx, h.store, h.tenure); err != nil || end.Index != h.machine.Index() || end.SealKey != h.openers.Key.ID() {
		t.Errorf("got %+v, %v, want the end of the primary's log", end, err)
	}
	if got := must(h.archive.LatestRival(ctx, h.tenure)); got != (Tenure{}) {
		t.Errorf("got the rival %s, want none", got.Cluster)
	}
	if _, err := CheckTenure(ctx, h.store, Tenure{"elsewhere", 1, newSealKey()}); !isDamage(err) {
		t.Errorf("the writer of another archive: got %v, want damage", err)
	}
}

func TestALaterTenureOutlastsTheLossOfItsObjects(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.writeAs(h.succeed("b"))
	again := h.tenure
	again.Since = h.succeed("c").Tenure.Since + 1
	if _, err := CheckTenure(t.Context(), h.store, again); !errors.Is(err, ErrUnclaimed) {
		t.Errorf("got %v, want ErrUnclaimed", err)
	}
}

func TestAPromotionSupersedesTheKeyOfThePredecessor(t *testing.T) {
	h, ctx := startHistory(t, folderStore(t.TempDir())), t.Context()
	first := h.openers.Key
	if must(h.archive.IsSuperseded(ctx, first.ID())) {
		t.Error("the only key is superseded")
	}
	s := h.succeed("b")
	h.writeAs(s)
	if _, err := h.open(Keys{Seal: []seal.Key{first}}).End(ctx); !errors.Is(err, ErrLocked) {
		t.Errorf("got %v, want ErrLocked", err)
	}
	if !must(h.archive.IsSuperseded(ctx, first.ID())) || must(h.archive.IsSuperseded(ctx, s.Openers.Key.ID())) {
		t.Error("want only the first key to be superseded")
	}
}
