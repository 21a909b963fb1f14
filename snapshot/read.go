package snapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/fsm"
)

// ErrCorrupt is wrapped by every error about a file that is damaged, truncated or not a snapshot.
var ErrCorrupt = errors.New("corrupt snapshot")

// ErrVersion is wrapped when the file is of a version that this build does not know.
var ErrVersion = errors.New("unknown snapshot version")

// maxRow is the size of the largest row that Write accepts.
const maxRow = fsm.MaxEntryBytes

// maxBlock bounds a block, compressed or not, so that a corrupt length cannot exhaust memory.
const maxBlock = maxRow + 2*blockSize

// Info summarizes a snapshot.
type Info struct {
	Version        uint16 // of the format
	ClusterVersion uint32
	Rows           uint64
	ByKind         map[fsm.RowKind]uint64
	SHA256         [sha256.Size]byte
	// Encrypted reports that the rows are pieces of a ciphertext; see Open.
	Encrypted bool
}

// newer reports whether the rows are those of a newer release, which this build cannot decode.
func (i *Info) newer() bool { return i.ClusterVersion > fsm.ClusterVersion }

// Read restores a new machine from a plain snapshot or an archive. It reads r to the end and
// verifies checksums, row order and invariants. An I/O error of r is passed on, and matches neither
// ErrCorrupt nor ErrVersion. An encrypted snapshot is ErrEncrypted.
//
// Blocks are read, decoded and inserted concurrently. Rows are always inserted in file order, so
// the result does not depend on scheduling.
func Read(r io.Reader) (*fsm.Machine, error) {
	_, m, err := ReadInfo(r)
	return m, err
}

