package fsmtest

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/token"
)

// Rotation gives the token h a new key, with an overlap of a minute.
func (b *Fixture) Rotation(h, key token.Hash) *apikey.RotateToken {
	return &apikey.RotateToken{Caller: b.As(b.Root), Target: MustLookup(b, h).Accessor, Key: key, Hint: "acme_…1234", OverlapEnd: b.At.Add(time.Minute)}
}
