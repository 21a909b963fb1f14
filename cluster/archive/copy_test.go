package archive

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
)

// copiedHistory is a history with a Copy.
type copiedHistory struct {
	*history
	dir  string
	copy *Copy
}

func startCopied(t *testing.T) *copiedHistory {
	h := &copiedHistory{history: startHistory(t, folderStore(t.TempDir())), dir: filepath.Join(t.TempDir(), "copy")}
	h.ship(2)
	h.ship(2)
	h.restart()
	h.check(h.update())
	return h
}

func (h *copiedHistory) keys() Keys    { return Keys{Seal: []seal.Key{h.openers.Key}} }
func (h *copiedHistory) restart()      { h.copy = must(OpenCopy(h.Context(), h.dir, h.keys())) }
func (h *copiedHistory) update() error { return h.copy.Update(h.Context(), h.archive, true) }

func (h *copiedHistory) files(pattern string) []string {
	return must(filepath.Glob(filepath.Join(h.dir, pattern)))
}

func (h *copiedHistory) wantCopy(want fsm.ArchiveMoment) {
	h.Helper()
	if h.restart(); h.copy.End() != want {
		h.Errorf("the copy ends at %v, want %v", h.copy.End(), want)
	}
	h.wantState(must(must(Open(h.Context(), folderStore(h.dir), h.keys())).Replay(h.Context(), Target{})), want)
}

func TestACopyHasOneBaseAndTheLogSince(t *testing.T) {
	h := startCopied(t)
	for _, c := range []struct {
		name    string
		change  func()
		objects int
	}{
		{"a write", func() { h.ship(1) }, 4},
		{"a rotation", func() { h.useSealKey(newSealKey()); h.ship(1) }, 5},
		{"a base", func() { h.shipWithBase(1); h.ship(1) }, 2},
		{"a gap", func() { h.write(1); h.begin() }, 1},
		{"a restore", func() { h.restore(Target{}); h.ship(1) }, 2},
		{"a lost object", func() { h.ship(1); h.check(os.Remove(h.store.URL(chainName(h.writer.end.number)))); h.shipWithBase(1) }, 1},
	} {
		c.change()
		h.check(h.update())
		h.wantCopy(h.moment())
		if bases, objects := h.files("base/*"), h.files("log/*/*"); len(bases) != 1 || len(objects) != c.objects {
			t.Errorf("after %s: got %q and %q, want one base and %d objects", c.name, bases, objects, c.objects)
		}
	}
	h.check(filepath.WalkDir(h.dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && bytes.Contains(must(os.ReadFile(name)), []byte("payroll")) {
			t.Errorf("%s has the name of a policy in clear", name)
		}
		return err
	}))
}

func TestACopyKeepsWhatItsSourceHasLost(t *testing.T) {
	h := startCopied(t)
	h.check(os.Remove(h.store.URL(chainName(3))))
	if h.update() == nil {
		t.Error("got no error for a source that ends earlier")
	}
	h.wantCopy(h.moment())
	h.elect()
	h.write(1)
	h.begin() // takes the number of the lost object
	h.check(h.update())
	h.wantCopy(h.moment())
}

func TestACopyTakesNoDamagedBase(t *testing.T) {
	h := startCopied(t)
	h.shipWithBase(1)
	h.check(os.Truncate(h.store.URL(h.writer.end.Base), 100))
	h.check(h.update())
	h.wantCopy(h.moment())
}

func TestADamagedCopyIsReplaced(t *testing.T) {
	for _, pattern := range []string{"base/*", "log/*/*1", "log/*/*2", "log/*/*3", "key/*"} {
		for _, damage := range []func(string) error{os.Remove, func(name string) error { return os.Truncate(name, 40) }} {
			h := startCopied(t)
			h.check(damage(h.files(pattern)[0]))
			h.restart()
			h.check(h.update())
			h.wantCopy(h.moment())
		}
	}
}
