package forest

import (
	"hash/maphash"

	"github.com/tokengrove/grove/fsm/token"
)

// tokenIndex finds tokens by hash and by accessor.
type tokenIndex struct {
	byHash     index
	byAccessor index
	seed       maphash.Seed // random; see propertyTable.init
	nodes      *nodeTable
	properties *propertyTable // for long accessors
}

func (x *tokenIndex) init(nodes *nodeTable, properties *propertyTable) {
	x.nodes, x.properties, x.seed = nodes, properties, maphash.MakeSeed()
	x.byHash = newIndex(func(i uint32) uint64 { return x.tokenHash(Ref(i)) })
	x.byAccessor = newIndex(func(i uint32) uint64 { return x.accessorHash(Ref(i)) })
}

func (x *tokenIndex) add(r Ref) {
	x.byHash.add(x.tokenHash(r), uint32(r))
	x.byAccessor.add(x.accessorHash(r), uint32(r))
}

func (x *tokenIndex) remove(r Ref) {
	x.byHash.remove(x.tokenHash(r), uint32(r))
	x.byAccessor.remove(x.accessorHash(r), uint32(r))
}

func (x *tokenIndex) tokenHash(r Ref) uint64 { return maphash.Bytes(x.seed, x.nodes.detail(r).hash[:]) }

func (x *tokenIndex) accessorHash(r Ref) uint64 {
	n := x.nodes.get(r)
	if n.accessLen == longAccessor {
		return maphash.String(x.seed, x.properties.at(n.properties).longAccessor())
	}
	return maphash.Bytes(x.seed, x.nodes.detail(r).accessor[:n.accessLen])
}

// sameAccessor reports whether two tokens have the same accessor.
func (x *tokenIndex) sameAccessor(a, b Ref) bool {
	m, n := x.nodes.get(a), x.nodes.get(b)
	if m.accessLen == longAccessor && n.accessLen == longAccessor {
		return x.properties.at(m.properties).longAccessor() == x.properties.at(n.properties).longAccessor()
	}
	return m.accessLen == n.accessLen && x.nodes.detail(a).accessor == x.nodes.detail(b).accessor
}

// reserve grows the indexes for n tokens.
func (x *tokenIndex) reserve(n uint64) {
	x.byHash.reserve(int(n))
	x.byAccessor.reserve(int(n))
}

// Find returns the token with hash h, dead or alive, or 0.
func (f *Forest) Find(h token.Hash) Ref {
	return Ref(f.index.byHash.find(maphash.Bytes(f.index.seed, h[:]), func(i uint32) bool { return f.nodes.detail(Ref(i)).hash == h }))
}

// FindAccessor returns the token with accessor a, dead or alive, or 0.
func (f *Forest) FindAccessor(a token.Accessor) Ref {
	return Ref(f.index.byAccessor.find(maphash.String(f.index.seed, string(a)), func(i uint32) bool {
		n := f.nodes.at(i)
		if n.accessLen == longAccessor {
			return f.properties.at(n.properties).longAccessor() == string(a)
		}
		return string(f.nodes.detail(Ref(i)).accessor[:n.accessLen]) == string(a)
	}))
}
