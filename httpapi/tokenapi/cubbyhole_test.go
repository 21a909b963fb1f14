package tokenapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
)

func TestCubbyhole(t *testing.T) {
	s := apitest.NewServer(t)
	a, b := s.Token(obj{"policies": arr{"default"}}), s.Token(obj{"policies": arr{"default"}})
	s.Get(a, "cubbyhole/x").Refused(404, "")
	s.List(a, "cubbyhole/").Refused(404, "")
	s.Delete(a, "cubbyhole/x").Want(204)
	s.Post(a, "cubbyhole/x", `{"path": "kept", "n": 12345678901234567890, "f": 1.50, "l": [1, null]}`).Want(204)
	if got := s.Get(a, "cubbyhole/x").Want(200).Is("mount_type", "cubbyhole").Is("data.path", "kept").Warns().Raw; !strings.Contains(got, `"f":1.50`) || !strings.Contains(got, `"n":12345678901234567890`) {
		t.Errorf("numbers were not kept: %s", got)
	}
	s.Put(a, "cubbyhole/d/e", obj{"v": 1}).Want(204)
	s.List(a, "cubbyhole").Want(200).Is("data.keys", arr{"d/", "x"})
	s.List(a, "cubbyhole/d").Want(200).Is("data.keys", arr{"e"})
	for _, other := range []string{b, rootID} {
		s.Get(other, "cubbyhole/x").Refused(404, "")
	}
	s.Delete(a, "cubbyhole/x").Want(204)
	s.Get(a, "cubbyhole/x").Refused(404, "")
	s.Get("", "cubbyhole/x").Want(403)
	s.Get("hvs.none", "cubbyhole/x").Want(403)
	s.Get(rootID, "sys/mounts").Want(200).Is("data.cubbyhole/.type", "cubbyhole").Is("data.cubbyhole/.local", true)
}

func TestCubbyholeRefusals(t *testing.T) {
	s := apitest.NewServer(t)
	a := s.Token(obj{"policies": arr{"default"}})
	s.Post(a, "cubbyhole/x", nil).Refused(400, "missing data fields")
	s.Post(a, "cubbyhole/", obj{"a": "b"}).Refused(400, "cannot write to a path ending in '/'")
	s.Post(a, "cubbyhole/d%2F%2Fe", obj{"a": "b"}).Refused(400, "no empty segment")
	big := obj{}
	for i := range 5 {
		big[fmt.Sprint("f", i)] = strings.Repeat("x", 1<<20)
	}
	s.Post(a, "cubbyhole/x", big).Refused(400, "at most 4194304 bytes")
	s.Get(a, "cubbyhole/x").Refused(404, "")
	s.Post(s.TokenWithPolicy(`path "x" { capabilities = ["read"] }`), "cubbyhole/x", obj{"a": "b"}).Want(403)
}

// TestCubbyholeCreateOrUpdate: create and update are separate capabilities, even on a lagging
// replica.
func TestCubbyholeCreateOrUpdate(t *testing.T) {
	s := apitest.NewServer(t)
	c := s.TokenWithPolicy(`path "cubbyhole/*" { capabilities = ["create"] }`)
	u := s.TokenWithPolicy(`path "cubbyhole/*" { capabilities = ["update"] }`)
	s.Post(u, "cubbyhole/x", obj{"a": "b"}).Want(403)
	s.Store.Lagging = true
	s.Post(c, "cubbyhole/x", obj{"a": "b"}).Want(204)
	s.Post(c, "cubbyhole/x", obj{"a": "c"}).Want(403)
}

// TestCubbyholeOfLimitedTokens: every request is charged once, and the last use can still read the
// cubbyhole.
func TestCubbyholeOfLimitedTokens(t *testing.T) {
	s := apitest.NewServer(t)
	a := s.Token(obj{"policies": arr{"default"}, "num_uses": 6})
	s.Store.Lagging = true
	s.Post(a, "cubbyhole/x", obj{"a": "b"}).Want(204)
	s.List(a, "cubbyhole").Want(200)
	s.Get(a, "cubbyhole/none").Refused(404, "")
	s.Call("GET", a, "cubbyhole/x", nil, "X-Grove-Consistency", "stale").Want(200).Is("data", obj{"a": "b"})
	s.WantUses(a, 2)
	s.Get(a, "cubbyhole/x").Want(200)
	s.Get(a, "cubbyhole/x").Want(200).Is("data", obj{"a": "b"})
	s.Get(a, "cubbyhole/x").Want(403)
	s.Store.View(func(m *fsm.Machine) {
		if n, _ := m.CubbyholeStore().Usage(); n != 0 {
			t.Errorf("%d cubbyholes are left of no token", n)
		}
	})
}

// TestCubbyholeIsSealed: no command holds a value in clear, nor anything that opens it.
func TestCubbyholeIsSealed(t *testing.T) {
	s := apitest.NewServer(t)
	a := s.Token(obj{"policies": arr{"default"}})
	s.Post(a, "cubbyhole/x", obj{"password": "open sesame"}).Want(204)
	s.WantNotInLog("sesame", "password")
	sealed := s.Store.Log[len(s.Store.Log)-1].(*fsm.WriteCubbyhole).Value
	var salt token.Salt
	s.Store.View(func(m *fsm.Machine) { salt = m.ClusterIdentity().Salt })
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
