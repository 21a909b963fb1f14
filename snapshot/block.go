package snapshot

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sync"
	"unsafe"

	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
)

// block is a decoded block. If its framing is damaged, it holds the preceding rows and the error.
type block struct {
	compressed bytes.Buffer
	plain      []byte
	rows       []row
	err        error
	// tokens holds the decoded token rows of a block that is being restored. If tokenErr is set, they
	// end before the row that has caused the error.
	tokens   forest.Batch
	tokenErr error
}

// row is one row of a block.
type row struct {
	kind fsm.RowKind
	body string
}

// blockPool recycles the blocks of one Read or Write, so that decoding a token allocates nothing. It
// is not a sync.Pool, whose blocks of several megabytes would survive the garbage collection that
// follows a restore.
type blockPool struct {
	mu   sync.Mutex
	free []*block
}

func (p *blockPool) get() *block {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.free) == 0 {
		return new(block)
	}
	b := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	return b
}

func (p *blockPool) put(b *block) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, b)
}

// decode overwrites b with the rows of a compressed block. It keeps the tokens only for a restore.
func (b *block) decode(z *zstd.Decoder, compressed []byte, restore bool) {
	var err error
	b.plain, err = z.DecodeAll(compressed, b.plain[:0])
	if err != nil {
		*b = block{err: fmt.Errorf("%w: block: %w", ErrCorrupt, err)}
		return
	}
	b.decodeRows(restore)
}

// decodeRows splits b.plain into rows and decodes the token rows.
func (b *block) decodeRows(restore bool) {
	b.rows = b.rows[:0]
	b.tokens.Reset()
	b.err = b.splitRows()
	b.tokenErr = b.decodeTokens(restore)
	b.tokens.AllocatePages(prefault)
}

// splitRows finds the rows of b.plain. Their texts share its memory, so they are valid only until b is
// reused. A copy would add about 5 % to a restore.
func (b *block) splitRows() error {
	text := unsafe.String(unsafe.SliceData(b.plain), len(b.plain))
	for at := 0; at < len(text); {
		size, n := binary.Uvarint(b.plain[at+1:])
		start := at + 1 + n // the body follows the kind and the length
		if n <= 0 || size > uint64(len(text)-start) {
			return fmt.Errorf("%w: row longer than its block", ErrCorrupt)
		}
		end := start + int(size)
		b.rows = append(b.rows, row{kind: fsm.RowKind(text[at]), body: text[start:end]})
		at = end
	}
	return nil
}

func (b *block) decodeTokens(restore bool) error {
	var decoder fsm.TokenRowDecoder
	for _, r := range b.rows {
		if r.kind != fsm.RowToken {
			continue
		}
		token, repeated, err := decoder.Decode(r.body)
		if err == nil && restore {
			err = b.tokens.Append(token, repeated)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// newDecoder returns a decompressor of blocks for concurrent use.
func newDecoder() (*zstd.Decoder, error) {
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(maxBlock))
	if err != nil {
		return nil, fmt.Errorf("opening zstd: %w", err)
	}
	return z, nil
}
