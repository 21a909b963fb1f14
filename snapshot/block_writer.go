package snapshot

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// blockWriter gathers rows into blocks, and writes them in order. Other goroutines compress and
// verify the blocks meanwhile.
type blockWriter struct {
	out     io.Writer
	encoder *zstd.Encoder
	decoder *zstd.Decoder
	pool    blockPool
	workers int

	filling *outgoingBlock
	busy    []*outgoingBlock // oldest first; at most workers
}

// outgoingBlock is a block on its way to the file.
type outgoingBlock struct {
	rows  []byte
	frame []byte     // the length and the compressed rows
	done  chan error // receives the result of compress
}

func newOutgoingBlock() *outgoingBlock { return &outgoingBlock{done: make(chan error, 1)} }

func newBlockWriter(out io.Writer, workers int) (*blockWriter, error) {
	decoder, err := newDecoder()
	if err != nil {
		return nil, err
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(workers), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		decoder.Close()
		return nil, fmt.Errorf("opening zstd: %w", err)
	}
	return &blockWriter{
		out: out, encoder: encoder, decoder: decoder, workers: workers, filling: newOutgoingBlock(),
	}, nil
}

// add appends a row to the current block.
func (w *blockWriter) add(head, body []byte) error {
	w.filling.rows = append(w.filling.rows, head...)
	w.filling.rows = append(w.filling.rows, body...)
	if len(w.filling.rows) < blockSize {
		return nil
	}
	return w.endBlock()
}

// endBlock starts to compress the current block. If all workers are busy, it waits for the oldest
// block, and writes that one.
func (w *blockWriter) endBlock() error {
	if len(w.busy) < w.workers {
		w.compressInBackground(newOutgoingBlock())
		return nil
	}
	oldest, err := w.awaitOldest()
	if err != nil {
		return err
	}
	oldest.rows = oldest.rows[:0]
	w.compressInBackground(oldest)
	return emit(w.out, oldest.frame)
}

// compressInBackground hands the current block to a worker, and continues with next.
func (w *blockWriter) compressInBackground(next *outgoingBlock) {
	b := w.filling
	w.filling = next
	w.busy = append(w.busy, b)
	go func() { b.done <- w.compress(b) }()
}

// compress sets the frame of b, and verifies that a reader gets the rows back.
func (w *blockWriter) compress(b *outgoingBlock) error {
	b.frame = append(b.frame[:0], 0, 0, 0, 0) // room for the length
	b.frame = w.encoder.EncodeAll(b.rows, b.frame)
	binary.BigEndian.PutUint32(b.frame, uint32(len(b.frame)-4))

	decoded := w.pool.get()
	defer w.pool.put(decoded)
	decoded.decode(w.decoder, b.frame[4:], false)
	err := cmp.Or(decoded.err, decoded.tokenErr)
	if err == nil && !bytes.Equal(decoded.plain, b.rows) {
		err = errors.New("a block decompresses to other rows")
	}
	if err != nil {
		return fmt.Errorf("verifying the written snapshot: %w", err)
	}
	return nil
}

func (w *blockWriter) awaitOldest() (*outgoingBlock, error) {
	b := w.busy[0]
	w.busy = w.busy[1:]
	return b, <-b.done
}

// flush writes all remaining rows.
func (w *blockWriter) flush() error {
	if len(w.filling.rows) > 0 {
		if err := w.endBlock(); err != nil {
			return err
		}
	}
	for len(w.busy) > 0 {
		b, err := w.awaitOldest()
		if err == nil {
			err = emit(w.out, b.frame)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// close waits for the workers, and drops their blocks.
func (w *blockWriter) close() {
	for len(w.busy) > 0 {
		w.awaitOldest()
	}
	w.encoder.Close()
	w.decoder.Close()
}
