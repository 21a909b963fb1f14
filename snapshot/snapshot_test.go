package snapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// wantRoundTrip restores a machine from r and checks that its snapshot equals file.
func wantRoundTrip(t *testing.T, r io.Reader, file []byte) *fsm.Machine {
	t.Helper()
	m, err := Read(r)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(writeSnapshot(t, m), file) {
		t.Error("a restored machine writes a different snapshot")
	}
	return m
}

func mustDigest(t *testing.T, m *fsm.Machine) [32]byte {
	t.Helper()
	d, err := Digest(m.Freeze())
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// firstBlock returns the decompressed first block of a snapshot.
func firstBlock(t testing.TB, file []byte) []byte {
	t.Helper()
	z, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	size := binary.BigEndian.Uint32(file[len(magic)+2:])
	rows, err := z.DecodeAll(file[len(magic)+6:][:size], nil)
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// TestRoundTrip checks that the concurrent Read and a sequential restore both give the same state.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]*fsm.Machine{
		"empty":      fsm.New(),
		"tokens":     sample(t, inputSize(100, 12_000)).machine,
		"reclaiming": sampleDeadTokens(t).machine,
		"answers":    sampleIdempotency(t).machine,
		// Each result has its own row, so the limit on the row size does not apply to their sum.
		"large results": sampleRenewals(t, fsm.ClusterVersion, inputSize(20, 600)),
	} {
		t.Run(name, func(t *testing.T) {
			file := writeSnapshot(t, m)
			if large := name == "large results" || name == "tokens" && !testing.Short(); large && len(firstBlock(t, file)) < blockSize {
				t.Fatal("the sample does not fill a block")
			}
			fast := wantRoundTrip(t, iotest.OneByteReader(bytes.NewReader(file)), file)
			slow, err := m.Freeze().Thaw()
			if err != nil {
				t.Fatal(err)
			}
			if a, b, want := mustDigest(t, fast), mustDigest(t, slow), mustDigest(t, m); a != want || b != want {
				t.Errorf("digest %x, row by row %x, want %x", a, b, want)
			}
		})
	}
}

// decodeRows returns the block of uncompressed rows.
func decodeRows(plain []byte) *block {
	b := &block{plain: plain}
	b.decodeRows(true)
	return b
}

// TestReusedBlockKeepsNothing restores rows from a block that held other rows in the same places.
func TestReusedBlockKeepsNothing(t *testing.T) {
	t.Parallel()
	m := sample(t, 40).machine
	rows := decodeRows(firstBlock(t, writeSnapshot(t, m))).rows
	others := slices.Clone(rows)
	for range 7 {
		others = slices.Concat(others[len(others)-3:], others[:len(others)-3])
		slices.Reverse(others)
		reused := decodeRows(joinRows(others))
		reused.plain = joinRows(rows)
		reused.decodeRows(true)
		s := scanner{info: Info{ByKind: map[fsm.RowKind]uint64{}}, restorer: fsm.NewRestorer()}
		if err := s.useRows(reused); err != nil {
			t.Fatal(err)
		}
		restored, err := s.restorer.Finish()
		if err != nil {
			t.Fatal(err)
		}
		if got, want := mustDigest(t, restored), mustDigest(t, m); got != want {
			t.Fatalf("digest %x, want %x", got, want)
		}
	}
}

// TestRowBetweenTokensIsRefused checks the order of rows within a block, whose tokens are added together.
func TestRowBetweenTokensIsRefused(t *testing.T) {
	t.Parallel()
	rows := decodeRows(firstBlock(t, writeSnapshot(t, sample(t, 10).machine))).rows
	first := slices.IndexFunc(rows, func(r row) bool { return r.kind == fsm.RowToken })
	for _, other := range []row{rows[first-1], rows[len(rows)-1]} {
		bad := slices.Insert(slices.Clone(rows), first+1, other)
		s := scanner{info: Info{ByKind: map[fsm.RowKind]uint64{}}, restorer: fsm.NewRestorer()}
		if err := s.useRows(decodeRows(joinRows(bad))); !errors.Is(err, ErrCorrupt) {
			t.Errorf("a row of kind %d between tokens: %v, want ErrCorrupt", other.kind, err)
		}
	}
}

