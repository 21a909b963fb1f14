// Package idempotency stores the answers to requests with an idempotency key, so that a repeated
// request gets the same answer (P5).
//
// Contract: a Table has no clock, lock or goroutine. A stored Record is immutable and every change
// replaces it, so a frozen list of records may be read while the table changes.
//
// Check verifies these invariants:
//   - A record is found by caller and key for exactly Lifetime, unless its caller dies earlier.
//   - Records are in time order, and expire from the front in bounded steps.
//   - A caller has at most MaxKeys records. A full caller or table gets no new record.
//   - The byte counters of the callers and the table match the records.
//   - All records of a caller that spent its last use or revoked itself have the same AfterDeath.
//     The index by accessor holds exactly these callers.
package idempotency

import (
	"slices"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Table holds the records of all callers. New makes an empty one. It is not safe for concurrent
// use.
type Table struct {
	callers map[token.Hash]*callerRecords
	// deadCallers are the dead callers that still have records, by accessor.
	deadCallers map[token.Accessor]token.Hash
	// revocable indexes the dead callers that a revocation of their source path affects, by path
	// and hash. The weights are the sizes of their records.
	revocable ordered.Map[*callerRecords]
	// revoked holds the ranges that were cut out of revocable. Their records are inaccessible, and
	// DropExpired deletes them in bounded steps.
	revoked []ordered.Map[*callerRecords]
	// queue holds the records in time order. A dropped record leaves nil.
	queue []*Record
	first uint64 // number of queue[0], counted from the first record ever
	count int
	bytes int
}

// callerRecords indexes the records of one caller.
type callerRecords struct {
	places map[Key]uint64 // number in the queue
	bytes  int
	path   string // key in revocable, "" if the caller is not revocable
}

// findCaller returns the records of a caller, nil if there are none or they are revoked.
func (b *Table) findCaller(caller token.Hash) *callerRecords {
	s := b.callers[caller]
	if s == nil || b.isRevoked(s) {
		return nil
	}
	return s
}

func (b *Table) isRevoked(s *callerRecords) bool {
	if s.path == "" || len(b.revoked) == 0 {
		return false
	}
	found, _ := b.revocable.Get(s.path)
	return found != s
}

// New returns an empty table.
func New() *Table {
	return &Table{callers: map[token.Hash]*callerRecords{}, deadCallers: map[token.Accessor]token.Hash{}}
}

// Len returns the number of records, including revoked ones that are not deleted yet.
func (b *Table) Len() int { return b.count }

// Bytes returns the approximate memory of the records.
func (b *Table) Bytes() int { return b.bytes }

func (b *Table) at(place uint64) **Record { return &b.queue[place-b.first] }

// Find returns the record of a caller's key, nil if there is none at now.
func (b *Table) Find(caller token.Hash, k Key, now token.Instant) *Record {
	s := b.findCaller(caller)
	if s == nil {
		return nil
	}
	place, ok := s.places[k]
	if !ok {
		return nil
	}
	if r := *b.at(place); !r.Expired(now) {
		return r
	}
	return nil
}

// CallerFull reports whether a caller has reached MaxKeys or CallerBytes.
func (b *Table) CallerFull(caller token.Hash) bool {
	s := b.findCaller(caller)
	return s != nil && (len(s.places) >= MaxKeys || s.bytes >= CallerBytes)
}

// OverShare reports whether a caller uses more than an eighth of the remaining room. This limit
// keeps a few callers from filling the table.
func (b *Table) OverShare(caller token.Hash) bool {
	s := b.findCaller(caller)
	return s != nil && s.bytes > max(0, TotalBytes-b.bytes)/8
}

// Pending reports whether revoked records wait to be deleted.
func (b *Table) Pending() bool { return len(b.revoked) > 0 }

// Full reports whether TotalBytes is reached.
func (b *Table) Full() bool { return b.bytes >= TotalBytes }

// Add stores a record and replaces one with the same caller and key. The record must not be older
// than the last one, and must not be modified afterwards.
func (b *Table) Add(r Record) {
	s := b.findCaller(r.Caller)
	if s == nil {
		b.Drop(r.Caller) // revoked records may remain
		s = &callerRecords{places: map[Key]uint64{}}
		b.callers[r.Caller] = s
		b.addSize(s, 0, callerOverhead)
	} else if place, ok := s.places[r.Key]; ok {
		b.removeRecord(s, place)
	}
	s.places[r.Key] = b.first + uint64(len(b.queue))
	b.queue = append(b.queue, &r)
	b.addSize(s, 1, r.size())
	if r.AfterDeath != nil {
		b.deadCallers[r.Accessor] = r.Caller
		b.indexRevocable(s, &r)
	}
}

// indexRevocable adds a dead caller to revocable, if a revocation affects its records.
func (b *Table) indexRevocable(s *callerRecords, r *Record) {
	if r.mayBeRevoked() {
		s.path = r.AfterDeath.Path + "/" + string(r.Caller[:])
		b.revocable = b.revocable.Put(s.path, s, s.bytes)
	}
}

func (b *Table) unindexRevocable(s *callerRecords) {
	if s.path != "" {
		b.revocable = b.revocable.Delete(s.path)
		s.path = ""
	}
}

func (b *Table) addSize(s *callerRecords, count, bytes int) {
	b.count += count
	b.bytes += bytes
	s.bytes += bytes
	if s.path != "" {
		b.revocable = b.revocable.Put(s.path, s, s.bytes)
	}
}

// removeRecord deletes one record from the queue and from the index of its caller.
func (b *Table) removeRecord(s *callerRecords, place uint64) {
	r := *b.at(place)
	*b.at(place) = nil
	delete(s.places, r.Key)
	b.addSize(s, -1, -r.size())
	b.trim()
}

// trim drops the gaps at the front of the queue, and compacts the queue if gaps are the majority.
// Short-lived callers would otherwise leave gaps for a whole day.
func (b *Table) trim() {
	n := 0
	for n < len(b.queue) && b.queue[n] == nil {
		n++
	}
	b.queue, b.first = b.queue[n:], b.first+uint64(n)
	if len(b.queue) <= 2*b.count+minGaps {
		return
	}
	old := b.queue
	b.queue = make([]*Record, 0, b.count+minGaps)
	for _, r := range old {
		if r != nil {
			b.callers[r.Caller].places[r.Key] = b.first + uint64(len(b.queue))
			b.queue = append(b.queue, r)
		}
	}
}

// minGaps is the number of gaps below which compacting is not worth its cost.
const minGaps = 1024

// anyRecord returns an arbitrary record of a caller.
func (b *Table) anyRecord(s *callerRecords) *Record {
	for _, place := range s.places { // order: only fields that all records share are used
		return *b.at(place)
	}
	return nil
}

// Drop forgets all records of a caller.
func (b *Table) Drop(caller token.Hash) {
	s := b.callers[caller]
	if s == nil {
		return
	}
	if b.isRevoked(s) {
		b.bytes += s.bytes // the revocation has subtracted them already
		s.path = ""
	}
	b.unindexRevocable(s)
	delete(b.callers, caller)
	delete(b.deadCallers, b.anyRecord(s).Accessor)
	for _, place := range s.places { // order: deletes only
		*b.at(place) = nil
	}
	b.addSize(s, -len(s.places), -s.bytes)
	s.places = nil
	b.trim()
}

// CallerRemoved drops the records of a removed token, unless they have an AfterDeath.
func (b *Table) CallerRemoved(caller token.Hash) {
	if s := b.callers[caller]; s != nil && b.anyRecord(s).AfterDeath == nil {
		b.Drop(caller)
	}
}

// KeepAfterDeath keeps the records of a caller that has spent its last use.
func (b *Table) KeepAfterDeath(caller token.Hash, m AfterDeath) {
	s := b.findCaller(caller)
	if s == nil {
		return
	}
	b.unindexRevocable(s)
	for _, place := range s.places { // order: each is replaced in its place
		r := **b.at(place)
		old := r.size()
		r.AfterDeath = &m
		*b.at(place) = &r
		b.addSize(s, 0, r.size()-old)
		b.deadCallers[r.Accessor] = caller
	}
	b.indexRevocable(s, b.anyRecord(s))
}

// DropDeadCaller drops the records of a used-up caller that is now revoked. The caller is named by
// hash or by accessor.
func (b *Table) DropDeadCaller(caller token.Hash, a token.Accessor) {
	if len(b.deadCallers) == 0 {
		return
	}
	if caller.IsZero() {
		caller = b.deadCallers[a]
	}
	if s := b.callers[caller]; s != nil && b.anyRecord(s).mayBeRevoked() {
		b.Drop(caller)
	}
}

// DropDeadCallersBelow revokes the records of the used-up callers that were issued at path or below
// it, in O(log n).
func (b *Table) DropDeadCallersBelow(path string) {
	rest, cut := b.revocable.Cut(path + "/")
	if cut.Len() == 0 {
		return
	}
	b.revocable = rest
	b.bytes -= cut.Weight()
	b.revoked = append(b.revoked, cut)
}

// removeRevoked deletes about limit revoked records.
func (b *Table) removeRevoked(limit int) {
	for limit > 0 && len(b.revoked) > 0 {
		cut := b.revoked[0]
		cut.From("", func(path string, s *callerRecords) bool {
			limit -= 1 + len(s.places)
			if caller := token.Hash([]byte(path[len(path)-len(token.Hash{}):])); b.callers[caller] == s {
				b.Drop(caller)
			}
			cut = cut.Delete(path)
			return limit > 0
		})
		if b.revoked[0] = cut; cut.Len() == 0 {
			b.revoked = b.revoked[1:]
		}
	}
}

func (r *Record) mayBeRevoked() bool { return r.AfterDeath != nil && !r.AfterDeath.Final }

// DropExpired deletes at most limit expired records, and about limit revoked ones.
func (b *Table) DropExpired(now token.Instant, limit int) {
	b.removeRevoked(limit)
	for ; limit > 0 && len(b.queue) > 0 && b.queue[0].Expired(now); limit-- {
		r := b.queue[0]
		s := b.callers[r.Caller]
		if b.isRevoked(s) {
			limit++ // free of charge: a replica restored from a snapshot has no revoked records
			b.Drop(r.Caller)
		} else if len(s.places) == 1 {
			b.Drop(r.Caller)
		} else {
			b.removeRecord(s, b.first)
		}
	}
	if len(b.queue) == 0 {
		b.queue = nil
	}
}

// Freeze returns the records in time order, with nil for gaps. They may be read while the table
// changes.
func (b *Table) Freeze() []*Record {
	records := slices.Clone(b.queue)
	for _, cut := range b.revoked {
		cut.From("", func(_ string, s *callerRecords) bool {
			for _, place := range s.places { // order: deletes only
				records[place-b.first] = nil
			}
			return true
		})
	}
	return records
}
