package tokenapi_test

import (
	"crypto/rand"
	"encoding/binary"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
)

func TestHolderCannotDeepenATreeWithoutEnd(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	top := s.TokenWithPolicy(`path "auth/token/create*" { capabilities = ["update"] }`, obj{"no_parent": true})
	s.Put(rootID, "auth/token/roles/any", obj{}).Want(204)
	var (
		rec   token.Record
		salt  token.Salt
		epoch uint64
	)
	s.Store.View(func(m *fsm.Machine) {
		salt, epoch = m.ClusterIdentity().Salt, m.Epoch()
		rec, _ = m.Lookup(salt.Hash(token.ID(top)), token.InstantOf(s.Clock))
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
		s.Apply(&fsm.CreateToken{Caller: fsm.Caller{Token: rec.Parent, Epoch: epoch}, Token: rec})
	}

	deepest := s.Post("deep", "auth/token/create", nil).Want(200).Text("auth.client_token")
	s.Post(deepest, "auth/token/create", nil).Refused(400, "16384 ancestors")
	s.Post(deepest, "auth/token/create/any", nil).Refused(400, "16384 ancestors")
}
