package credential

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestLargeCacheAppendsItsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir := newServer(), t.TempDir()
		f := File{Folder: dir, AccountFile: filepath.Join(dir, "account")}
		cmdtest.WriteFile(t, f.AccountFile, "account")
		store := restore(t, s, new(f))
		for i := range smallStore {
			s.cache(t, store, fmt.Sprint("job", i), "", ttl)
		}
		file := cmdtest.ReadFile(t, f.path())
		s.cache(t, store, "first", "", ttl)
		store.Release(store.WithToken("job0")...)
		s.cache(t, store, "last", "", ttl)
		journal := cmdtest.ReadFile(t, f.journalPath())
		if cmdtest.ReadFile(t, f.path()) != file {
			t.Error("a new entry has rewritten the file")
		}
		store.Close()
		if _, err := os.Stat(f.journalPath()); err == nil {
			t.Error("got a journal after the end, want only the file")
		}
		for name, c := range map[string]struct{ file, journal, want string }{
			"kill":            {file, journal, "first last "},
			"kill in a write": {file, journal[:len(journal)-1], "job0 first "},
			"earlier journal": {cmdtest.ReadFile(t, f.path()), journal, "first last "},
			"no journal":      {file, "", "job0 "},
		} {
			cmdtest.WriteFile(t, f.path(), c.file)
			cmdtest.WriteFile(t, f.journalPath(), c.journal)
			store, got := restore(t, s, new(f)), ""
			for _, token := range []string{"job0", "first", "last"} {
				if store.Holds(token) {
					got += token + " "
				}
			}
			if got != c.want || !store.Holds("job1") {
				t.Errorf("%s: got %q, want %q and the unchanged entries", name, got, c.want)
			}
			store.Close()
		}
	})
}
