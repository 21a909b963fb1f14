package logfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// contents returns the content of each file in dir, in the order of their names.
func contents(t *testing.T, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(b))
	}
	return all
}

func TestRotation(t *testing.T) {
	for name, c := range map[string]struct {
		config Config
		want   []string
	}{
		"none is due":     {Config{}, []string{"other", "12345"}},
		"by size":         {Config{MaxBytes: 2}, []string{"12", "34", "other", "5"}},
		"by age":          {Config{MaxAge: 3 * time.Hour}, []string{"123", "other", "45"}},
		"keeps two files": {Config{MaxBytes: 1, MaxFiles: 2}, []string{"3", "4", "other", "5"}},
		"keeps no file":   {Config{MaxBytes: 1, MaxFiles: -1}, []string{"other", "5"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.config.Path = t.TempDir()
			if err := os.WriteFile(filepath.Join(c.config.Path, "grove-audit.log"), []byte("other"), 0o600); err != nil {
				t.Fatal(err)
			}
			w, now := New(c.config, io.Discard), time.Unix(1e9, 0)
			defer w.Close()
			w.now = func() time.Time { return now }
			for line := 1; line <= 5; line++ {
				fmt.Fprint(w, line)
				now = now.Add(time.Hour)
			}
			if got := contents(t, c.config.Path); !slices.Equal(got, c.want) {
				t.Errorf("%s: got the files %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestMissingFolderAndMovedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "logs")
		var console strings.Builder
		w := New(Config{Path: dir + "/b.log"}, &console)
		defer w.Close()
		fmt.Fprint(w, "1")
		fmt.Fprint(w, "2")
		if got := console.String(); strings.Count(got, "cannot write") != 1 || !strings.HasSuffix(got, "12") {
			t.Errorf("got %q on the console, want one complaint and both lines", got)
		}
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(w, "3")
		if err := os.Rename(dir+"/b.log", dir+"/a.log"); err != nil {
			t.Fatal(err)
		}
		w.Reopen()
		fmt.Fprint(w, "4")
		if got, want := contents(t, dir), []string{"3", "4"}; !slices.Equal(got, want) {
			t.Errorf("got the files %q, want %q", got, want)
		}
	})
}

func TestABlockedConsoleStopsNeitherTheCallerNorTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, console := io.Pipe()
		dir, start := t.TempDir(), time.Now()
		w := New(Config{Path: dir}, console)
		for range 6 {
			w.Write(make([]byte, maxBacklog/4))
		}
		w.Close()
		if took, got := time.Since(start), len(contents(t, dir)[0]); took != writeWait+drainWait || got != 6*maxBacklog/4 {
			t.Errorf("got %d bytes in the file after %v, want all after %v", got, took, writeWait+drainWait)
		}
		io.CopyN(io.Discard, reader, maxBacklog)
		synctest.Wait()
		go func() { fmt.Fprint(w, "next"); console.Close() }()
		if got, _ := io.ReadAll(reader); string(got) != string(withGap(2, []byte("next"))) {
			t.Errorf("got %.100q after the backlog, want a note of 2 dropped lines, and the next one", got)
		}
	})
}
