package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
)

func TestCubbyhole(t *testing.T) {
	s := newServer(t)
	a, b := s.token(obj{"policies": arr{"default"}}), s.token(obj{"policies": arr{"default"}})
	s.get(a, "cubbyhole/x").refused(404, "")
	s.list(a, "cubbyhole/").refused(404, "")
	s.delete(a, "cubbyhole/x").want(204)
	s.post(a, "cubbyhole/x", `{"path": "kept", "n": 12345678901234567890, "f": 1.50, "l": [1, null]}`).want(204)
	if got := s.get(a, "cubbyhole/x").want(200).is("mount_type", "cubbyhole").is("data.path", "kept").warns().raw; !strings.Contains(got, `"f":1.50`) || !strings.Contains(got, `"n":12345678901234567890`) {
		t.Errorf("numbers were not kept: %s", got)
	}
	s.put(a, "cubbyhole/d/e", obj{"v": 1}).want(204)
	s.list(a, "cubbyhole").want(200).is("data.keys", arr{"d/", "x"})
	s.list(a, "cubbyhole/d").want(200).is("data.keys", arr{"e"})
	for _, other := range []string{b, rootID} {
		s.get(other, "cubbyhole/x").refused(404, "")
	}
	s.delete(a, "cubbyhole/x").want(204)
	s.get(a, "cubbyhole/x").refused(404, "")
	s.get("", "cubbyhole/x").want(403)
	s.get("hvs.none", "cubbyhole/x").want(403)
	s.get(rootID, "sys/mounts").want(200).is("data.cubbyhole/.type", "cubbyhole").is("data.cubbyhole/.local", true)
}

func TestCubbyholeRefusals(t *testing.T) {
	s := newServer(t)
	a := s.token(obj{"policies": arr{"default"}})
	s.post(a, "cubbyhole/x", nil).refused(400, "missing data fields")
	s.post(a, "cubbyhole/", obj{"a": "b"}).refused(400, "cannot write to a path ending in '/'")
	s.post(a, "cubbyhole/d%2F%2Fe", obj{"a": "b"}).refused(400, "no empty segment")
	big := obj{}
	for i := range 5 {
		big[fmt.Sprint("f", i)] = strings.Repeat("x", 1<<20)
	}
	s.post(a, "cubbyhole/x", big).refused(400, "at most 4194304 bytes")
	s.get(a, "cubbyhole/x").refused(404, "")
	s.post(s.tokenWithPolicy(`path "x" { capabilities = ["read"] }`), "cubbyhole/x", obj{"a": "b"}).want(403)
}

// TestCubbyholeCreateOrUpdate: create and update are separate capabilities, even on a lagging
// replica.
func TestCubbyholeCreateOrUpdate(t *testing.T) {
	s := newServer(t)
	c := s.tokenWithPolicy(`path "cubbyhole/*" { capabilities = ["create"] }`)
	u := s.tokenWithPolicy(`path "cubbyhole/*" { capabilities = ["update"] }`)
	s.post(u, "cubbyhole/x", obj{"a": "b"}).want(403)
	s.store.lagging = true
	s.post(c, "cubbyhole/x", obj{"a": "b"}).want(204)
	s.post(c, "cubbyhole/x", obj{"a": "c"}).want(403)
}

// TestCubbyholeOfLimitedTokens: every request is charged once, and the last use can still read the
// cubbyhole.
func TestCubbyholeOfLimitedTokens(t *testing.T) {
	s := newServer(t)
	a := s.token(obj{"policies": arr{"default"}, "num_uses": 6})
	s.store.lagging = true
	s.post(a, "cubbyhole/x", obj{"a": "b"}).want(204)
	s.list(a, "cubbyhole").want(200)
	s.get(a, "cubbyhole/none").refused(404, "")
	s.call("GET", a, "cubbyhole/x", nil, "X-Grove-Consistency", "stale").want(200).is("data", obj{"a": "b"})
	s.wantUses(a, 2)
	s.get(a, "cubbyhole/x").want(200)
	s.get(a, "cubbyhole/x").want(200).is("data", obj{"a": "b"})
	s.get(a, "cubbyhole/x").want(403)
	s.store.View(func(m *fsm.Machine) {
		if n, _ := m.CubbyholeStore().Usage(); n != 0 {
			t.Errorf("%d cubbyholes are left of no token", n)
		}
	})
}

// TestCubbyholeIsSealed: no command holds a value in clear, nor anything that opens it.
func TestCubbyholeIsSealed(t *testing.T) {
	s := newServer(t)
	a := s.token(obj{"policies": arr{"default"}})
	s.post(a, "cubbyhole/x", obj{"password": "open sesame"}).want(204)
	s.wantNotInLog("sesame", "password")
	sealed := s.store.log[len(s.store.log)-1].(*fsm.WriteCubbyhole).Value
	var salt token.Salt
	s.store.View(func(m *fsm.Machine) { salt = m.Identity().Salt })
	right, err := tokencrypto.NewBox(token.ID(a), salt, "cubbyhole", nil)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := right.Open(sealed, "x")
	if err != nil || !json.Valid(plain) {
		t.Errorf("the ID opens %q, error %v", plain, err)
	}
	if _, err := right.Open(sealed, "y"); err == nil {
		t.Error("an entry can be put at another path")
	}
	if _, err := right.Open(sealed[:5], "x"); err == nil {
		t.Error("a piece is opened")
	}
}
