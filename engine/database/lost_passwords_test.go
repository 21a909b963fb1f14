package database

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// newStaticMount has the static role "app", whose password was set at the instance "primary".
func newStaticMount(t *testing.T) (w *testMount, password string) {
	w = newTestMount(t)
	w.instance = "primary"
	w.Write("static-roles/app", engine.Values{"db_name": "main", "username": "app", "rotation_period": time.Hour})
	return w, w.passwords["app"]
}

// pass lets a minute go by, with the background work that finds a task and then does it.
func (w *testMount) pass() {
	w.Helper()
	w.Now = w.Now.Add(time.Minute)
	w.due()
	w.due()
}

func TestAnotherServerGetsThePresentPasswordOnce(t *testing.T) {
	w, password := newStaticMount(t)
	for _, step := range []struct{ instance, want string }{
		{"primary", "lost"}, {"", "lost"}, {"promoted", password}, {"promoted", "lost"}, {"primary", "lost"},
	} {
		w.instance, w.passwords["app"] = step.instance, "lost"
		if w.pass(); w.passwords["app"] != step.want {
			t.Errorf("at %q: got the password %q, want %q", step.instance, w.passwords["app"], step.want)
		}
	}
	data := w.Must(engine.Read, "static-creds/app", nil)
	w.Is(data, "password", password)
	w.Is(data, "ttl", int64(55*60))
}

// A server may refuse a password that the user has had.
func TestRefusedRepetitionNeitherStartsNorStopsARotation(t *testing.T) {
	for name, rotate := range map[string]func(*testMount){
		"on schedule": func(w *testMount) { w.Now = w.Now.Add(time.Hour); w.due() },
		"on request":  func(w *testMount) { w.Write("rotate-role/app", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			w, password := newStaticMount(t)
			w.instance, w.minLength = "promoted", 100
			w.pass()
			w.minLength = 0
			if w.pass(); w.passwords["app"] != password {
				t.Error("the password has changed before its time")
			}
			w.instance, w.minLength = "restarted", 100
			w.pass()
			w.minLength = 0
			if rotate(w); w.passwords["app"] == password {
				t.Error("the password has not changed")
			}
			w.Is(w.Must(engine.Read, "static-creds/app", nil), "password", w.passwords["app"])
		})
	}
}

func TestPasswordOfAnotherClusterIsNotRepeated(t *testing.T) {
	w, _ := newStaticMount(t)
	w.instance, w.passwords["app"] = "promoted", "of the other cluster"
	w.Now = w.Now.Add(time.Minute)
	rq := w.Request(engine.Write, "", engine.Values{})
	rq.Mount.Restored = engine.Restore{At: w.Now, Foreign: true}
	for next := w.d.Due; next != nil; { // on one request, so that each step sees the restore
		rs, err := next(t.Context(), rq)
		if err != nil {
			t.Fatal(err)
		}
		if next = nil; rs != nil {
			next = rs.Then
		}
	}
	if rq.Storage.Written() || w.passwords["app"] != "of the other cluster" {
		t.Error("the password from the snapshot was set")
	}
}

func TestRefusedPasswordIsReplaced(t *testing.T) {
	w, _ := newStaticMount(t)
	next := func() []byte {
		s, err := loadStatic(w.Request(engine.Read, "", engine.Values{}), "app")
		if err != nil {
			t.Fatal(err)
		}
		return s.Next
	}
	w.minLength = 100
	w.Refused(fsm.Invalid, "too short", engine.Write, "rotate-role/app", nil)
	if next() != nil {
		t.Error("a request keeps the refused password for the next attempt")
	}
	if w.pass(); next() != nil {
		t.Error("a retry keeps the refused password for the next attempt")
	}
	before := w.passwords["app"]
	w.minLength = 0
	if w.pass(); w.passwords["app"] == before {
		t.Error("the rotation is not retried")
	}
}
