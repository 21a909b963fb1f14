package cluster

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// clearService is a key service that encrypts nothing.
type clearService struct{}

func (clearService) Type() string                                       { return "static" }
func (clearService) Wrap(_ context.Context, b []byte) ([]byte, error)   { return slices.Clone(b), nil }
func (clearService) Unwrap(_ context.Context, b []byte) ([]byte, error) { return slices.Clone(b), nil }

func TestInitWrapsTheSealKeyIfTheLeaderHasAddedTheDataKey(t *testing.T) {
	t.Parallel()
	keeper := seal.NewKeeper(clearService{}, nil, rand.Reader)
	if err := keeper.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	n, err := Open(Config{DataDir: t.TempDir(), ClusterAddr: "127.0.0.1:0", Seal: keeper, Tune: Tuning{NoGossip: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	root := token.Record{Hash: token.Hash{1}, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"}
	err = n.InitAtOnce(t.Context(), fsm.Initialize{ClusterID: "one", Policies: []policy.Policy{{Name: policy.Default}}, Root: root})
	if err != nil {
		t.Fatal(err)
	}
	// Init finds this state if the leader's loop is faster: a data key, and no wrapped seal key.
	if err := n.proposeAndWait(t.Context(), new(fsm.PutWrappedSealKey)); err != nil {
		t.Fatal(err)
	}
	if err := n.keys.AddFirstDataKey(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.View(func(m *fsm.Machine) {
		if got, term := m.SnapshotKeys().Seal, m.Keyring().Last().Term; got != "static" || term != 1 {
			t.Errorf("got the seal %q and %d data keys, want the seal static and one key", got, term)
		}
	})
}
