package fsmtest

import (
	"reflect"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// Once wraps c with the idempotency key n and the request digest n.
func (b *Fixture) Once(n byte, c core.Command) *core.Once { return b.OnceAs(n, n, c) }

func (b *Fixture) OnceAs(key, request byte, c core.Command) *core.Once {
	b.Helper()
	o, err := core.NewOnce(idempotency.Key{key}, idempotency.Digest{request}, []byte{key, 0x77}, c)
	if err != nil {
		b.Fatal(err)
	}
	return o
}

// WantAnswer expects the remembered result r for the caller's key n.
func (b *Fixture) WantAnswer(caller token.Hash, n byte, r core.Result) {
	b.Helper()
	a, ok := b.M.Dedup.Answer(caller, idempotency.Key{n}, b.At)
	if !ok || !reflect.DeepEqual(a.Result, r) || a.Request != (idempotency.Digest{n}) || string(a.Memo) != string([]byte{n, 0x77}) {
		b.Errorf("key %d: %v %+v, want %+v", n, ok, a, r)
	}
}

func (b *Fixture) WantNoAnswer(caller token.Hash, n byte) {
	b.Helper()
	if a, ok := b.M.Dedup.Answer(caller, idempotency.Key{n}, b.At); ok {
		b.Errorf("key %d is answered %+v, want nothing", n, a)
	}
}
