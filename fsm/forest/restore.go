package forest

import (
	"errors"
	"fmt"
	"slices"
)

// Builder restores a forest from the rows of a snapshot. The result behaves exactly like the
// original. Builder refuses invalid rows; ContentChecks verify the remaining invariants.
type Builder struct {
	forest     *Forest
	header     Header
	batch      Batch                // the batch that Add fills
	last       uint64               // the creation number of the last row
	lastParent Ref                  // caches the parent of the last row that had one
	lastPath   uint32               // caches the last live path
	reserveAt  uint64               // the number of rows at which the indexes grow next
	positions  map[uint64]queueItem // the reclaim queue
	dead       map[uint64]uint32    // dead paths by queue position
}

// Growing the indexes in advance saves a fifth of the time for a large snapshot. The count in the
// header may be corrupt, so the builder does not allocate for it at once. It first grows the
// indexes after reserveAfter rows, and each time to at most reserveFactor times the rows that it
// has read.
const (
	reserveAfter  = 1 << 16
	reserveFactor = 256
)

// NewBuilder returns an empty Builder. Call Header first, then Add or AddBatch for all rows.
func NewBuilder() *Builder {
	return &Builder{
		forest: New(), reserveAt: reserveAfter, positions: map[uint64]queueItem{}, dead: map[uint64]uint32{},
	}
}

// Header sets the header of the snapshot.
func (b *Builder) Header(h Header) error {
	if h.NextSeq == 0 || h.Tokens >= h.NextSeq {
		return fmt.Errorf("forest header: %d tokens, the next is number %d", h.Tokens, h.NextSeq)
	}
	b.header = h
	return nil
}

// Add adds the next rows. Their memory may be reused afterwards.
func (b *Builder) Add(rows ...TokenRow) error {
	for i := range rows {
		if err := b.batch.Append(&rows[i], false); err != nil {
			return err
		}
	}
	return b.AddBatch(&b.batch)
}

// AddBatch adds the next rows, and empties the batch. After an error, the builder must not be used
// again.
func (b *Builder) AddBatch(batch *Batch) error {
	defer batch.Reset()
	var hashes keyHashes
	for group := range slices.Chunk(batch.rows, prefetchGroup) {
		b.forest.index.prefetchRows(group, &hashes)
		for i := range group {
			if err := b.add(batch, &group[i], hashes.byHash[i], hashes.byAccessor[i]); err != nil {
				return fmt.Errorf("token %d: %w", group[i].node.seq, err)
			}
		}
	}
	return nil
}

// add stores a row of the batch, and links it into all lists and indexes.
func (b *Builder) add(batch *Batch, row *batchRow, byHash, byAccessor uint64) error {
	f := b.forest
	if row.node.seq <= b.last || row.node.seq >= b.header.NextSeq {
		return fmt.Errorf("comes after token %d, and the next new one is %d", b.last, b.header.NextSeq)
	}
	b.last = row.node.seq
	if f.full() {
		return ErrFull
	}
	parent, err := b.parent(row)
	if err != nil {
		return err
	}
	path, err := b.path(row)
	if err != nil {
		return err
	}
	r := b.store(batch, row)
	if err := f.index.addUnique(r, byHash, byAccessor); err != nil {
		return err
	}
	if uint64(f.Len()) == b.reserveAt {
		b.reserveAt *= reserveFactor
		f.index.reserve(min(b.header.Tokens, b.reserveAt))
	}
	f.paths.addToken(path, r)
	if parent != 0 {
		f.nodes.linkChild(parent, r)
	}
	f.owners.update(r, batch.properties[row.node.properties].entity)
	if row.node.state != Active {
		return b.setQueuePosition(row.queuePosition, tokenItem(r))
	}
	f.deadlines.set(r, row.node.deadline)
	return nil
}

// store copies a row and its properties into the forest.
func (b *Builder) store(batch *Batch, row *batchRow) Ref {
	f := b.forest
	p := &batch.properties[row.node.properties]
	if p.interned == 0 {
		p.interned = f.properties.intern(batch.encodings[p.start:p.end], func() bloomFilter { return p.labels })
	}
	f.properties.edit(p.interned).tokens++
	batch.supplyPage(&f.nodes)
	r, n, d := f.nodes.add()
	*n, *d = row.node, row.detail
	n.properties = p.interned
	f.storeOrigin(r, row.origin)
	setSparse(&f.ttlOffsets, r, row.ttlOffset)
	setSparse(&f.lastUses, r, row.lastUsed)
	return r
}

// parent returns the parent or former parent of row, 0 if there is none.
func (b *Builder) parent(row *batchRow) (Ref, error) {
	h := row.parent
	if h.IsZero() {
		return 0, nil
	}
	if b.lastParent == 0 || b.forest.nodes.detail(b.lastParent).hash != h {
		b.lastParent = b.forest.Find(h)
	}
	p := b.lastParent
	if p == 0 {
		return 0, fmt.Errorf("its parent %s is not among those before it", h)
	}
	if (b.forest.nodes.get(p).state == Orphaning) != row.orphan {
		return 0, fmt.Errorf("its parent %s is in state %d", h, b.forest.nodes.get(p).state)
	}
	return p, nil
}

// path returns the path of row, which may be a dead one.
func (b *Builder) path(row *batchRow) (uint32, error) {
	if row.pathQueuePosition == 0 {
		if b.lastPath == 0 || b.forest.paths.at(b.lastPath).name != row.path {
			b.lastPath = b.forest.paths.acquire(row.path)
		}
		return b.lastPath, nil
	}
	if i, ok := b.dead[row.pathQueuePosition]; ok {
		if name := b.forest.paths.at(i).name; name != row.path {
			return 0, fmt.Errorf("paths %q and %q are both at place %d", name, row.path, row.pathQueuePosition)
		}
		return i, nil
	}
	i := b.forest.paths.add(row.path)
	b.forest.paths.edit(i).dead = true
	b.dead[row.pathQueuePosition] = i
	return i, b.setQueuePosition(row.pathQueuePosition, pathItem(i))
}

func (b *Builder) setQueuePosition(position uint64, l queueItem) error {
	if b.positions[position] != 0 {
		return fmt.Errorf("place %d of the reclaim queue is taken", position)
	}
	b.positions[position] = l
	return nil
}

// Finish links the reclaim queue and returns the forest. The builder must not be used again.
func (b *Builder) Finish() (*Forest, error) {
	f := b.forest
	if b.header.NextSeq == 0 {
		return nil, errors.New("forest without a header")
	}
	if uint64(f.Len()) != b.header.Tokens {
		return nil, fmt.Errorf("%d tokens, the header says %d", f.Len(), b.header.Tokens)
	}
	for position := uint64(1); position <= uint64(len(b.positions)); position++ {
		l, ok := b.positions[position]
		if !ok {
			return nil, fmt.Errorf("nothing at place %d of the reclaim queue", position)
		}
		f.queue.pushBack(l)
	}
	f.nextSeq = b.header.NextSeq
	b.forest = nil
	return f, nil
}
