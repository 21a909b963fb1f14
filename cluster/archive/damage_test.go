package archive

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
)

// eventfulHistory has two timelines, a base within one, unseal keys and a rotation of the seal key.
func eventfulHistory(t *testing.T) (h *history, unsealKeys []string, files []string) {
	h = startHistory(t, folderStore(t.TempDir()))
	unsealKeys = h.addUnsealKeys()
	h.ship(2)
	h.shipWithBase(1)
	h.useSealKey(newSealKey())
	h.ship(1)
	h.restore(Target{})
	h.ship(1)
	h.ship(1)
	for _, pattern := range []string{"log/*/*", "base/*", "key/*"} {
		files = append(files, must(filepath.Glob(h.store.URL(pattern)))...)
	}
	return h, unsealKeys, files
}

func TestDamageIsNamedAndNeverGivesAWrongState(t *testing.T) {
	h, unsealKeys, files := eventfulHistory(t)
	lastObject, laterBase := h.store.URL(chainName(h.writer.end.number)), must(h.archive.listBases(t.Context()))[1]
	for i, file := range files {
		intact := must(os.ReadFile(file))
		flip := func(at int) []byte { return slices.Concat(intact[:at], []byte{^intact[at]}, intact[at+1:]) }
		for kind, content := range map[string][]byte{
			"missing": nil, "empty": {}, "truncated": intact[:len(intact)-1], "extended": append(slices.Clone(intact), 0),
			"altered": flip(len(intact) / 2), "of another claim": flip(prefixLength + 5), "of another key": flip(prefixLength - 1), "of another version": flip(len(objectMagic)),
			"swapped": must(os.ReadFile(files[(i+1)%len(files)])),
		} {
			h.check(os.Remove(file))
			if content != nil {
				h.check(os.WriteFile(file, content, 0o600))
			}
			a := h.open(Keys{Unseal: unsealKeys, Seal: []seal.Key{h.openers.Key}})
			// Without these the store looks like one in which they have not been written yet.
			traceless := content == nil &&
				(file == lastObject || file == h.store.URL(laterBase.String()) || strings.Contains(file, "/key/"))
			if _, err := a.Verify(t.Context()); !traceless && (err == nil || !strings.Contains(err.Error(), file)) {
				t.Errorf("%s is %s: Verify returns %v", file, kind, err)
			}
			if !(traceless && file == lastObject) {
				h.wantStatesOrDamage(a, file, kind)
			}
			h.check(os.WriteFile(file, intact, 0o600))
		}
	}
}

// wantStatesOrDamage replays to every moment. An error must name the file, and a moment that is restorable.
func (h *history) wantStatesOrDamage(a *Archive, file, kind string) {
	for moment := range h.hashes {
		c, err := a.Replay(h.Context(), Target{At: moment.At})
		d, damaged := errors.AsType[*DamageError](err)
		switch {
		case err == nil:
			h.wantState(c, moment)
		case !damaged || d.Object != file:
			h.Errorf("%s is %s: a replay to %v returns %v", file, kind, moment, err)
		case d.LastGood != fsm.ArchiveMoment{}:
			good := Target{Timeline: d.LastGood.Timeline, Index: d.LastGood.Index}
			h.wantState(must(a.Replay(h.Context(), good)), d.LastGood)
		case !strings.Contains(file, "000000000001"):
			h.Errorf("%s is %s: %v has no good moment", file, kind, err)
		}
	}
}

func TestTimelinesListOnlyTheMomentsThatALostObjectLeavesRestorable(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.ship(2)
	h.ship(1)
	h.shipWithBase(1)
	h.ship(1)
	h.ship(1)
	h.write(1)
	h.begin()
	h.ship(1)
	for number := uint64(1); number < h.writer.end.number; number++ {
		file := h.store.URL(chainName(number))
		h.check(os.Rename(file, file+"~"))
		spans := must(h.archive.Timelines(t.Context()))
		for m := range h.hashes {
			listed := len(spans) > 0 && slices.ContainsFunc(spans[0].Spans, func(s fsm.ArchiveSpan) bool {
				return s.From.Index <= m.Index && m.Index <= s.To.Index
			})
			if _, err := h.archive.Replay(t.Context(), Target{Index: m.Index}); listed != (err == nil) {
				t.Errorf("without object %d, a replay to %v returns %v, but the list is %+v", number, m, err, spans)
			}
		}
		h.check(os.Rename(file+"~", file))
	}
}

func TestObjectsThatHaveChangedPlacesAreRefused(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.ship(1)
	lastGood := h.moment()
	for range 3 {
		h.ship(1)
	}
	first, second := h.store.URL(chainName(3)), h.store.URL(chainName(4))
	h.check(errors.Join(os.Rename(first, first+"~"), os.Rename(second, first), os.Rename(first+"~", second)))
	_, err := h.archive.Replay(t.Context(), Target{})
	if d, ok := errors.AsType[*DamageError](err); !ok || d.Object != first || d.LastGood != lastGood {
		t.Errorf("got %v, want damage of %s after %v", err, first, lastGood)
	}
}

