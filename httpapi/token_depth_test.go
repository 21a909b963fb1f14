package httpapi

import (
	"crypto/rand"
	"encoding/binary"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

func TestHolderCannotDeepenATreeWithoutEnd(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.raiseClusterVersion()
	top := s.tokenWithPolicy(`path "auth/token/create*" { capabilities = ["update"] }`, obj{"no_parent": true})
	s.put(rootID, "auth/token/roles/any", obj{}).want(204)
	var (
		rec   token.Record
		salt  token.Salt
		epoch uint64
	)
	s.store.View(func(m *fsm.Machine) {
		salt, epoch = m.Identity().Salt, m.Epoch()
		rec, _ = m.Lookup(salt.Hash(token.ID(top)), token.InstantOf(s.clock))
	})
	// The chain ends with the token "deep", one level above the limit.
	for depth := 1; depth < request.MaxDepth; depth++ {
		rec.Parent, rec.Hash = rec.Hash, salt.Hash("deep")
		if depth < request.MaxDepth-1 {
			binary.BigEndian.PutUint32(rec.Hash[:], uint32(depth))
		}
		var err error
		if rec.Accessor, err = token.NewAccessor(rand.Reader); err != nil {
			t.Fatal(err)
		}
		s.apply(&fsm.CreateToken{Caller: fsm.Caller{Token: rec.Parent, Epoch: epoch}, Token: rec})
	}

	deepest := s.post("deep", "auth/token/create", nil).want(200).text("auth.client_token")
	s.post(deepest, "auth/token/create", nil).refused(400, "16384 ancestors")
	s.post(deepest, "auth/token/create/any", nil).refused(400, "16384 ancestors")
}
