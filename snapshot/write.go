package snapshot

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"runtime"

	"github.com/tokengrove/grove/fsm"
)

// Version is the format version that Write writes.
const Version = 1

const magic = "GROVESNP"

// blockSize is the uncompressed size at which a block is flushed.
const blockSize = 1 << 20

// Write streams the state to w. It decodes every block again, so that an unreadable snapshot never
// replaces a good one. The output is valid only if Write returns nil. Write may run while the machine
// applies entries, and compresses on at most half of the processors.
func Write(w io.Writer, f *fsm.Frozen) error {
	return writeFile(w, func(add rowFunc) error { return encodeRows(f, add) })
}

// rowFunc takes the header (kind and length) and the body of a row. Both slices are valid only until it
// returns.
type rowFunc func(head, body []byte) error

// writeFile writes a snapshot with the rows that produce adds.
func writeFile(w io.Writer, produce func(add rowFunc) error) error {
	sum := sha256.New()
	out := io.MultiWriter(w, sum)
	blocks, err := newBlockWriter(out, max(1, runtime.GOMAXPROCS(0)/2))
	if err != nil {
		return err
	}
	defer blocks.close()
	header := binary.BigEndian.AppendUint16([]byte(magic), Version)
	if err := emit(out, header); err != nil {
		return err
	}
	var rows uint64
	err = produce(func(head, body []byte) error {
		if len(body) > maxRow {
			return fmt.Errorf("a row of kind %d has %d bytes, the limit is %d", head[0], len(body), maxRow)
		}
		rows++
		return blocks.add(head, body)
	})
	if err != nil {
		return err
	}
	if err := blocks.flush(); err != nil {
		return err
	}
	endMark := make([]byte, 4) // a block length of 0
	if err := emit(out, binary.BigEndian.AppendUint64(endMark, rows)); err != nil {
		return err
	}
	return emit(w, sum.Sum(nil))
}

func emit(w io.Writer, p []byte) error {
	if _, err := w.Write(p); err != nil {
		return fmt.Errorf("writing snapshot: %w", err)
	}
	return nil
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

// encodeRows yields every row of a state.
func encodeRows(f *fsm.Frozen, yield rowFunc) error {
	var head []byte
	return f.Encoded(func(kind fsm.RowKind, body []byte) error {
		head = appendRowHead(head[:0], kind, body)
		return yield(head, body)
	})
}

func appendRowHead(dst []byte, kind fsm.RowKind, body []byte) []byte {
	return binary.AppendUvarint(append(dst, byte(kind)), uint64(len(body)))
}
