package replica

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// stateHasher computes the hashes of a replica's state at checkpoints, in the background.
type stateHasher struct {
	fail         func(error)
	spawn        func(func()) bool
	closing      <-chan struct{}
	lastDuration atomic.Int64 // of the last hash, in nanoseconds
	copied       copyMark

	mu          sync.Mutex
	lastVerdict uint64          // index of the last majority hash
	running     map[uint64]bool // indexes being hashed
	hashes      []fsm.StateHash // the latest local hashes
	verdicts    []fsm.StateHash // the latest majority hashes
	hashDone    chan struct{}   // closed and replaced when a hash finishes
}

const (
	// maxConcurrentHashes limits concurrent hashing. Further checkpoints are skipped.
	maxConcurrentHashes = 2
	// keptHashes is how many hashes a replica remembers.
	keptHashes = 16
)

// onApplied is called after each entry, on the goroutine that applies.
func (h *stateHasher) onApplied(m *fsm.Machine) {
	if m.Maintenance().Checkpoint() == m.Index() && m.Index() > 0 {
		h.startHash(m)
	}
	if v := m.Maintenance().MajorityHash(); v.Index != 0 {
		h.addVerdict(v)
	}
}

func (h *stateHasher) startHash(m *fsm.Machine) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.running) >= maxConcurrentHashes {
		return
	}
	f := m.Freeze()
	h.running[f.Index()] = true
	if !h.spawn(func() { h.hashState(f) }) {
		delete(h.running, f.Index())
	}
}

func (h *stateHasher) hashState(f *fsm.Frozen) {
	begin := time.Now()
	sum := sha256.New()
	throttled := &throttledWriter{dst: sum, resumed: begin}
	abortable := snapshotstore.NewWriter(throttled, h.closing)
	w := bufio.NewWriterSize(abortable, 256<<10)
	err := snapshot.WriteRows(w, f)
	if err == nil {
		err = w.Flush()
	}
	v := fsm.StateHash{Index: f.Index()}
	sum.Sum(v.Hash[:0])
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.running, v.Index)
	if err == nil {
		h.hashes = appendHash(h.hashes, v)
		h.lastDuration.Store(int64(time.Since(begin)))
		h.checkDivergence()
	}
	close(h.hashDone)
	h.hashDone = make(chan struct{})
}

// appendHash appends v, and drops the oldest hashes beyond keptHashes.
func appendHash(hashes []fsm.StateHash, v fsm.StateHash) []fsm.StateHash {
	excess := max(0, len(hashes)+1-keptHashes)
	return append(hashes[excess:], v)
}

// throttledWriter sleeps after each write for as long as it took to produce and write the bytes.
// Hashing thus takes only half of a core, which is enough for background work.
type throttledWriter struct {
	dst     io.Writer
	resumed time.Time
}

func (w *throttledWriter) Write(b []byte) (int, error) {
	const longestSleep = 100 * time.Millisecond // a closing node waits for it
	n, err := w.dst.Write(b)
	time.Sleep(min(time.Since(w.resumed), longestSleep))
	w.resumed = time.Now()
	return n, err
}

func (h *stateHasher) addVerdict(v fsm.StateHash) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if v.Index == h.lastVerdict {
		return
	}
	h.lastVerdict = v.Index
	h.verdicts = appendHash(h.verdicts, v)
	h.checkDivergence()
}

// checkDivergence stops the replica if one of its hashes differs from the majority's. An equal
// hash confirms a copied state. The caller holds h.mu.
func (h *stateHasher) checkDivergence() {
	for _, v := range h.verdicts {
		for _, o := range h.hashes {
			if o.Index == v.Index && o.Hash != v.Hash {
				h.fail(fmt.Errorf("at index %d its state hash is %x, but the majority of the voters has %x: "+
					"the replica has diverged", v.Index, o.Hash, v.Hash))
				return
			}
			if o == v && h.copied.confirm(v.Index) {
				h.spawn(h.copied.removeFile)
			}
		}
	}
}

// hashAt implements Replica.HashAt.
func (h *stateHasher) hashAt(ctx context.Context, index uint64) ([]byte, error) {
	for {
		h.mu.Lock()
		hashDone, running := h.hashDone, h.running[index]
		for _, v := range h.hashes {
			if v.Index == index {
				h.mu.Unlock()
				return v.Hash[:], nil
			}
		}
		h.mu.Unlock()
		if !running {
			return nil, rpc.RefusedError(fmt.Sprintf("this node has no hash of its state at index %d", index))
		}
		select {
		case <-hashDone:
		case <-ctx.Done():
			return nil, rpc.ErrBusy
		}
	}
}

// HashAt returns the hash of the state at an applied checkpoint. It returns rpc.ErrBusy if ctx ends
// before the hash is ready.
func (r *Replica) HashAt(ctx context.Context, index uint64) ([]byte, error) {
	return r.hasher.hashAt(ctx, index)
}

// LastHashDuration returns how long the last hash took.
func (r *Replica) LastHashDuration() time.Duration {
	return time.Duration(r.hasher.lastDuration.Load())
}
