package view

import (
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// CubbyholeStore reads the cubbyholes and wrapped responses.
type CubbyholeStore struct {
	of *wrapping.CubbyholeStore
	wall
}

// CubbyholeStore returns the cubbyholes and wrapped responses.
func (v Scope) CubbyholeStore() CubbyholeStore { return CubbyholeStore{wrapping.Of(v.m), v.wall} }

// Full reports whether MaxCubbyholes is reached.
func (v CubbyholeStore) Full() bool { return v.of.Full() }

// Get returns the encrypted cubbyhole of a token, false if the token is not alive.
func (v CubbyholeStore) Get(t token.Hash, now token.Instant) (storage.Store, bool) {
	return v.of.Get(v.hash(t), now)
}

// Wrapped returns a live wrapping token and its encrypted response.
func (v CubbyholeStore) Wrapped(t token.Hash, now token.Instant) (rec token.Record, content []byte, ok bool) {
	rec, content, ok = v.of.Wrapped(v.hash(t), now)
	return rec, copyOf(content), ok
}