// TestStateKeepsNoMemoryOfABlock overwrites a block after its rows were restored.
func TestStateKeepsNoMemoryOfABlock(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.snap")
	if err != nil || len(files) == 0 {
		t.Fatalf("got the fixtures %v, %v", files, err)
	}
	for _, name := range files {
		file, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		want, err := Read(bytes.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		var plain bytes.Buffer
		if err := WriteRows(&plain, want.Freeze()); err != nil {
			t.Fatal(err)
		}
		digest, restorer := sha256.Sum256(plain.Bytes()), fsm.NewRestorer()
		s := scanner{info: Info{ByKind: map[fsm.RowKind]uint64{}}, restorer: restorer}
		if err := s.useRows(decodeRows(plain.Bytes())); err != nil {
			t.Fatal(err)
		}
		clear(plain.Bytes())
		if got, err := restorer.Finish(); err != nil || mustDigest(t, got) != digest {
			t.Errorf("%s: the state has changed with the block (%v)", name, err)
		}
	}
}

// TestBlocksDoNotDependOnTheWorkers checks that equal states give equal bytes on any machine.
func TestBlocksDoNotDependOnTheWorkers(t *testing.T) {
	t.Parallel()
	write := func(workers int) []byte {
		var out bytes.Buffer
		w, err := newBlockWriter(&out, workers)
		if err != nil {
			t.Fatal(err)
		}
		defer w.close()
		for i := range 9 {
			body := bytes.Repeat([]byte{byte(i)}, blockSize/2)
			if err := w.add(binary.AppendUvarint([]byte{byte(fsm.RowHeader)}, uint64(len(body))), body); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.flush(); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	want := write(1)
	for _, workers := range []int{2, 3, 8} {
		if got := write(workers); !bytes.Equal(got, want) {
			t.Errorf("%d workers write %d bytes that differ from the %d bytes of one", workers, len(got), len(want))
		}
	}
}

// TestUndecodableTokenIsNotWritten checks the verification of outgoing blocks.
func TestUndecodableTokenIsNotWritten(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	w, err := newBlockWriter(&out, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer w.close()
	if err := errors.Join(w.add([]byte{byte(fsm.RowToken), 1}, []byte{0xff}), w.flush()); err == nil || out.Len() > 0 {
		t.Errorf("got %d bytes and the error %v, want only an error", out.Len(), err)
	}
}

// TestDamagedRowsAreRefused checks that a malformed row is rejected even if its framing is valid.
func TestDamagedRowsAreRefused(t *testing.T) {
	t.Parallel()
	file := writeSnapshot(t, sample(t, inputSize(10, 300)).machine)
	whole := decodeRows(firstBlock(t, file))
	for i, r := range whole.rows {
		if r.kind != fsm.RowToken {
			continue
		}
		for name, body := range map[string]string{
			"cut":     r.body[:len(r.body)-1],
			"padded":  r.body + "\x00",
			"empty":   "",
			"doubled": r.body + r.body,
		} {
			bad := slices.Clone(whole.rows)
			bad[i].body = body
			restorer := fsm.NewRestorer()
			s := scanner{info: Info{ByKind: map[fsm.RowKind]uint64{}}, restorer: restorer}
			if err := s.useRows(decodeRows(joinRows(bad))); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("row %d, %s: %v, want ErrCorrupt", i, name, err)
			}
		}
	}
}

// joinRows is the inverse of splitRows.
func joinRows(rows []row) []byte {
	var b []byte
	for _, r := range rows {
		b = binary.AppendUvarint(append(b, byte(r.kind)), uint64(len(r.body)))
		b = append(b, r.body...)
	}
	return b
}

func TestInspect(t *testing.T) {
	t.Parallel()
	info, err := Inspect(bytes.NewReader(writeSnapshot(t, sample(t, 500).machine)))
	if err != nil {
		t.Fatal(err)
	}
	if info.ByKind[fsm.RowToken] != 501 || info.ByKind[fsm.RowHeader] != 1 || info.Version != Version {
		t.Errorf("Inspect: %+v, want 501 tokens, 1 header, version %d", info, Version)
	}
	var sum uint64
	for _, n := range info.ByKind {
		sum += n
	}
	if sum != info.Rows {
		t.Errorf("%d rows by kind, %d rows", sum, info.Rows)
	}
}

func TestDigestFollowsTheState(t *testing.T) {
	t.Parallel()
	b := sample(t, 5)
	before := mustDigest(t, b.machine)
	b.machine.Advance(b.index + 1)
	after := mustDigest(t, b.machine)
	if before == after {
		t.Error("two states at different indexes have one digest")
	}
}

func TestEveryTruncationIsRefused(t *testing.T) {
	t.Parallel()
	file := writeSnapshot(t, sample(t, 3).machine)
	for _, n := range offsets(len(file)) {
		if _, err := Read(bytes.NewReader(file[:n])); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("first %d of %d bytes: %v, want ErrCorrupt", n, len(file), err)
		}
	}
	if _, err := Read(bytes.NewReader(append(file, 0))); !errors.Is(err, ErrCorrupt) {
		t.Errorf("one byte more: %v, want ErrCorrupt", err)
	}
}

// refusedFlip reports whether err is the right error for damage at offset at: ErrVersion in the
// version field, and ErrCorrupt elsewhere.
func refusedFlip(at int, err error) bool {
	if at == len(magic) || at == len(magic)+1 {
		return errors.Is(err, ErrVersion) && !errors.Is(err, ErrCorrupt)
	}
	return errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion)
}

func TestEveryFlipIsRefused(t *testing.T) {
	t.Parallel()
	file := writeSnapshot(t, sample(t, 3).machine)
	for _, i := range offsets(len(file)) {
		for _, mask := range []byte{1, 2, 4, 8, 16, 32, 64, 128, 255} {
			bad := bytes.Clone(file)
			bad[i] ^= mask
			if _, err := Read(bytes.NewReader(bad)); !refusedFlip(i, err) {
				t.Fatalf("bits %08b of byte %d flipped: %v", mask, i, err)
			}
		}
	}
}

func TestUnknownVersion(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{0, Version + 1, 0xffff} {
		file := writeSnapshot(t, sample(t, 1).machine)
		binary.BigEndian.PutUint16(file[len(magic):], version)
		_, err := Read(bytes.NewReader(file))
		if !errors.Is(err, ErrVersion) || errors.Is(err, ErrCorrupt) {
			t.Errorf("version %d: %v, want ErrVersion and not ErrCorrupt", version, err)
		}
	}
}

// TestHostileLengths checks that Read rejects length fields that exceed the data or the limits.
func TestHostileLengths(t *testing.T) {
	t.Parallel()
	z, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	header := binary.BigEndian.AppendUint16([]byte(magic), Version)
	block := func(rows []byte) []byte {
		b := z.EncodeAll(rows, nil)
		return append(binary.BigEndian.AppendUint32(bytes.Clone(header), uint32(len(b))), b...)
	}
	for name, file := range map[string][]byte{
		"block longer than allowed":  binary.BigEndian.AppendUint32(bytes.Clone(header), 0xffffffff),
		"block longer than the file": binary.BigEndian.AppendUint32(bytes.Clone(header), maxBlock),
		"zip bomb":                   block(make([]byte, maxBlock+1)),
		"row longer than its block":  block([]byte{1, 0xff, 0xff, 0xff, 0xff, 0x0f}),
		"varint without an end":      block(bytes.Repeat([]byte{0xff}, 20)),
		"kind without a length":      block([]byte{1}),
		"unknown kind":               block([]byte{99, 0}),
		"empty file":                 nil,
		"header only":                header,
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Read(bytes.NewReader(file)); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%v, want ErrCorrupt", err)
			}
		})
	}
}

