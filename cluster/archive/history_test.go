package archive

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
)

// history plays a cluster that writes an archive, and remembers the hash of each of its states.
type history struct {
	*testing.T
	store   Store
	archive *Archive
	writer  *Writer
	openers Openers
	tenure  Tenure
	machine *fsm.Machine
	now     token.Instant
	pending []Entry
	hashes  map[fsm.ArchiveMoment][sha256.Size]byte
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (h *history) check(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func newSealKey() seal.Key { return must(seal.NewKey(rand.Reader)) }

// startHistory begins an archive with the base of a new cluster.
func startHistory(t *testing.T, store Store) *history {
	h := &history{
		T: t, store: store, openers: Openers{Key: newSealKey()}, machine: fsm.New(),
		tenure: Tenure{"a", 1000, newSealKey()},
		now:    token.InstantOf(time.Unix(1_800_000_000, 0)), hashes: map[fsm.ArchiveMoment][sha256.Size]byte{},
	}
	h.check(Create(t.Context(), store, h.openers))
	h.archive = h.open(Keys{Seal: []seal.Key{h.openers.Key}})
	h.elect()
	h.apply(&fsm.Initialize{ClusterID: "a", Policies: []policy.Policy{{Name: policy.Default}}, Root: token.Record{
		Hash: token.Hash{1}, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root",
	}})
	h.begin()
	return h
}

func (h *history) open(keys Keys) *Archive { return must(Open(h.Context(), h.store, keys)) }

func (h *history) elect() {
	h.writer = must(h.archive.NewWriter(h.Context(), WriterConfig{Tenure: h.tenure, TempDir: h.TempDir()}))
	h.check(h.writer.SetKeys(h.Context(), h.openers))
}

// succeed takes the archive over for another cluster with a seal key of its own, as a promotion does.
func (h *history) succeed(cluster string) Successor {
	s := Successor{Openers: Openers{Key: newSealKey()}}
	s.Tenure = Tenure{Cluster: cluster, ClaimKey: h.tenure.ClaimKey}
	s.Tenure.Since = must(h.archive.LatestRival(h.Context(), s.Tenure)).Since + 1
	h.check(Claim(h.Context(), h.store, s.Tenure))
	h.check(h.archive.TakeOver(h.Context(), s))
	return s
}

func (h *history) apply(c fsm.Command) { h.check(h.try(c)) }

// try applies a command a second after the last one. Every other index is left out, as Raft's own are.
func (h *history) try(c fsm.Command) error {
	kind, body, err := fsm.EncodeCommand(c)
	h.check(err)
	h.now = h.now.Add(time.Second)
	e := Entry{Index: h.machine.Index() + 2}
	e.Data = fsm.AppendEntry(nil, fsm.Entry{At: h.now, Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}}})
	result := must(h.machine.Apply(e.Index, e.Data))[0]
	h.pending = append(h.pending, e)
	h.remember()
	return result.Err()
}

func (h *history) moment() fsm.ArchiveMoment {
	timeline := uint32(h.machine.Maintenance().LastRestore().StoreEpoch) + 1
	return fsm.ArchiveMoment{Timeline: timeline, Index: h.machine.Index(), At: h.now}
}

func (h *history) remember() { h.hashes[h.moment()] = must(snapshot.Digest(h.machine.Freeze())) }

func (h *history) write(n int) {
	for range n {
		h.apply(&fsm.PutPolicy{Policy: policy.Policy{Name: fmt.Sprint("payroll-", h.machine.Index())}})
	}
}

// ship writes n policies, and adds one object.
func (h *history) ship(n int) {
	h.write(n)
	h.check(h.writer.Append(h.Context(), h.pending, Mark{1}))
	h.pending = nil
}

func (h *history) shipWithBase(n int) {
	h.write(n)
	must(must(h.writer.AppendWithBase(h.Context(), h.pending, Mark{1}, h.machine.Freeze()))(h.Context()))
	h.pending = nil
}

// begin drops the pending entries, and begins a span.
func (h *history) begin() {
	h.check(h.writer.Begin(h.Context(), h.machine.Freeze(), Mark{}, h.now))
	h.pending = nil
}

// restore goes back to a moment, in a new timeline.
func (h *history) restore(t Target) {
	past := must(h.archive.Replay(h.Context(), t)).Machine()
	past.MergeClusterState(h.machine)
	h.machine, h.now = past, h.now.Add(time.Minute)
	h.remember()
	h.begin()
}

// wantState fails unless the cursor has the state that the cluster had at its moment.
func (h *history) wantState(c *Cursor, want fsm.ArchiveMoment) {
	h.Helper()
	if c.Moment() != want || must(snapshot.Digest(c.Machine().Freeze())) != h.hashes[want] {
		h.Errorf("got a state of %v, want that of the cluster at %v", c.Moment(), want)
	}
}

// addUnsealKeys gives the present seal key an escrow for three new keys, of which two suffice.
func (h *history) addUnsealKeys() (keys []string) {
	secret, shares, err := shamir.Split(rand.Reader, 3, 2)
	h.check(err)
	var fingerprints []fsm.ShareFingerprint
	for _, s := range shares {
		keys, fingerprints = append(keys, fmt.Sprintf("%x", s.Bytes())), append(fingerprints, s.Fingerprint())
	}
	h.openers.Unseal = []UnsealOpener{{Recipient: must(seal.NewRecipient(secret, 2, fingerprints))}}
	h.useSealKey(h.openers.Key)
	return keys
}

func (h *history) useSealKey(key seal.Key) {
	h.openers.Key = key
	for i, u := range h.openers.Unseal {
		h.openers.Unseal[i].Escrow = must(seal.Keys{Current: key}.Escrow(u.Keys.PublicKey))
	}
	h.check(h.writer.SetKeys(h.Context(), h.openers))
}
