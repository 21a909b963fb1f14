package forest

import (
	"cmp"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Header describes the forest in a snapshot, before its rows. The CBOR keys are on disk: never
// renumber or reuse one.
type Header struct {
	NextSeq uint64 `cbor:"1,keyasint"` // the creation number of the next token
	Tokens  uint64 `cbor:"2,keyasint"` // how many rows follow
}

// TokenRow is one token in a snapshot. Rows are in creation order, so a parent precedes its
// children. The parent of a dead token may be removed already. The CBOR keys are on disk: never
// renumber or reuse one.
type TokenRow struct {
	Seq    uint64       `cbor:"1,keyasint"`
	Record token.Record `cbor:"2,keyasint"`
	State  State        `cbor:"3,keyasint"`
	// QueuePosition is the position in the reclaim queue, from 1; 0 if the token is not queued.
	QueuePosition uint64 `cbor:"4,keyasint,omitempty"`
	// PathQueuePosition is the position of the token's source path, if the path was revoked.
	PathQueuePosition uint64 `cbor:"5,keyasint,omitempty"`
	// FormerParent is set for an orphan that is still linked to its revoked parent.
	FormerParent token.Hash `cbor:"6,keyasint,omitzero"`
	// LastUsed is 0 if no use was recorded.
	LastUsed UnixSeconds `cbor:"7,keyasint,omitempty"`
}

// Frozen is an immutable copy of a forest. Any goroutine may read it while the forest changes.
type Frozen struct {
	nodes             frozenNodes
	properties        frozenArena[properties]
	origins           frozenOrigins
	paths             frozenArena[path]
	lastUses          frozenArena[UnixSeconds]
	ttlOffsets        frozenArena[time.Duration]
	first             queueItem
	requests          map[queueItem]string
	prefixRevocations []PrefixRevocation
	revoked           revokedSets
	header            Header
}

// Freeze returns an immutable copy in O(pages). It must run on the writer. The copy shares each
// page until the writer changes it.
func (f *Forest) Freeze() *Frozen {
	return &Frozen{
		nodes:             f.nodes.freeze(),
		properties:        freezeArena(&f.properties.arena),
		origins:           f.origins.freeze(),
		paths:             freezeArena(&f.paths.arena),
		lastUses:          freezeArena(&f.lastUses.arena),
		ttlOffsets:        freezeArena(&f.ttlOffsets.arena),
		first:             f.queue.first,
		requests:          f.queue.requests.freeze(),
		prefixRevocations: f.paths.revocations,
		revoked:           f.revoked.freeze(),
		header:            Header{NextSeq: f.nextSeq, Tokens: uint64(f.Len())},
	}
}

// Header returns the row that comes before those of the tokens.
func (z *Frozen) Header() Header { return z.header }

// Tokens yields the rows of all tokens in the order of creation. Equal forests yield
// equal rows on every replica. It stops at the first error of yield and returns it.
func (z *Frozen) Tokens(yield func(TokenRow) error) error {
	rows := rowBuilder{Frozen: z, positions: z.queuePositions()}
	for _, o := range z.oldestFirst() {
		if err := yield(rows.row(o.ref)); err != nil {
			return err
		}
	}
	return nil
}

// rowBuilder creates the rows of a Frozen. Consecutive tokens usually have the same properties, so
// it caches the last decoded ones. Such rows share their slices and maps.
type rowBuilder struct {
	*Frozen
	positions  map[queueItem]uint64
	properties uint32
	common     token.Record
}

// queuePositions returns the position of each item in the reclaim queue.
func (z *Frozen) queuePositions() map[queueItem]uint64 {
	positions := map[queueItem]uint64{}
	for l := z.first; l != 0; {
		positions[l] = uint64(len(positions) + 1)
		if l.isPath() {
			l = z.paths.at(l.path()).queue.next
		} else {
			l = z.detail(l.ref()).queue.next
		}
	}
	return positions
}

type numbered struct {
	seq uint64
	ref uint32
}

func compareNumbers(a, b numbered) int { return cmp.Compare(a.seq, b.seq) }

// oldestFirst sorts the tokens by creation. They are sorted already unless slots were reused.
func (z *Frozen) oldestFirst() []numbered {
	all := make([]numbered, 0, z.header.Tokens)
	for p, page := range z.nodes.pages {
		if page == nil {
			continue
		}
		for i := range page {
			if page[i].state != 0 {
				all = append(all, numbered{page[i].seq, uint32(p*pageSize + i)})
			}
		}
	}
	slices.SortFunc(all, compareNumbers)
	return all
}

func (z *rowBuilder) row(ref uint32) TokenRow {
	n := z.nodes.at(ref)
	if n.properties != z.properties {
		z.properties = n.properties
		z.common = token.Record{}
		z.Frozen.properties.at(n.properties).copyTo(&z.common)
	}
	row := TokenRow{Seq: n.seq, State: n.state, Record: z.common, LastUsed: sparseAt(z.lastUses.pages, Ref(ref))}
	if len(z.positions) > 0 {
		row.PathQueuePosition = z.positions[pathItem(n.path)]
	}
	if n.state != Active {
		row.QueuePosition = z.positions[queueItem(ref)]
	}
	rec := &row.Record
	rec.Login.Origin = z.origins.of(Ref(ref))
	n.copyTo(rec, z.detail(Ref(ref)), z.paths.at(n.path), sparseAt(z.ttlOffsets.pages, Ref(ref)))
	if n.parent != 0 {
		if z.nodes.at(uint32(n.parent)).state == Orphaning {
			row.FormerParent = z.Hash(n.parent)
		} else {
			rec.Parent = z.Hash(n.parent)
		}
	}
	return row
}
