package forest

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"github.com/tokengrove/grove/fsm/token"
)

// Batch holds consecutive rows of a snapshot in the form in which a forest stores them. Filling it
// needs no forest, so several goroutines can each fill one while Builder.AddBatch links another.
//
// A Batch shares the memory of the texts in its rows. The zero value is empty.
type Batch struct {
	rows       []batchRow
	properties []batchProperties
	encodings  []byte // of all properties

	// See AllocatePages. Unused pages are kept for the next rows.
	nodePages   []*[pageSize]node
	detailPages []*[pageSize]detail
}

// batchRow is a token without its links.
type batchRow struct {
	node   node // node.properties is an index into Batch.properties
	detail detail

	accessor token.Accessor
	path     string
	origin   token.Origin
	parent   token.Hash // or the former parent
	orphan   bool       // parent is the former parent

	lastUsed                         UnixSeconds
	ttlOffset                        time.Duration
	queuePosition, pathQueuePosition uint64
}

// batchProperties are the properties of one or more consecutive rows.
type batchProperties struct {
	start, end   int // in Batch.encodings
	labels       bloomFilter
	entity       string
	ttlOmitted   bool
	longAccessor bool
	interned     uint32 // the index in the propertyTable, once a row is added
}

// Reset empties the batch and keeps its memory.
func (b *Batch) Reset() {
	b.rows, b.properties, b.encodings = b.rows[:0], b.properties[:0], b.encodings[:0]
}

// Append adds a row, or returns an error if the row is invalid. With repeated, it may reuse the
// encoded properties of the previous row. The caller may set repeated if both records are equal
// except for the hash, the accessor, the parent, the uses left, the lease TTL, and the times of
// creation, renewal and expiry.
func (b *Batch) Append(row *TokenRow, repeated bool) error {
	if err := row.check(); err != nil {
		return fmt.Errorf("token %d: %w", row.Seq, err)
	}
	rec := &row.Record
	long := len(rec.Accessor) > token.AccessorLength // a long accessor is part of the properties
	if !repeated || long || !b.canShareLastProperties() {
		p := batchProperties{
			start: len(b.encodings), labels: labelsOf(rec), entity: firstEntity(rec.Login), longAccessor: long,
		}
		b.encodings, p.ttlOmitted = encodeProperties(b.encodings, rec)
		p.end = len(b.encodings)
		b.properties = append(b.properties, p)
	}

	b.rows = append(b.rows, batchRow{})
	r := &b.rows[len(b.rows)-1]
	r.node.copyFrom(rec, &r.detail, row.Seq, row.State)
	r.node.properties = uint32(len(b.properties) - 1)
	r.node.flags.ttlOmitted = b.properties[r.node.properties].ttlOmitted
	if r.node.flags.ttlOmitted {
		r.ttlOffset = rec.TTL - rec.LeaseTTL
	}
	r.accessor = rec.Accessor
	r.path = rec.Path
	r.origin = rec.Login.Origin
	r.parent = rec.Parent
	r.orphan = !row.FormerParent.IsZero()
	if r.orphan {
		r.parent = row.FormerParent
	}
	r.lastUsed = row.LastUsed
	r.queuePosition, r.pathQueuePosition = row.QueuePosition, row.PathQueuePosition
	return nil
}

// canShareLastProperties reports whether there is a previous row whose properties hold no accessor.
func (b *Batch) canShareLastProperties() bool {
	n := len(b.properties)
	return n > 0 && !b.properties[n-1].longAccessor
}

// check returns an error if the row is invalid in any forest.
func (row *TokenRow) check() error {
	switch rec := &row.Record; {
	case row.State < Active || row.State > Orphaning:
		return fmt.Errorf("unknown state %d", row.State)
	case (row.State == Active) != (row.QueuePosition == 0):
		return fmt.Errorf("state %d at place %d of the reclaim queue", row.State, row.QueuePosition)
	case rec.UsesLeft > rec.NumUses:
		return fmt.Errorf("%d of %d uses left", rec.UsesLeft, rec.NumUses)
	case rec.Hash.IsZero() || rec.Accessor == "":
		return ErrNameless
	case !row.FormerParent.IsZero() && !rec.Parent.IsZero():
		return errors.New("has a parent and a former parent")
	}
	return nil
}

// AllocatePages allocates the pages in which the forest will store the rows of the batch, and
// writes to them once. The first write to new memory takes longer than linking a token, so this
// keeps it out of Builder.AddBatch. AddBatch still allocates any pages that are missing. prefault
// receives the new memory before the first write, and must not change it.
func (b *Batch) AllocatePages(prefault func(areas [][]byte)) {
	var areas [][]byte
	b.nodePages, areas = appendPages(b.nodePages, len(b.rows)/pageSize, areas)
	b.detailPages, areas = appendPages(b.detailPages, len(b.rows)/pageSize, areas)
	prefault(areas)
	for _, area := range areas {
		clear(area)
	}
}

// appendPages extends pages to at least n, and appends the memory of the new ones to areas.
func appendPages[T node | detail](pages []*[pageSize]T, n int, areas [][]byte) ([]*[pageSize]T, [][]byte) {
	for len(pages) < n {
		page := new([pageSize]T)
		pages = append(pages, page)
		areas = append(areas, unsafe.Slice((*byte)(unsafe.Pointer(page)), unsafe.Sizeof(*page)))
	}
	return pages, areas
}

// supplyPage gives t one of the batch's pages if t has no free slot.
func (b *Batch) supplyPage(t *nodeTable) {
	if n := len(b.nodePages) - 1; n >= 0 && len(t.spare) == 0 {
		addPage(&t.arena, b.nodePages[n])
		addPage(&t.details, b.detailPages[n])
		b.nodePages, b.detailPages = b.nodePages[:n], b.detailPages[:n]
	}
}
