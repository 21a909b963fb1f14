package cluster_test

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/harness"
)

// unsealWith opens the node in dir with the only key of a set.
func unsealWith(t *testing.T, dir string, key []byte) (*cluster.Node, error) {
	t.Helper()
	shares, keeper := []shamir.Share{shamir.Share(key)}, seal.NewShamirKeeper(nil, rand.Reader)
	secret, err := shamir.Combine(shares)
	if err == nil {
		err = keeper.UnsealWith(secret, pki.Envelope(dir))
	}
	if err != nil {
		return nil, err
	}
	n := openNode(t, cluster.Config{DataDir: dir, Seal: keeper})
	<-n.ResumeWith(shares)
	return n, nil
}

// TestInterruptedRekey stops a node between the two steps of a rekey.
func TestInterruptedRekey(t *testing.T) {
	t.Parallel()
	for name, finishes := range map[string]func(t *testing.T, n *cluster.Node, dir string, key []byte) *cluster.Node{
		"the new key unseals": func(t *testing.T, n *cluster.Node, dir string, key []byte) *cluster.Node {
			n.Close()
			n, err := unsealWith(t, dir, key)
			if err != nil {
				t.Fatal(err)
			}
			return n
		},
		"the new key reaches a serving node": func(t *testing.T, n *cluster.Node, _ string, key []byte) *cluster.Node {
			if err := n.SubmitUnsealKey(ctx, hex.EncodeToString(key)); err != nil {
				t.Fatal(err)
			}
			return n
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			n := openNode(t, cluster.Config{DataDir: dir, Seal: seal.NewShamirKeeper(nil, rand.Reader)})
			checkError(t, n.Init(ctx, harness.Genesis("sealed")), "needs unseal keys")
			old, err := n.InitSealed(ctx, harness.Genesis("sealed"), 1, 1)
			if err != nil {
				t.Fatal(err)
			}
			_, err = n.InitSealed(ctx, harness.Genesis("sealed"), 1, 1)
			checkError(t, err, "already initialized")
			var replaces fsm.JoinHash
			n.View(func(m *fsm.Machine) { replaces = m.UnsealKeys().Applicant })
			keys, next, err := n.MintUnsealKeys(1, 1)
			if err == nil {
				_, err = n.StageUnsealKeys(ctx, replaces, next)
			}
			if err = errors.Join(err, n.RotateSealKey(ctx, false), n.Close()); err != nil {
				t.Fatal(err)
			}
			if _, err := pki.Load(dir); !errors.Is(err, seal.ErrNeedsUnsealKeys) {
				t.Errorf("without keys: got %v, want %v", err, seal.ErrNeedsUnsealKeys)
			}
			if n, err = unsealWith(t, dir, old[0]); err != nil || !n.AdmissionStatus().RekeyUnfinished {
				t.Fatalf("with the old key: got %v, want a node with an unfinished rekey", err)
			}

			n = finishes(t, n, dir, keys[0])
			_, err = n.ActivateUnsealKeys(ctx, replaces, next)
			checkError(t, err, "replaced meanwhile")
			n.Close()
			_, err = unsealWith(t, dir, old[0])
			checkError(t, err, "do not decrypt")
			if n, err = unsealWith(t, dir, keys[0]); err != nil || n.AdmissionStatus().RekeyUnfinished {
				t.Errorf("with the new key: got %v, want a node whose rekey is finished", err)
			}
		})
	}
}

// TestInterruptedRekeyWithoutPresentKeys starts from a state that lacks the keys of the disk, and
// stages keys twice without activating them.
func TestInterruptedRekeyWithoutPresentKeys(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, cluster.Config{DataDir: dir, Seal: seal.NewShamirKeeper(nil, rand.Reader)})
	old, err := n.InitSealed(ctx, harness.Genesis("sealed"), 1, 1)
	if err == nil {
		_, err = n.Propose(ctx, &fsm.PutUnsealKeys{})
	}
	if err != nil {
		t.Fatal(err)
	}
	var keys [][]byte
	var next fsm.UnsealKeys
	for range 2 {
		if keys, next, err = n.MintUnsealKeys(1, 1); err == nil {
			_, err = n.StageUnsealKeys(ctx, fsm.JoinHash{}, next)
		}
		if err = errors.Join(err, n.Close()); err != nil {
			t.Fatal(err)
		}
		if n, err = unsealWith(t, dir, old[0]); err != nil || !n.AdmissionStatus().RekeyUnfinished {
			t.Fatalf("with the old key: got %v, want a node with an unfinished rekey", err)
		}
	}
	n.Close()
	if n, err = unsealWith(t, dir, keys[0]); err != nil || n.AdmissionStatus().RekeyUnfinished {
		t.Fatalf("with the new key: got %v, want a node whose rekey is finished", err)
	}
	n.Close()
	_, err = unsealWith(t, dir, old[0])
	checkError(t, err, "do not decrypt")
}

