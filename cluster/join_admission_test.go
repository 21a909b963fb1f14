package cluster_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// startFounder creates a cluster of one node without a cluster key, and returns its API address.
func startFounder(t *testing.T, keeper *seal.Keeper) (*cluster.Node, string) {
	t.Helper()
	n := openNode(t, cluster.Config{NodeID: "founder", Seal: keeper})
	genesis := harness.Genesis("founded")
	if err := n.Init(ctx, genesis); err != nil {
		t.Fatal(err)
	}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"initialized":true,"cluster_id":%q,"leader_cluster_address":%q}`, genesis.ClusterID, n.Addr())
	}))
	t.Cleanup(api.Close)
	return n, api.URL
}

// putUnsealKeys stores a description of unseal keys.
func putUnsealKeys(t *testing.T, n *cluster.Node, k fsm.UnsealKeys) {
	t.Helper()
	if r, err := n.Propose(ctx, &fsm.PutUnsealKeys{Keys: k}); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
}

// TestCopiedDescriptionOfUnsealKeys: a cluster that has copied the readable part of another one's
// description does not get the node that holds the keys.
func TestCopiedDescriptionOfUnsealKeys(t *testing.T) {
	t.Parallel()
	original, _ := startFounder(t, nil)
	keys, copied, err := original.MintUnsealKeys(1, 1)
	if err != nil {
		t.Fatal(err)
	}
	other, api := startFounder(t, nil)
	_, own, err := other.MintUnsealKeys(1, 1)
	if err != nil {
		t.Fatal(err)
	}
	copied.MemberKey = own.MemberKey
	putUnsealKeys(t, other, copied)

	n := startOutsideNode(t, "a", cluster.Join{})
	checkRefused(t, "a join without keys", "waits for the unseal keys", func() error { return n.Join(ctx, api, "", false) })
	checkError(t, n.SubmitUnsealKey(ctx, hex.EncodeToString(keys[0])), "failed to prove the secret")
	if n.Status().Initialized || other.AdmissionStatus().Admitted != 0 {
		t.Errorf("got %+v and %+v, want no admission", n.Status(), other.AdmissionStatus())
	}
}

// maskService is a key service whose key is one byte. With encryptOnly, it unwraps only its own
// results, as the holder of a public key could.
type maskService struct {
	key         byte
	encryptOnly bool
	wrapped     sync.Map
}

func (*maskService) Type() string { return "mask" }

func (s *maskService) mask(in []byte) []byte {
	out := bytes.Repeat([]byte{s.key}, len(in))
	subtle.XORBytes(out, out, in)
	return out
}

func (s *maskService) Wrap(_ context.Context, plain []byte) ([]byte, error) {
	s.wrapped.Store(string(s.mask(plain)), true)
	return s.mask(plain), nil
}

func (s *maskService) Unwrap(_ context.Context, wrapped []byte) ([]byte, error) {
	if _, own := s.wrapped.Load(string(wrapped)); s.encryptOnly && !own {
		return nil, errors.New("permission denied")
	}
	return s.mask(wrapped), nil
}

func TestAdmissionBySeal(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		member, applicant *maskService
		wantError         string
	}{
		"same key":                 {&maskService{key: 1}, &maskService{key: 1}, ""},
		"other key":                {&maskService{key: 1}, &maskService{key: 2}, "does not have the key"},
		"applicant cannot decrypt": {&maskService{key: 1}, &maskService{key: 1, encryptOnly: true}, "does not have the key"},
		"member cannot decrypt":    {&maskService{key: 1, encryptOnly: true}, &maskService{key: 1}, "failed to prove access"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			member, api := startFounder(t, seal.NewKeeper(c.member, nil, rand.Reader))
			n := openNode(t, cluster.Config{NodeID: "a", Seal: seal.NewKeeper(c.applicant, nil, rand.Reader)})
			if c.wantError == "" {
				checkJoins(t, n, api, "")
				waitForMembership(t, n)
				return
			}
			if err := n.Join(ctx, api, "", false); err == nil || !strings.Contains(err.Error(), c.wantError) {
				t.Errorf("got %v, want %q", err, c.wantError)
			}
			if n.Status().Initialized || member.AdmissionStatus().Admitted != 0 {
				t.Errorf("got %+v and %+v, want no admission", n.Status(), member.AdmissionStatus())
			}
		})
	}
}
