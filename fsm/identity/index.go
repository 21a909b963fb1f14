package identity

// index maps hashes of keys to the slots of entities. It stores no keys, so a search compares them
// in the entity. An entity has several entries, and two of them may be equal.
//
// The index consists of shards with linear probing, which grow one at a time: a single table would
// move millions of entries while requests wait.
type index struct {
	shards [indexShards]shard
	count  int
}

const (
	indexShards   = 256
	minShardCells = 8
)

type shard struct {
	cells []cell // a power of two of them, at most three quarters in use
	used  int
}

type cell struct {
	hash uint32
	slot slot // 0: the cell is empty
}

func (x *index) shardOf(hash uint64) *shard { return &x.shards[hash>>32%indexShards] }

// find returns the slot with that hash which match accepts, or 0.
func (x *index) find(hash uint64, match func(slot) bool) slot {
	s := x.shardOf(hash)
	if s.used == 0 {
		return 0
	}
	for i := s.home(uint32(hash)); s.cells[i].slot != 0; i = s.home(i + 1) {
		if c := s.cells[i]; c.hash == uint32(hash) && match(c.slot) {
			return c.slot
		}
	}
	return 0
}

func (x *index) add(hash uint64, at slot) {
	s := x.shardOf(hash)
	if s.used >= len(s.cells)/4*3 {
		s.resize(max(minShardCells, 2*len(s.cells)))
	}
	s.put(cell{uint32(hash), at})
	x.count++
}

// remove deletes one entry, which must exist. It moves later entries back instead of leaving a mark.
func (x *index) remove(hash uint64, at slot) {
	s := x.shardOf(hash)
	hole := s.home(uint32(hash))
	for s.cells[hole] != (cell{uint32(hash), at}) {
		hole = s.home(hole + 1)
	}
	for i := s.home(hole + 1); s.cells[i].slot != 0; i = s.home(i + 1) {
		if s.home(i-s.cells[i].hash) >= s.home(i-hole) { // the probe for cell i passes the hole
			s.cells[hole], hole = s.cells[i], i
		}
	}
	s.cells[hole] = cell{}
	s.used, x.count = s.used-1, x.count-1
	if len(s.cells) > minShardCells && s.used < len(s.cells)/8 {
		s.resize(len(s.cells) / 2)
	}
}

// home reduces n to a position in the shard.
func (s *shard) home(n uint32) uint32 { return n & uint32(len(s.cells)-1) }

func (s *shard) put(c cell) {
	i := s.home(c.hash)
	for s.cells[i].slot != 0 {
		i = s.home(i + 1)
	}
	s.cells[i] = c
	s.used++
}

func (s *shard) resize(cells int) {
	old := s.cells
	s.cells, s.used = make([]cell, cells), 0
	for _, c := range old {
		if c.slot != 0 {
			s.put(c)
		}
	}
}
