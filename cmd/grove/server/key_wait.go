package server

import (
	"context"
	"net/http"
	"strings"
	"sync"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
)

// keyWait collects the unseal keys for one start of a node. It implements sealedapi.SealedNode.
type keyWait struct {
	dataDir  string
	keys     seal.Collector
	complete chan unsealing

	mu    sync.Mutex // held while a key is added
	peers string     // the checksum that came with the collected keys

	released sync.Once
	done     chan struct{} // closed by release
	api      http.Handler  // nil if the node has not started
}

// unsealing is a threshold of keys, with the checksum of the peers.json that their holders have confirmed.
type unsealing struct {
	shares []shamir.Share
	peers  string
}

var errConfirmPeers = fsm.Errorf(fsm.Invalid, "raft/peers.json in the data directory would replace the members of "+
	"the cluster. If you have written it, send each key with -confirm-peers (confirm_peers) and the SHA-256 of your "+
	"list, as sha256sum prints it. Otherwise delete the file")

func newKeyWait(dataDir string) *keyWait {
	return &keyWait{dataDir: dataDir, complete: make(chan unsealing, 1), done: make(chan struct{})}
}

// sets reads the file each time, because a node that is still stopping may follow a rekey.
func (w *keyWait) sets() []fsm.UnsealKeySet {
	return pki.SealedFile(w.dataDir).UnsealKeysEnvelope().KeySets()
}

func (w *keyWait) Progress() (st fsm.AdmissionStatus) {
	w.keys.Describe(&st, w.sets()...)
	return st
}

func (w *keyWait) ResetKeys() { w.keys.Reset() }

// add takes a key. All keys of one unsealing confirm the same peers.json, or its absence.
func (w *keyWait) add(key, confirmedPeers string) (unsealing, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	peers := cluster.PeersChecksum(w.dataDir)
	if peers != "" && !strings.EqualFold(confirmedPeers, peers) {
		return unsealing{}, errConfirmPeers
	}
	if peers != w.peers {
		w.keys.Reset()
		w.peers = peers
	}
	shares, err := w.keys.Add(key, w.sets()...)
	return unsealing{shares, peers}, err
}

func (w *keyWait) SubmitKey(ctx context.Context, key, confirmedPeers string) (http.Handler, error) {
	u, err := w.add(key, confirmedPeers)
	if u.shares == nil {
		return nil, err
	}
	select {
	case w.complete <- u:
	default: // another request has completed the keys, too
	}
	select {
	case <-w.done:
	case <-ctx.Done():
		return nil, fsm.Errorf(fsm.Unavailable, "the node has its keys, and still loads its state")
	}
	if w.api == nil {
		return nil, fsm.Errorf(fsm.Unavailable,
			"the keys are right, but the node has not started: its log has the cause")
	}
	return w.api, nil
}

// release answers the request with the last key. api is nil if the node has not started.
func (w *keyWait) release(api http.Handler) {
	w.released.Do(func() {
		w.api = api
		w.keys.Reset()
		close(w.done)
	})
}
