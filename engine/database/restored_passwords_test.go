package database

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
)

// restore goes back to an earlier storage as a restore of the cluster does.
func (w *testMount) restore(earlier storage.Store, replayed bool) {
	p := storage.Passwords{Restored: earlier, Present: w.Store, OfType: []storage.Store{w.Store}, Replayed: replayed}
	w.Store = earlier
	for _, e := range append(keepRootPasswords(p), keepStaticPasswords(p)...) {
		w.Store = w.Store.Put(e.Key, storage.Entry{Value: e.Value, Version: 1})
	}
}

func TestARestoredConnectionHasThePasswordOfItsDatabase(t *testing.T) {
	rotate := func(w *testMount) { w.Write("rotate-root/main", nil) }
	for name, later := range map[string]func(*testMount){
		"a rotation":                rotate,
		"a rotation and a deletion": func(w *testMount) { rotate(w); w.Must(engine.Delete, "config/main", nil) },
		"a rotation and an edit":    func(w *testMount) { rotate(w); w.Write("config/main", engine.Values{"allowed_roles": []string{"x"}}) },
		"a rotation and a restore":  func(w *testMount) { earlier := w.Store; rotate(w); w.restore(earlier, false) },
		"a rotation and a move": func(w *testMount) {
			rotate(w)
			w.Write("config/main", engine.Values{"connection_url": "db://other/x", "password": "x", "verify_connection": false})
		},
		"another name of the server and a rotation": func(w *testMount) { w.moveTo("db://alias/x"); rotate(w) },
		"two moves around a rotation":               func(w *testMount) { w.moveTo("db://alias/x"); rotate(w); w.moveTo("db://third/x") },
		"another user": func(w *testMount) {
			w.Write("config/main", engine.Values{"username": "web", "password": "old"})
			rotate(w)
			delete(w.passwords, "root")
		},
		"a password in the URL": func(w *testMount) {
			w.Write("config/main", engine.Values{"connection_url": "db://root:a%2Fb@host/x"})
			w.passwords["root"] = "a/b"
		},
		"a wrong password": func(w *testMount) {
			w.Write("config/main", engine.Values{"password": "wrong", "verify_connection": false})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t)
			earlier := w.Store
			later(w)
			w.restore(earlier, false)
			w.issue()
			w.due()
			if c := decodeEntry[config](w.Store.Find(configPrefix + "main")); c.Pending != 0 || c.Later != nil {
				t.Errorf("got %+v, want a connection with one password", c)
			}
			w.issue()
		})
	}
}

func TestARestoreChangesOnlyUnknownStaticPasswords(t *testing.T) {
	role := engine.Values{"db_name": "main", "username": "app", "rotation_period": time.Hour}
	remove := func(w *testMount) { w.Must(engine.Delete, "static-roles/app", nil) }
	for name, c := range map[string]struct {
		later             func(*testMount)
		replayed, changes bool
	}{
		"nothing":                     {later: func(*testMount) {}},
		"a rotation":                  {later: func(w *testMount) { w.Write("rotate-role/app", nil) }},
		"a deletion after a snapshot": {later: remove, changes: true},
		"a deletion after a moment":   {later: remove, replayed: true},
		"another role for the user":   {func(w *testMount) { remove(w); w.Write("static-roles/web", role) }, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t)
			w.Write("static-roles/app", role)
			earlier := w.Store
			c.later(w)
			before := w.passwords["app"]
			w.restore(earlier, c.replayed)
			w.due()
			rs, err := w.Do(engine.Read, "static-creds/app", nil)
			if err != nil || rs.Data["password"] != w.passwords["app"] || len(rs.Warnings) > 0 {
				t.Errorf("got %+v, %v, want the password of the database", rs, err)
			}
			if changed := w.passwords["app"] != before; changed != c.changes {
				t.Errorf("the password has changed: %v, want %v", changed, c.changes)
			}
		})
	}
}

func (w *testMount) moveTo(url string) {
	w.Write("config/main", engine.Values{"connection_url": url + "?password={{password}}"})
}

func TestCandidatesOutlastADeadAddress(t *testing.T) {
	w := newTestMount(t)
	earlier := w.Store
	w.moveTo("db://successor/x")
	w.Write("rotate-root/main", nil)
	w.down = true
	w.restore(earlier, false)
	w.due()
	w.down = false
	w.moveTo("db://successor/x")
	w.issue()
}

func TestARestoreReportsUnknownRootPasswords(t *testing.T) {
	w := newTestMount(t)
	earlier := w.Store
	w.moveTo("db://other/x")
	for name, present := range map[string]storage.Store{"a disabled mount": {}, "another address": w.Store} {
		if got := keepRootPasswords(storage.Passwords{Restored: earlier, Present: present}); len(got) != 1 || !got[0].Unknown {
			t.Errorf("%s: got %+v, want one unknown password", name, got)
		}
	}
}

func FuzzCutPassword(f *testing.F) {
	for text, want := range map[string]string{
		"db://u:a%2F+@h/x": "a/+", "u:a%2F@tcp(h)/x": "a%2F", "db://h/x?sslpassword=k&password=a+b": "a b",
		`host=h password='a \'b'`: "a 'b", "db://u:{{password}}@h/x": "", "db://h:1/x": "",
	} {
		if _, got := cutPassword(text); got != want {
			f.Errorf("%s: got %q, want %q", text, got, want)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		template, password := cutPassword(text)
		before, after, _ := strings.Cut(template, "{{password}}")
		if (password == "") != (template == text) || !strings.HasPrefix(text, before) || !strings.HasSuffix(text, after) {
			t.Errorf("%q: got %q and %q, want only the password replaced", text, template, password)
		}
	})
}
