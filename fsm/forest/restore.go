package forest

import (
	"errors"
	"fmt"
	"slices"
)

// Builder restores a forest from the rows of a snapshot. The result behaves exactly like the
// original. Builder refuses invalid rows; Check verifies the remaining invariants.
type Builder struct {
	forest     *Forest
	header     Header
	last       uint64               // the creation number of the last row
	lastParent Ref                  // caches the parent of the last row that had one
	lastPath   uint32               // caches the last live path
	reserveAt  uint64               // the number of rows at which the indexes grow next
	positions  map[uint64]queueItem // the reclaim queue
	dead       map[uint64]uint32    // dead paths by queue position
}

// Growing the indexes in advance saves a fifth of the time for a large snapshot. The count in the
// header may be corrupt, so the indexes grow after reserveAfter rows, and at most by reserveFactor at
// a time.
const (
	reserveAfter  = 1 << 16
	reserveFactor = 256
)

// NewBuilder returns an empty Builder. Call Header first, then Add for each row.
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

// Add adds the next rows. It keeps no reference to them or their texts.
func (b *Builder) Add(rows ...TokenRow) error {
	for group := range slices.Chunk(rows, prefetchGroup) {
		b.forest.index.prefetchRows(group)
		for i := range group {
			if err := b.add(&group[i]); err != nil {
				return fmt.Errorf("token %d: %w", group[i].Seq, err)
			}
		}
	}
	return nil
}

func (b *Builder) add(row *TokenRow) error {
	rec := &row.Record
	switch {
	case row.Seq <= b.last || row.Seq >= b.header.NextSeq:
		return fmt.Errorf("comes after token %d, and the next new one is %d", b.last, b.header.NextSeq)
	case row.State < Active || row.State > Orphaning:
		return fmt.Errorf("unknown state %d", row.State)
	case (row.State == Active) != (row.QueuePosition == 0):
		return fmt.Errorf("state %d at place %d of the reclaim queue", row.State, row.QueuePosition)
	case rec.UsesLeft > rec.NumUses:
		return fmt.Errorf("%d of %d uses left", rec.UsesLeft, rec.NumUses)
	}
	if err := b.forest.checkInsert(rec); err != nil {
		return err
	}
	parent, err := b.parent(row)
	if err != nil {
		return err
	}
	path, err := b.path(row)
	if err != nil {
		return err
	}
	r := b.forest.addNode(rec, row.Seq, row.State, path)
	if parent != 0 {
		b.forest.nodes.linkChild(parent, r)
	}
	b.forest.owners.update(r, firstEntity(rec.Login))
	b.forest.lastUses.set(r, row.LastUsed)
	b.last = row.Seq
	if uint64(b.forest.Len()) == b.reserveAt {
		b.reserveAt *= reserveFactor
		b.forest.index.reserve(min(b.header.Tokens, b.reserveAt))
	}
	if row.QueuePosition != 0 {
		return b.setQueuePosition(row.QueuePosition, tokenItem(r))
	}
	return nil
}

// parent returns the parent or former parent of row, 0 if there is none.
func (b *Builder) parent(row *TokenRow) (Ref, error) {
	h, orphan := row.Record.Parent, !row.FormerParent.IsZero()
	switch {
	case orphan && !h.IsZero():
		return 0, errors.New("has a parent and a former parent")
	case orphan:
		h = row.FormerParent
	case h.IsZero():
		return 0, nil
	}
	if b.lastParent == 0 || b.forest.nodes.detail(b.lastParent).hash != h {
		b.lastParent = b.forest.Find(h)
	}
	p := b.lastParent
	if p == 0 {
		return 0, fmt.Errorf("its parent %s is not among those before it", h)
	}
	if (b.forest.nodes.get(p).state == Orphaning) != orphan {
		return 0, fmt.Errorf("its parent %s is in state %d", h, b.forest.nodes.get(p).state)
	}
	return p, nil
}

// path returns the path of row, which may be a dead one.
func (b *Builder) path(row *TokenRow) (uint32, error) {
	if row.PathQueuePosition == 0 {
		if b.lastPath == 0 || b.forest.paths.at(b.lastPath).name != row.Record.Path {
			b.lastPath = b.forest.paths.acquire(row.Record.Path)
		}
		return b.lastPath, nil
	}
	if i, ok := b.dead[row.PathQueuePosition]; ok {
		if name := b.forest.paths.at(i).name; name != row.Record.Path {
			return 0, fmt.Errorf("paths %q and %q are both at place %d", name, row.Record.Path, row.PathQueuePosition)
		}
		return i, nil
	}
	i := b.forest.paths.add(row.Record.Path)
	b.forest.paths.edit(i).dead = true
	b.dead[row.PathQueuePosition] = i
	return i, b.setQueuePosition(row.PathQueuePosition, pathItem(i))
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
