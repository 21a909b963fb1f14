package snapshot

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/fsm"
)

// Version is the format version that Write writes.
const Version = 1

const magic = "GROVESNP"

// blockSize is the uncompressed size at which a block is flushed.
const blockSize = 1 << 20

// Write streams the state to w. It verifies its output with Inspect, so that an unreadable snapshot
// never replaces a good one. The output is valid only if Write returns nil. Write may run while the
// machine applies entries.
func Write(w io.Writer, f *fsm.Frozen) error {
	r, copied := io.Pipe()
	verdict := make(chan error, 1)
	go func() {
		_, err := Inspect(r)
		r.CloseWithError(err) // stops the writer too
		verdict <- err
	}()
	err := write(io.MultiWriter(w, copied), f)
	copied.CloseWithError(err)
	if unreadable := <-verdict; err == nil && unreadable != nil {
		return fmt.Errorf("verifying the written snapshot: %w", unreadable)
	}
	return err
}

func write(w io.Writer, f *fsm.Frozen) error {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return fmt.Errorf("opening zstd: %w", err)
	}
	defer z.Close()
	b := &blockWriter{sum: sha256.New(), zstd: z}
	b.out = io.MultiWriter(w, b.sum)
	if err := b.emit(binary.BigEndian.AppendUint16([]byte(magic), Version)); err != nil {
		return err
	}
	var rows uint64
	err = encodeRows(f, func(head, body []byte) error {
		if len(body) > maxRow {
			return fmt.Errorf("a row of kind %d has %d bytes, the limit is %d", head[0], len(body), maxRow)
		}
		rows++
		b.rows = append(append(b.rows, head...), body...)
		if len(b.rows) < blockSize {
			return nil
		}
		return b.flush()
	})
	if err != nil {
		return err
	}
	if err := b.flush(); err != nil {
		return err
	}
	if err := b.emit(binary.BigEndian.AppendUint64(make([]byte, 4), rows)); err != nil {
		return err
	}
	if _, err := w.Write(b.sum.Sum(nil)); err != nil {
		return fmt.Errorf("writing snapshot: %w", err)
	}
	return nil
}

// blockWriter gathers rows and writes them as compressed blocks.
type blockWriter struct {
	out  io.Writer
	sum  hash.Hash
	zstd *zstd.Encoder
	rows []byte
	buf  []byte
}

func (b *blockWriter) emit(p []byte) error {
	if _, err := b.out.Write(p); err != nil {
		return fmt.Errorf("writing snapshot: %w", err)
	}
	return nil
}

func (b *blockWriter) flush() error {
	if len(b.rows) == 0 {
		return nil
	}
	b.buf = b.zstd.EncodeAll(b.rows, append(b.buf[:0], 0, 0, 0, 0))
	binary.BigEndian.PutUint32(b.buf, uint32(len(b.buf)-4))
	b.rows = b.rows[:0]
	return b.emit(b.buf)
}

// Digest returns the SHA-256 of the rows. Replicas at the same index have the same digest.
func Digest(f *fsm.Frozen) ([sha256.Size]byte, error) {
	h := sha256.New()
	var d [sha256.Size]byte
	err := WriteRows(h, f)
	h.Sum(d[:0])
	return d, err
}

// WriteRows writes the uncompressed rows, which are the input of Digest.
func WriteRows(w io.Writer, f *fsm.Frozen) error {
	return encodeRows(f, func(head, body []byte) error {
		if _, err := w.Write(head); err != nil {
			return err
		}
		_, err := w.Write(body)
		return err
	})
}

// encodeRows yields the header (kind and length) and the CBOR body of every row. Both slices are
// valid only until yield returns.
func encodeRows(f *fsm.Frozen, yield func(head, body []byte) error) error {
	var head []byte
	return f.Encoded(func(kind fsm.RowKind, body []byte) error {
		head = binary.AppendUvarint(append(head[:0], byte(kind)), uint64(len(body)))
		return yield(head, body)
	})
}
