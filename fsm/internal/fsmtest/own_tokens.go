package fsmtest

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// HolderFixture has a login with two children, and a second login of the same entity.
type HolderFixture struct {
	*Fixture
	Login, OtherLogin, Child, Sibling token.Record
	Count                             int
}

func (f *HolderFixture) Insert(parent token.Hash, login token.Login) token.Record {
	f.Count++
	rec := token.Record{
		Hash: NthHash(f.Count), Accessor: token.Accessor(fmt.Sprintf("%024d", f.Count)), Type: token.Service, Path: "auth/test",
		Created: f.At, TTL: time.Hour, Deadline: f.At.Add(time.Hour), Login: login,
	}
	if _, err := f.M.Tokens.Forest.Insert(&rec, f.M.Tokens.Forest.Find(parent)); err != nil {
		f.Fatal(err)
	}
	return rec
}

func (f *HolderFixture) Locked(m *core.Machine, rec token.Record) bool {
	return len(m.Tokens.Status(rec.Hash, f.At).Locks) > 0
}
