package credential

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

func jwt(format string, args ...any) string {
	return "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, format, args...)) + ".c2ln"
}

func accountToken(pod string, issued int) string {
	return jwt(`{"sub":"system:serviceaccount:shop:web","iat":%d,"kubernetes.io":{"pod":{"uid":%q}}}`, issued, pod)
}

// killedAgent returns the file of a store as it is right after the last Add.
func killedAgent(t *testing.T, s *server) *File {
	dir := t.TempDir()
	f := File{Folder: filepath.Join(dir, "cache"), AccountFile: filepath.Join(dir, "account"), Origin: "here"}
	cmdtest.WriteFile(t, f.AccountFile, accountToken("a", 1))
	store := s.newStore(t)
	if err := store.Persist(new(f)); err != nil {
		t.Fatal(err)
	}
	s.issueAll(t, store, false)
	content := cmdtest.ReadFile(t, f.path())
	if info, _ := os.Stat(f.path()); info.Mode() != 0o600 || strings.Contains(content, "login") {
		t.Errorf("got the mode %o and %q, want 600 and no plain text", info.Mode(), content)
	}
	store.Close()
	cmdtest.WriteFile(t, f.path(), content)
	return &f
}

func restore(t *testing.T, s *server, f *File) *Store {
	t.Helper()
	store := s.newStore(t)
	if err := store.Persist(f); err != nil {
		t.Fatal(err)
	}
	return store
}

func wantFound(t *testing.T, store *Store, names string) {
	t.Helper()
	for name, key := range map[string]Key{
		"login": {Source: Login}, "lease": {Template, "lease"}, "child": {Template, "child"}, "certificate": {Template, "certificate"},
	} {
		if e, err := store.Find(t.Context(), key); err != nil || (e != nil) != strings.Contains(names, name) {
			t.Errorf("%s: got found %t, %v, want only %q", name, e != nil, err, names)
		}
	}
}

func TestCacheOutlastsKillsAnOutageAndANewAccountToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		f := killedAgent(t, s)
		for start := range 3 {
			cmdtest.WriteFile(t, f.AccountFile, accountToken("a", start+2))
			s.change(func() { s.down = true })
			store := restore(t, s, f)
			keepalive.Pause(t.Context(), time.Minute)
			if e, err := store.Find(t.Context(), Key{Source: Login}); e != nil || err == nil {
				t.Errorf("got %v, %v during an outage, want an error", e, err)
			}
			s.change(func() { s.down = false })
			wantFound(t, store, "login lease child certificate")
			keepalive.Pause(t.Context(), ttl)
			store.Close()
		}
	})
}

func TestRestoredCredentialsAreChecked(t *testing.T) {
	for revoked, want := range map[string]string{
		"lease": "login child certificate", "certificate": "login lease child", "login": "certificate",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			f := killedAgent(t, s)
			s.revoke(revoked)
			store := restore(t, s, f)
			store.Find(t.Context(), Key{Source: Login})
			wantFound(t, store, want)
		})
	}
}

func TestUnusableFileIsReplaced(t *testing.T) {
	for want, spoil := range map[string]func(*testing.T, *File){
		"another server":  func(_ *testing.T, f *File) { f.Origin = "there" },
		"another pod":     func(t *testing.T, f *File) { cmdtest.WriteFile(t, f.AccountFile, accountToken("b", 1)) },
		"another release": func(t *testing.T, f *File) { cmdtest.WriteFile(t, f.path(), "") },
		"damaged":         func(t *testing.T, f *File) { cmdtest.WriteFile(t, f.path(), cmdtest.ReadFile(t, f.path())+"x") },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			f := killedAgent(t, s)
			spoil(t, f)
			store := s.newStore(t)
			if err := store.Persist(f); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
			wantFound(t, store, "")
			s.issue(t, store, "login", "", false)
			store.Close()
			wantFound(t, restore(t, s, f), "login")
		})
	}
}

func TestDiscardDeletesTheImportedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		f := killedAgent(t, s)
		f.Discard = true
		store := restore(t, s, f)
		wantFound(t, store, "login lease child certificate")
		s.issue(t, store, "lease2", "login", false)
		store.Close()
		if files, _ := os.ReadDir(f.Folder); len(files) != 0 {
			t.Errorf("got %v, want no file", files)
		}
	})
}

// FuzzRestore passes its input as the file, and as the content of a file with the right key.
func FuzzRestore(f *testing.F) {
	body := base64.StdEncoding.EncodeToString([]byte(`{"auth":{"client_token":"t"}}`))
	f.Add([]byte(`{"records":[{"answer":{"key":{"source":"login"},"token":"t","tied":true,"body":"` + body +
		`"},"state":{"life":{"end":"2000-01-01T00:00:00Z","reserve":-1,"renewable":true}}}]}`))
	f.Add([]byte(`{"records":[{"answer":{"body":"bnVsbA=="},"state":{"replaced":true}}]}`))
	f.Add(append([]byte(fileHeader), bytes.Repeat([]byte{0}, 60)...))
	f.Fuzz(func(t *testing.T, input []byte) {
		if _, err := unseal(input, "account"); err == nil {
			t.Error("got no error for a file without the key")
		}
		sealed, _ := encrypt(input, "account")
		store := newServer().newStore(t)
		if store.restore(&File{account: "account"}, sealed) != nil && len(store.entries) > 0 {
			t.Error("got entries after an error")
		}
		for _, e := range store.Select(func(*Entry) bool { return true }) {
			store.Find(t.Context(), e.Key)
		}
	})
}
