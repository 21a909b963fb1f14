package clusterapi_test

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// localSeals rotates like a cluster, but keeps the only seal key of the test server.
type localSeals struct{ s *apitest.Server }

func (l *localSeals) RotateSealKey(_ context.Context, revokeBatchTokens bool) error {
	var r *keyring.Ring
	l.s.Store.View(func(m *fsm.Machine) { r = m.Keyring() })
	next, err := seal.Key{1}.NewDataKey(rand.Reader, r.Last().Cluster, r.Last().Term+1)
	l.s.Apply(&fsm.RotateSealKey{Keys: r.Keys, Next: next, RevokeBatchTokens: revokeBatchTokens})
	return err
}

func (*localSeals) SealStatus(context.Context) (fsm.SealStatus, error) { return fsm.SealStatus{}, nil }

func TestRotationRevokesBatchTokensOnRequest(t *testing.T) {
	t.Parallel()
	seals := new(localSeals)
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Seals = seals })
	seals.s = s
	s.RaiseClusterVersion()
	const rotate, lookup = "sys/grove/rotate-seal-key", "auth/token/lookup-self"
	newBatch := func() string { return s.Batch(apitest.RootID, apitest.Obj{"policies": "default"}) }
	old, service := newBatch(), s.Token(apitest.Obj{"policies": "default"})
	s.Post(apitest.RootID, rotate, nil).Want(200)
	s.Get(old, lookup).Want(200)

	s.Post(apitest.RootID, rotate, apitest.Obj{"revoke_batch_tokens": true}).Want(200)
	young := newBatch()
	s.Get(old, lookup).Want(403)
	s.Get(service, lookup).Want(200)

	s.Post(apitest.RootID, rotate, nil).Want(200)
	s.Get(old, lookup).Want(403)
	s.Get(young, lookup).Want(200)
}

func TestRotationAsksForARekeyIfTheKeysAreTheSeal(t *testing.T) {
	t.Parallel()
	s, keys := newKeyServer(t, keyring.Escrow{})
	s.Configure(func(c *httpapi.Config) { c.Seals, c.UnsealKeys = idleSeals{}, keys })
	for _, keys.sealing = range []bool{false, true} {
		answer := s.Post(apitest.RootID, "sys/grove/rotate-seal-key", nil).Want(200).Raw
		if got := strings.Contains(answer, "operator rekey -init"); got != keys.sealing {
			t.Errorf("asks for a rekey: got %t, want %t in %s", got, keys.sealing, answer)
		}
	}
}

// idleSeals reports rotations without making any.
type idleSeals struct{ *localSeals }

func (idleSeals) RotateSealKey(context.Context, bool) error { return nil }