func TestAnObjectOfAnotherHistoryIsRefused(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.ship(1)
	file := h.store.URL(chainName(2))
	forked := must(os.ReadFile(file))
	h.check(os.Remove(file))
	h.elect()
	h.ship(1)
	h.ship(1)
	h.check(os.WriteFile(file, forked, 0o600))
	if _, err := h.archive.Replay(t.Context(), Target{}); !isDamage(err) || !strings.Contains(err.Error(), file) {
		t.Errorf("got %v, want damage that names %s", err, file)
	}
}

func TestAMissingKeyFileIsNotTakenForWrongKeys(t *testing.T) {
	h, unsealKeys, _ := eventfulHistory(t)
	for _, file := range must(filepath.Glob(h.store.URL("key/*-unseal-*"))) {
		h.check(os.Remove(file))
	}
	_, err := Open(t.Context(), h.store, Keys{Unseal: unsealKeys})
	if want := h.store.URL("key/*-unseal-*"); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error that names %s", err, want)
	}
}

// lateDeletes is a store whose deletions time out, and take effect when the test says so.
type lateDeletes struct {
	Store
	pending []string
}

func (s *lateDeletes) Delete(_ context.Context, name string) error {
	s.pending = append(s.pending, name)
	return context.DeadlineExceeded
}

func TestNoAbandonedCallDeletesARenewedKeyFile(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		h, ctx, hanging := startHistory(t, store), t.Context(), &lateDeletes{Store: store}
		name := h.openers.files()[0].name()
		h.check(store.Delete(ctx, keyFolder+"/"+name))
		h.check(store.Create(ctx, keyFolder+"/"+name, []byte("altered")))
		former := &Writer{archive: &Archive{store: hanging}}
		_ = former.RenewKeyFiles(ctx, h.openers) // the next writer tries again
		h.check(h.writer.RenewKeyFiles(ctx, h.openers))
		for _, late := range hanging.pending {
			h.check(store.Delete(ctx, late))
		}
		if _, err := h.archive.readKeyFile(ctx, name); err != nil {
			t.Errorf("got %v, want the renewed file", err)
		}
	})
}

func TestAFollowerNoticesTheLossOfTheLastObject(t *testing.T) {
	h := startHistory(t, folderStore(t.TempDir()))
	h.ship(1)
	c := must(h.archive.Replay(t.Context(), Target{}))
	h.check(h.store.Delete(t.Context(), chainName(2)))
	if err := c.Advance(t.Context(), Target{}, Hooks{}); !errors.Is(err, errMissing) {
		t.Errorf("got %v, want a missing object", err)
	}
}

func TestObjectsRevealNoNameAndNoKey(t *testing.T) {
	h, _, _ := eventfulHistory(t)
	successor := h.succeed("payroll-site").Openers
	for _, file := range slices.Concat(must(filepath.Glob(h.store.URL("log/*/*"))), must(filepath.Glob(h.store.URL("[^l]*/*")))) {
		content := append(must(os.ReadFile(file)), file...)
		for _, secret := range [][]byte{[]byte("payroll"), []byte("GROVESNP"), h.openers.Key[:], successor.Key[:],
			h.openers.Unseal[0].Authenticator, h.tenure.ClaimKey[:]} {
			if bytes.Contains(content, secret) {
				t.Errorf("%s contains %q", file, secret)
			}
		}
	}
}

// FuzzFormats feeds each parser, also the one behind the encryption.
func FuzzFormats(f *testing.F) {
	key := seal.Key{1}
	valid := &object{
		number: 2, key: key, Position: Position{Span: 1, To: fsm.ArchiveMoment{Index: 1}},
		Entries: []Entry{{Index: 1, Data: []byte{1}}},
	}
	f.Add(must(valid.encode()))
	f.Add(must(cbor.Marshal(valid)))
	f.Add(must(new(linkFile(key, key)).encode()))
	f.Add([]byte("000000000001-2-3-ABC"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if o, err := decodeObject(key, valid.number, data); err == nil && o.Position != valid.Position {
			t.Errorf("a forged object decrypts to %+v", o)
		}
		if o, err := decode[object](data); err == nil && o.check() == nil {
			t.Errorf("%+v is valid without a number", o)
		}
		if file, err := decode[keyFile](data); err == nil {
			if _, err := decodeKeyFile(file.name(), must(file.encode())); err != nil {
				t.Errorf("%+v does not survive its encoding: %v", file, err)
			}
		}
		decodeKeyFile("name", data)
		if b, ok := parseBaseName(string(data)); ok && b.String() != "base/"+string(data) {
			t.Errorf("%q is parsed as %v", data, b)
		}
	})
}