// TestReaderFails checks that an I/O error is not reported as corruption.
func TestReaderFails(t *testing.T) {
	t.Parallel()
	file := writeSnapshot(t, sample(t, 3).machine)
	broken := errors.New("the disk is gone")
	for _, n := range offsets(len(file) + 1) {
		_, err := Read(io.MultiReader(bytes.NewReader(file[:n]), iotest.ErrReader(broken)))
		if !errors.Is(err, broken) || errors.Is(err, ErrCorrupt) {
			t.Fatalf("after %d bytes: %v, want %v and not ErrCorrupt", n, err, broken)
		}
	}
}

// limitWriter accepts n bytes and then fails.
type limitWriter struct{ n int }

var errFull = errors.New("disk full")

func (w *limitWriter) Write(p []byte) (int, error) {
	if len(p) > w.n {
		return 0, errFull
	}
	w.n -= len(p)
	return len(p), nil
}

func TestWriterFails(t *testing.T) {
	t.Parallel()
	m := sample(t, 3).machine
	size := len(writeSnapshot(t, m))
	for _, n := range offsets(size) {
		if err := Write(&limitWriter{n}, m.Freeze()); !errors.Is(err, errFull) {
			t.Fatalf("room for %d of %d bytes: %v, want %v", n, size, err, errFull)
		}
	}
	if err := Write(&limitWriter{size}, m.Freeze()); err != nil {
		t.Errorf("room for all: %v", err)
	}
}

