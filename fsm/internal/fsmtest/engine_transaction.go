package fsmtest

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// EnableAuthMount enables a mount at auth/NAME/ and returns it.
func (b *Fixture) EnableAuthMount(name string) mount.Mount {
	b.Helper()
	b.Next++
	mt := mount.Mount{Path: "auth/" + name + "/", Type: "userpass", Accessor: fmt.Sprintf("auth_userpass_%d", b.Next), UUID: fmt.Sprintf("uuid-%d", b.Next)}
	b.MustApply(&core.EnableMount{Caller: b.As(b.Root), Mount: mt})
	return mt
}

// Transaction returns a transaction without a caller at mt, at the current epoch.
func (b *Fixture) Transaction(mt mount.Mount, writes ...core.Write) *core.Transact {
	return &core.Transact{Caller: core.Caller{Epoch: b.M.Epoch()}, Mount: mt.Path, UUID: mt.UUID, Writes: writes}
}

func Put(key, value string) core.Write {
	return core.Write{Kind: core.WritePut, Key: key, Value: []byte(value)}
}

// Login returns a transaction that creates a token at auth/NAME/login/USER.
func (b *Fixture) Login(mt mount.Mount, user string) *core.Transact {
	c := b.Transaction(mt)
	made := b.CreateCommand(token.Hash{}, func(r *token.Record) {
		r.Path, r.Login = mt.Path+"login/"+user, token.Login{Mount: mt.UUID, Entity: "e-" + user, Data: "d"}
	})
	c.Login = &core.Login{Token: made.Token, Alias: user}
	return c
}

func (b *Fixture) WantStorage(mt mount.Mount, want ...string) {
	b.Helper()
	var got []string
	b.M.Mounts.Storage(mt.UUID).Walk("", func(key string, e storage.Entry) bool {
		got = append(got, key+"="+string(e.Value))
		return true
	})
	if strings.Join(got, " ") != strings.Join(want, " ") {
		b.Errorf("mount %s keeps %q, want %q", mt.Path, got, want)
	}
}
