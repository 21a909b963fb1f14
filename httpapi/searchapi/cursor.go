package searchapi

import (
	"encoding/base64"
	"fmt"
	"strconv"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// A cursor has the creation number of a token or a lease, which counts those of all namespaces. Outside of the
// root namespace it is therefore encrypted, and the number has a fixed width.

const (
	// cursorFormat holds the sort order and a forest.Position.
	cursorFormat       = "%s %d %q %d"
	paddedCursorFormat = "%s %d %q %020d"
)

// encodeCursor returns "" for nil.
func encodeCursor(rq *request.Context, order string, at *forest.Position) (string, error) {
	if at == nil {
		return "", nil
	}
	if rq.InRoot() {
		return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, cursorFormat, order, at.Number, at.Text, at.Seq)), nil
	}
	if rq.Node.Keys == nil {
		return "", request.ErrNoKeys
	}
	sealed, err := rq.Node.Keys.Seal(fmt.Appendf(nil, paddedCursorFormat, order, at.Number, at.Text, at.Seq),
		cursorContext(rq))
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

func cursorContext(rq *request.Context) []byte { return []byte("cursor " + rq.Namespace.ID) }

// decodeCursor returns nil for "".
func decodeCursor(rq *request.Context, order, cursor string) (*forest.Position, error) {
	if cursor == "" {
		return nil, nil
	}
	var at forest.Position
	var sorted string
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	if err == nil && !rq.InRoot() && rq.Node.Keys != nil {
		text, err = rq.Node.Keys.Open(text, cursorContext(rq))
	}
	if err == nil {
		_, err = fmt.Sscanf(string(text), cursorFormat, &sorted, &at.Number, &at.Text, &at.Seq)
	}
	if err != nil || sorted != order {
		return nil, apierror.BadRequest("after: want the value of next from a page with sort=%s", order)
	}
	return &at, nil
}

// leaseOrder is the order in the cursor of a token's leases.
const leaseOrder = "leases"

// encodeLeaseCursor returns the plain number in the root namespace.
func encodeLeaseCursor(rq *request.Context, seq uint64) (string, error) {
	if rq.InRoot() {
		return strconv.FormatUint(seq, 10), nil
	}
	return encodeCursor(rq, leaseOrder, &forest.Position{Seq: seq})
}

func decodeLeaseCursor(rq *request.Context, cursor string) (seq uint64, err error) {
	if cursor == "" {
		return 0, nil
	}
	if n, err := strconv.ParseInt(cursor, 10, 64); err == nil && rq.InRoot() {
		return uint64(max(0, n)), nil
	}
	at, err := decodeCursor(rq, leaseOrder, cursor)
	if err != nil {
		return 0, apierror.BadRequest("after: want the value of next from the previous page")
	}
	return at.Seq, nil
}
