package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/fxamacker/cbor/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// ErrEncrypted is the error of Read for an intact backup of a cluster with a seal.
var ErrEncrypted = errors.New("the snapshot is encrypted: restore it on a cluster, or give its keys to " +
	"`grove operator raft snapshot inspect -keys-file`")

// rowEncrypted is the kind of the rows that follow the header in an encrypted snapshot. No state has it.
const rowEncrypted fsm.RowKind = 0

// Label is the part of an encrypted snapshot that needs no key. The CBOR keys are in files: never
// reuse one.
type Label struct {
	ClusterID      string        `cbor:"1,keyasint"`
	ClusterVersion uint32        `cbor:"2,keyasint"`
	Index          uint64        `cbor:"3,keyasint"`
	At             token.Instant `cbor:"4,keyasint"`
	LiveTokens     uint64        `cbor:"5,keyasint"`
	// Keys tells a reader how to get the key of the ciphertext. This package does not interpret it.
	Keys []byte `cbor:"6,keyasint"`
}

// WriteEncrypted writes an encrypted snapshot with the ciphertext that write produces.
func WriteEncrypted(w io.Writer, l Label, write func(io.Writer) error) error {
	header, err := cbor.Marshal(fsm.HeaderRow{Version: l.ClusterVersion})
	if err != nil {
		return err
	}
	label, err := cbor.Marshal(l)
	if err != nil {
		return err
	}
	return writeFile(w, func(add rowFunc) error {
		if err := add(appendRowHead(nil, fsm.RowHeader, header), header); err != nil {
			return err
		}
		rows := ciphertextWriter{add}
		if _, err := rows.Write(label); err != nil {
			return err
		}
		return write(rows)
	})
}

// ciphertextWriter adds one row for each call of Write.
type ciphertextWriter struct{ add rowFunc }

// Write implements io.Writer.
func (w ciphertextWriter) Write(b []byte) (int, error) {
	if err := w.add(appendRowHead(nil, rowEncrypted, b), b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// isEncrypted reports whether the rows of a first block are those of an encrypted snapshot.
func isEncrypted(rows []row) bool {
	return len(rows) > 1 && rows[0].kind == fsm.RowHeader && rows[1].kind == rowEncrypted
}

// Open reads the start of a snapshot or an archive. For an encrypted snapshot it returns the label
// and a reader of the ciphertext, which returns io.EOF only after it has verified the checksums.
//
// For any other input the label is nil, and the reader is like that of Unpack. Damage and I/O errors
// thus reach whoever reads on.
func Open(r io.Reader) (*Label, io.Reader, error) {
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxBlock))
	if err != nil {
		return nil, nil, fmt.Errorf("opening zstd: %w", err)
	}
	file := &rewinder{r: Unpack(r), recording: true}
	c := &ciphertextReader{scanner: newScanner(file, nil), decoder: z}
	if c.scanner.header() != nil || c.nextBlock() != nil || !isEncrypted(c.rows) {
		return nil, io.MultiReader(file.stopRecording(), file), nil
	}
	file.stopRecording()
	l := new(Label)
	if err := cbor.Unmarshal([]byte(c.rows[1].body), l); err != nil {
		return nil, nil, fmt.Errorf("%w: label: %w", ErrCorrupt, err)
	}
	c.rows = c.rows[2:]
	return l, c, nil
}

// rewinder records the start of a stream, and repeats the first error.
type rewinder struct {
	r         io.Reader
	recording bool
	start     []byte
	err       error
}

// Read implements io.Reader.
func (r *rewinder) Read(b []byte) (n int, err error) {
	if r.err == nil {
		n, r.err = r.r.Read(b)
	}
	if r.recording {
		r.start = append(r.start, b[:n]...)
	}
	return n, r.err
}

// stopRecording returns the bytes that were read so far.
func (r *rewinder) stopRecording() io.Reader {
	start := bytes.NewReader(r.start)
	r.start, r.recording = nil, false
	return start
}

// ciphertextReader reads the bodies of rows as one stream. Its decoder has no goroutines, and so needs
// no Close.
type ciphertextReader struct {
	scanner *scanner
	decoder *zstd.Decoder
	block   block
	rows    []row // the unread part of block
	err     error // follows rows
}

// Read implements io.Reader.
func (c *ciphertextReader) Read(b []byte) (int, error) {
	for len(c.rows) == 0 {
		if c.err != nil {
			return 0, c.err
		}
		c.err = c.nextBlock()
	}
	first := &c.rows[0]
	n := copy(b, first.body)
	if first.body = first.body[n:]; first.body == "" {
		c.rows = c.rows[1:]
	}
	return n, nil
}

// nextBlock replaces c.rows. It returns io.EOF after the last block of an intact file.
func (c *ciphertextReader) nextBlock() error {
	found, err := c.scanner.block(&c.block.compressed)
	if err != nil {
		return err
	}
	if !found {
		if err := c.scanner.trailer(); err != nil {
			return err
		}
		return io.EOF
	}
	c.block.decode(c.decoder, c.block.compressed.Bytes(), false)
	if c.block.err != nil {
		return c.block.err
	}
	c.rows = c.block.rows
	c.scanner.info.Rows += uint64(len(c.rows))
	return nil
}
