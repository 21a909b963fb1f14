package database

import (
	"context"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func TestWriteKeepsAGeneratedPassword(t *testing.T) {
	rotate := func(w *testMount) { w.Write("rotate-root/main", nil) }
	for name, generate := range map[string]func(*testMount){
		"a rotation": rotate,
		"an interrupted rotation": func(w *testMount) {
			w.loseReplies = true
			w.Refused(fsm.Unavailable, "no answer", engine.Write, "rotate-root/main", nil)
			w.loseReplies = false
		},
		"a rotation and a restore": func(w *testMount) { earlier := w.Store; rotate(w); w.restore(earlier, false) },
		"a rotation of an earlier release": func(w *testMount) {
			rotate(w)
			_, err := w.Serve(w.Context(), w.Request(engine.Write, "", engine.Values{}), forgetSuppliedPassword)
			if err != nil {
				w.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t)
			generate(w)
			for _, w.down = range []bool{true, false} {
				for _, password := range []string{"first", "other", ""} {
					for _, verifies := range []bool{true, false} {
						w.Refused(fsm.Invalid, "omit password", engine.Write, "config/main",
							engine.Values{"username": "root", "password": password, "verify_connection": verifies})
					}
				}
			}
			w.issue()
		})
	}
}

func forgetSuppliedPassword(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, a, err := loadConfig(rq, "main")
	if err != nil {
		return nil, err
	}
	a.Supplied = ""
	return nil, c.save(rq, "main", a)
}

func TestUnverifiedWritesAfterARotation(t *testing.T) {
	for name, c := range map[string]struct {
		fields        engine.Values
		down, refused bool
	}{
		"no password":                  {fields: engine.Values{"allowed_roles": []string{"x"}}, down: true},
		"another user":                 {fields: engine.Values{"username": "new", "password": "x"}},
		"another server":               {fields: engine.Values{"connection_url": "db://u:{{password}}@other/x", "password": "x"}},
		"another server that is down":  {fields: engine.Values{"connection_url": "db://u:{{password}}@other/x", "password": "first"}, down: true},
		"another name of the server":   {fields: engine.Values{"connection_url": "db://u:{{password}}@alias/x", "password": "first"}, refused: true},
		"another database of a server": {fields: engine.Values{"connection_url": "db://u:{{password}}@host/y", "password": "x"}, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t)
			w.Write("config/main", engine.Values{"connection_url": "db://u:{{password}}@host/x", "verify_connection": false})
			w.Write("rotate-root/main", nil)
			w.down = c.down
			if c.refused {
				w.Refused(fsm.Invalid, "omit password", engine.Write, "config/main", c.fields)
			} else {
				w.Write("config/main", c.fields)
			}
		})
	}
}

func TestWorkingPasswordReplacesAGeneratedOne(t *testing.T) {
	w := newTestMount(t)
	w.Write("rotate-root/main", nil)
	w.passwords["root"] = "reset"
	w.Write("config/main", engine.Values{"password": "reset", "verify_connection": false})
	w.issue()
	w.Write("config/main", engine.Values{"password": "not set yet"})
}