// initSealed returns a cluster of one node and its only unseal key.
func initSealed(t *testing.T, name string) (*cluster.Node, []byte) {
	t.Helper()
	n := openNode(t, cluster.Config{DataDir: t.TempDir(), Seal: seal.NewShamirKeeper(nil, rand.Reader)})
	genesis := harness.Genesis(name)
	genesis.ClusterID = name
	keys, err := n.InitSealed(ctx, genesis, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return n, keys[0]
}

// restoreFrom restores the state of source on n, from a snapshot in clear as earlier releases have saved it.
func restoreFrom(t *testing.T, n, source *cluster.Node) {
	t.Helper()
	var file bytes.Buffer
	image, err := source.Freeze()
	if err == nil {
		err = snapshot.Write(&file, image)
	}
	if err == nil {
		_, err = n.RestoreSnapshot(ctx, &file, true)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// wantSnapshotOpensWith checks that each of the keys alone makes a secret in a snapshot of n readable.
func wantSnapshotOpensWith(t *testing.T, n *cluster.Node, keys map[string][]byte) {
	t.Helper()
	secret, err := n.Keys().Seal([]byte("secret"), nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, key := range keys {
		target, _ := initSealed(t, "target")
		uploadLocked(t, target, backupOf(t, n))
		err := target.SubmitUnsealKey(ctx, hex.EncodeToString(key))
		if _, openErr := target.Keys().Open(secret, nil); err != nil || openErr != nil {
			t.Errorf("the %s key: got %v, %v, want the secret", name, err, openErr)
		}
		target.Close()
	}
}

// TestSnapshotsAfterARestoreOpenWithDeliveredKeys stops a rekey where nobody knows whether its response
// has arrived.
func TestSnapshotsAfterARestoreOpenWithDeliveredKeys(t *testing.T) {
	t.Parallel()
	source, sourceKey := initSealed(t, "source")
	n, own := initSealed(t, "own")
	_, outdated, err := n.MintUnsealKeys(1, 1)
	if err != nil {
		t.Fatal(err)
	}
	restoreFrom(t, n, source)
	var present fsm.UnsealKeys
	n.View(func(m *fsm.Machine) { present = m.UnsealKeys() })
	_, err = n.ActivateUnsealKeys(ctx, present.Applicant, outdated)
	checkError(t, err, "restored meanwhile")
	if _, err := n.Keys().Open(present.MemberKey, []byte("member key of the unseal keys")); err != nil {
		t.Errorf("the key with which a member admits nodes: got %v, want it readable", err)
	}

	keys, next, err := n.MintUnsealKeys(1, 1)
	if err == nil {
		_, err = n.StageUnsealKeys(ctx, present.Applicant, next)
	}
	if err = errors.Join(err, n.RotateSealKey(ctx, false)); err != nil {
		t.Fatal(err)
	}
	wantSnapshotOpensWith(t, n, map[string][]byte{"own": own, "new": keys[0]})
	if err := n.SubmitUnsealKey(ctx, hex.EncodeToString(sourceKey)); err != nil {
		t.Fatal(err)
	}
	wantSnapshotOpensWith(t, n, map[string][]byte{"adopted": sourceKey, "new": keys[0]})
}

// TestAlteredKeysInASnapshot edits the description of the keys, which a snapshot has in clear.
func TestAlteredKeysInASnapshot(t *testing.T) {
	t.Parallel()
	stranger, err := seal.NewRecipient(bytes.Repeat([]byte{1}, 32), 1, []fsm.ShareFingerprint{{1}})
	if err != nil {
		t.Fatal(err)
	}
	for name, alter := range map[string]func(*fsm.UnsealKeys){
		"another public key": func(k *fsm.UnsealKeys) { k.Escrow.PublicKey = stranger.Keys.PublicKey },
		"a further key":      func(k *fsm.UnsealKeys) { k.Fingerprints = slices.Concat(k.Fingerprints, stranger.Keys.Fingerprints) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source, key := initSealed(t, "source")
			var k fsm.UnsealKeys
			source.View(func(m *fsm.Machine) { k = m.UnsealKeys() })
			alter(&k)
			if r, err := source.Propose(ctx, &fsm.PutUnsealKeys{Keys: k}); err != nil || r.Err() != nil {
				t.Fatal(err, r.Err())
			}
			target, _ := initSealed(t, "target")
			restoreFrom(t, target, source)
			checkError(t, target.SubmitUnsealKey(ctx, hex.EncodeToString(key)), "was altered")
		})
	}
}

// TestDirectoryInClearTakesNoKeys gives a node with this seal a directory that needs no keys, and that
// has restored a snapshot of the real cluster.
func TestDirectoryInClearTakesNoKeys(t *testing.T) {
	t.Parallel()
	source, key := initSealed(t, "source")
	dir := t.TempDir()
	n := openNode(t, cluster.Config{DataDir: dir})
	if err := n.Init(ctx, harness.Genesis("stranger")); err != nil {
		t.Fatal(err)
	}
	restoreFrom(t, n, source)
	uploadLocked(t, n, backupOf(t, source))
	n.Close()
	n = openNode(t, cluster.Config{DataDir: dir, Seal: seal.NewShamirKeeper(nil, rand.Reader)})
	checkError(t, n.SubmitUnsealKey(ctx, hex.EncodeToString(key)), "is not sealed")
}

// TestStagedKeysOutlastARestore checks that a member can still wrap for both sets under the new keyring.
func TestStagedKeysOutlastARestore(t *testing.T) {
	t.Parallel()
	source, _ := initSealed(t, "source")
	n, _ := initSealed(t, "own")
	var present fsm.UnsealKeys
	n.View(func(m *fsm.Machine) { present = m.UnsealKeys() })
	_, next, err := n.MintUnsealKeys(1, 1)
	if err == nil {
		_, err = n.StageUnsealKeys(ctx, present.Applicant, next)
	}
	if err != nil {
		t.Fatal(err)
	}
	// A restore keeps the keys only for such a member, and a poll from before the end of init can undo the record.
	harness.Await(t, "the node is recorded as sealed by the keys", func() bool {
		var record fsm.Member
		n.View(func(m *fsm.Machine) { record, _ = m.Membership().Get(n.ID()) })
		return record.Sealed
	})
	restoreFrom(t, n, source)
	n.View(func(m *fsm.Machine) { present = m.UnsealKeys() })
	for _, set := range []fsm.UnsealKeySet{present.Set(), present.Next} {
		if _, err := n.Keys().Open(set.Authenticator, []byte("authenticator of the unseal keys")); err != nil {
			t.Errorf("got %v, want a readable authenticator", err)
		}
	}
	_, err = n.StageUnsealKeys(ctx, present.Applicant, next)
	checkError(t, err, "restored meanwhile")
}

// TestForgedMembersInTheLog appends a configuration to the log of a stopped node, which needs no key.
func TestForgedMembersInTheLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, cluster.Config{DataDir: dir, Seal: seal.NewShamirKeeper(nil, rand.Reader)})
	keys, err := n.InitSealed(ctx, harness.Genesis("sealed"), 1, 1)
	if err = errors.Join(err, n.Close()); err != nil {
		t.Fatal(err)
	}
	log, err := raftlog.OpenEmpty(dir, raftlog.DefaultSegmentBytes, seal.DiskKey{}, hclog.NewNullLogger()) // keeps the entries
	if err != nil {
		t.Fatal(err)
	}
	last, err := log.LastIndex()
	forged := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "other", Address: "127.0.0.1:1"}}})
	err = errors.Join(err, log.StoreLog(&raft.Log{Index: last + 1, Term: 2, Type: raft.LogConfiguration, Data: forged}), log.Close())
	if err != nil {
		t.Fatal(err)
	}
	keeper := seal.NewShamirKeeper(nil, rand.Reader)
	secret, err := shamir.Combine([]shamir.Share{shamir.Share(keys[0])})
	if err = errors.Join(err, keeper.UnsealWith(secret, pki.Envelope(dir))); err != nil {
		t.Fatal(err)
	}
	if n, err = cluster.Open(cluster.Config{DataDir: dir, ClusterAddr: "127.0.0.1:0", Seal: keeper}); err == nil {
		n.Close()
	}
	checkError(t, err, "damaged or forged")
}