// ReadInfo is like Read, and also returns a summary of the snapshot.
func ReadInfo(r io.Reader) (Info, *fsm.Machine, error) {
	restorer := fsm.NewRestorer()
	info, err := scanRows(r, restorer)
	if err != nil {
		return info, nil, err
	}
	if info.newer() {
		return info, nil, fmt.Errorf("%w: a newer release of Grove wrote this snapshot at cluster version %d, "+
			"and this build supports up to version %d; "+
			"the file is intact, and that release can read it: %w",
			ErrVersion, info.ClusterVersion, fsm.ClusterVersion, fsm.ErrClusterVersion)
	}
	if info.Encrypted {
		return info, nil, ErrEncrypted
	}
	m, checks, err := restorer.Link()
	if err == nil {
		err = runConcurrently(checks)
	}
	if err != nil {
		return info, nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return info, m, nil
}

// runConcurrently runs checks in parallel and returns the first error in list order.
func runConcurrently(checks []func() error) error {
	errs := make([]error, len(checks))
	var next atomic.Int64
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for {
				i := next.Add(1) - 1
				if i >= int64(len(checks)) {
					return
				}
				errs[i] = checks[i]()
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// Inspect verifies a snapshot's checksums without restoring it.
func Inspect(r io.Reader) (Info, error) {
	return scanRows(r, nil)
}

// scanRows passes the rows of a snapshot to restorer. If that is nil, it only counts them.
func scanRows(r io.Reader, restorer *fsm.Restorer) (Info, error) {
	z, err := newDecoder()
	if err != nil {
		return Info{}, err
	}
	defer z.Close()
	s := newScanner(Unpack(r), restorer)
	if err := s.header(); err != nil {
		return s.info, err
	}
	var ahead sync.WaitGroup
	defer ahead.Wait()
	stop := make(chan struct{})
	defer close(stop)
	blocks := s.blocks(z, &ahead, stop)
	for decoded := range blocks {
		b := <-decoded
		if err := s.useRows(b); err != nil {
			return s.info, err
		}
		s.pool.put(b)
	}
	return s.info, s.trailer()
}

// scanner reads a snapshot block by block and hashes its bytes.
type scanner struct {
	file io.Reader
	in   io.Reader // reads file and writes to sum
	sum  hash.Hash
	info Info
	pool blockPool

	restorer *fsm.Restorer // may be nil
}

func newScanner(file io.Reader, restorer *fsm.Restorer) *scanner {
	s := &scanner{file: file, sum: sha256.New(), info: Info{ByKind: map[fsm.RowKind]uint64{}}, restorer: restorer}
	s.in = io.TeeReader(file, s.sum)
	return s
}

// blocks reads blocks up to the end mark or an error, and decodes each in its own goroutine. It
// yields one channel per block, in file order. All goroutines are counted in wg and end when stop
// is closed.
func (s *scanner) blocks(z *zstd.Decoder, wg *sync.WaitGroup, stop <-chan struct{}) <-chan chan *block {
	out := make(chan chan *block, 2*runtime.GOMAXPROCS(0)) // the buffer bounds the read-ahead
	wg.Go(func() {
		defer close(out)
		for {
			next := s.pool.get()
			found, err := s.block(&next.compressed)
			if !found && err == nil {
				return
			}
			b := make(chan *block, 1)
			select {
			case out <- b:
			case <-stop:
				return
			}
			if err != nil {
				b <- &block{err: err}
				return
			}
			wg.Go(func() {
				next.decode(z, next.compressed.Bytes(), s.restorer != nil)
				b <- next
			})
		}
	})
	return out
}

// useRows passes the rows of a block to the restorer and counts them. The rows of a newer release, and
// encrypted ones, are only counted.
func (s *scanner) useRows(b *block) error {
	for rows := b.rows; len(rows) > 0; {
		kind := rows[0].kind
		n := 1 // the rows of this step: one, or a run of token rows
		for kind == fsm.RowToken && n < len(rows) && rows[n].kind == kind {
			n++
		}
		var err error
		if s.info.Rows == 0 && kind == fsm.RowHeader {
			s.info.ClusterVersion, err = fsm.HeaderVersion([]byte(rows[0].body))
			s.info.Encrypted = isEncrypted(rows)
		}
		switch {
		case err != nil || s.info.newer() || s.info.Encrypted:
		case kind == fsm.RowToken && b.tokenErr != nil:
			err = b.tokenErr
		case s.restorer == nil: // the rows are only counted
		case kind == fsm.RowToken:
			// The batch has all tokens of the block. If other rows lie between them, the restorer
			// refuses one of the following rows.
			err = s.restorer.AddTokenBatch(&b.tokens)
		default:
			err = s.restorer.Add(kind, []byte(rows[0].body))
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		s.info.Rows += uint64(n)
		s.info.ByKind[kind] += uint64(n)
		rows = rows[n:]
	}
	return b.err
}

func (s *scanner) read(part string, n int) ([]byte, error) {
	var b bytes.Buffer
	err := s.readInto(&b, part, n)
	return b.Bytes(), err
}

// readInto overwrites b with the next n bytes.
func (s *scanner) readInto(b *bytes.Buffer, part string, n int) error {
	b.Reset()
	// The length may be corrupt, so the buffer grows only as data arrives.
	b.Grow(min(n, blockSize) + bytes.MinRead)
	if _, err := io.CopyN(b, s.in, int64(n)); err != nil {
		return readError(part, err)
	}
	return nil
}

// readError classifies a failure to read part. A truncated file is corrupt; an I/O error is not.
func readError(part string, err error) error {
	if errors.Is(err, ErrCorrupt) {
		return err
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it ends in its %s", ErrCorrupt, part)
	}
	return fmt.Errorf("reading %s of snapshot: %w", part, err)
}

func (s *scanner) header() error {
	h, err := s.read("header", len(magic)+2)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(h, []byte(magic)) {
		return fmt.Errorf("%w: it does not start with %q", ErrCorrupt, magic)
	}
	s.info.Version = binary.BigEndian.Uint16(h[len(magic):])
	if s.info.Version != Version {
		return fmt.Errorf("%w %d, this build knows %d: read the file with the newer release of Grove that wrote it",
			ErrVersion, s.info.Version, Version)
	}
	return nil
}

// block overwrites compressed with the next block. It returns false at the end mark.
func (s *scanner) block(compressed *bytes.Buffer) (found bool, err error) {
	b, err := s.read("block length", 4)
	if err != nil {
		return false, err
	}
	size := binary.BigEndian.Uint32(b)
	if size == 0 {
		return false, nil
	}
	if size > maxBlock {
		return false, fmt.Errorf("%w: block of %d bytes, at most %d", ErrCorrupt, size, maxBlock)
	}
	return true, s.readInto(compressed, "block", int(size))
}

func (s *scanner) trailer() error {
	t, err := s.read("trailer", 8)
	if err != nil {
		return err
	}
	if n := binary.BigEndian.Uint64(t); n != s.info.Rows {
		return fmt.Errorf("%w: %d rows, the trailer says %d", ErrCorrupt, s.info.Rows, n)
	}
	want := s.sum.Sum(nil)
	if _, err := io.ReadFull(s.file, s.info.SHA256[:]); err != nil {
		return readError("trailer", err)
	}
	if !bytes.Equal(s.info.SHA256[:], want) {
		return fmt.Errorf("%w: the SHA-256 does not match", ErrCorrupt)
	}
	_, err = io.ReadFull(s.file, make([]byte, 1)) // the file must end here
	switch {
	case errors.Is(err, ErrCorrupt):
		return err
	case err == nil:
		return fmt.Errorf("%w: bytes after the trailer", ErrCorrupt)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("reading the end of snapshot: %w", err)
	}
	return nil
}