func FuzzRead(f *testing.F) {
	f.Add(writeSnapshot(f, sample(f, 3).machine))
	f.Add(writeSnapshot(f, fsm.New()))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Read(bytes.NewReader(b))
		if err == nil {
			if err := m.Check(); err != nil {
				t.Errorf("restored a state that violates an invariant: %v", err)
			}
		} else if !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
			t.Errorf("%v is neither ErrCorrupt nor ErrVersion", err)
		}
	})
}

// FuzzRows fuzzes the row decoder directly, because random input never passes the checksum and
// decompression.
func FuzzRows(f *testing.F) {
	f.Add(firstBlock(f, writeSnapshot(f, sample(f, 3).machine)))
	f.Fuzz(func(t *testing.T, rows []byte) {
		// Rows decoded in advance and rows decoded by the Restorer must agree.
		fast, slow := fsm.NewRestorer(), fsm.NewRestorer()
		ahead := scanner{info: Info{ByKind: map[fsm.RowKind]uint64{}}, restorer: fast}
		b := decodeRows(rows)
		err, err2 := ahead.useRows(b), b.err
		if ahead.info.newer() {
			return
		}
		for _, r := range b.rows {
			if err2 == nil {
				err2 = slow.Add(r.kind, []byte(r.body))
			}
		}
		if (err == nil) != (err2 == nil) {
			t.Fatalf("decoded ahead: %v, one by one: %v", err, err2)
		}
		if err != nil {
			return
		}
		m, err := fast.Finish()
		if err != nil {
			return
		}
		if err := m.Check(); err != nil {
			t.Errorf("restored a state that violates an invariant: %v", err)
		}
		if _, err := Digest(m.Freeze()); err != nil {
			t.Errorf("a restored state has no digest: %v", err)
		}
	})
}

// sampleRenewals returns a machine at the given cluster version whose session holds n results of
// 128 KiB. They come from n renewals of a use-limited token with the largest allowed metadata.
func sampleRenewals(t *testing.T, version uint32, n int) *fsm.Machine {
	t.Helper()
	b := sample(t, 0)
	session, limited := fsm.SessionID{7}, token.Hash{9}
	b.apply(fsm.Group{}, &fsm.SetClusterVersion{Version: version}, &fsm.OpenSession{Session: session, Node: "n1"}, &fsm.CreateToken{Caller: b.caller(), Token: token.Record{
		Hash: limited, Accessor: "limited", Type: token.Service, Parent: b.caller().Token, Path: "auth/token/create", TTL: time.Hour, Renewable: true,
		NumUses: 10_000, Policies: []string{"default"}, Meta: map[string]string{"m": strings.Repeat("x", 1<<16-1)},
	}})
	renew := &fsm.RenewToken{Caller: fsm.Caller{Token: limited, Epoch: b.machine.Epoch()}, Target: fsm.Target{Token: limited}, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour}
	b.apply(fsm.Group{Session: session, Low: 1}, slices.Repeat([]fsm.Command{renew}, n)...)
	return b.machine
}

// TestUnreadableSnapshotIsAnError checks that Write fails on an oversized row. At cluster version
// 0, all results of a session share one row.
func TestUnreadableSnapshotIsAnError(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes a row of 75 MiB")
	}
	if err := Write(io.Discard, sampleRenewals(t, 0, 600).Freeze()); err == nil {
		t.Error("a row that older builds cannot read was written without an error")
	}
}

// offsets returns the offsets below size. A short run takes those of the header and the end, and a
// sample of the others.
func offsets(size int) (all []int) {
	for i := range size {
		if !testing.Short() || i < 16 || i >= size-4 || i%61 == 0 {
			all = append(all, i)
		}
	}
	return all
}
