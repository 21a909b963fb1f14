package snapshot

import (
	"encoding/binary"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
)

// block is a decoded block. If its framing is damaged, it holds the preceding rows and the error.
type block struct {
	rows []row
	err  error
}

// row is one row of a block.
type row struct {
	kind  fsm.RowKind
	body  string
	token *forest.TokenRow // the decoded body of a token row; otherwise nil
	err   error            // why the body cannot be decoded
}

// decodeBlock decompresses a block and decodes its rows. All rows share the memory of one string.
func decodeBlock(z *zstd.Decoder, compressed []byte) block {
	plain, err := z.DecodeAll(compressed, make([]byte, 0, blockSize+blockSize/8))
	if err != nil {
		return block{err: fmt.Errorf("%w: block: %w", ErrCorrupt, err)}
	}
	return decodeRows(plain)
}

// decodeRows splits a decompressed block into rows and decodes the token rows.
func decodeRows(plain []byte) block {
	b := splitRows(plain)
	tokens := make([]forest.TokenRow, 0, len(b.rows))
	for i := range b.rows {
		r := &b.rows[i]
		if r.kind != fsm.RowToken {
			continue
		}
		tokens = append(tokens, forest.TokenRow{})
		r.token = &tokens[len(tokens)-1]
		r.err = fsm.DecodeTokenRow(r.body, r.token)
	}
	return b
}

// splitRows finds the rows of a decompressed block.
func splitRows(plain []byte) block {
	var b block
	text := string(plain)
	for at := 0; at < len(plain); {
		size, n := binary.Uvarint(plain[at+1:])
		if n <= 0 || size > uint64(len(plain)-at-1-n) {
			b.err = fmt.Errorf("%w: row longer than its block", ErrCorrupt)
			return b
		}
		end := at + 1 + n + int(size)
		b.rows = append(b.rows, row{kind: fsm.RowKind(plain[at]), body: text[at+1+n : end]})
		at = end
	}
	return b
}
