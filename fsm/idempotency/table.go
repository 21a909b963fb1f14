// Package idempotency stores the answers to requests with an idempotency key, so that a repeated
// request gets the same answer (P5 in docs/concepts.md).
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
	"iter"

	"github.com/tokengrove/grove/fsm/namespace"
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
	revocable ordered.Tree[*callerRecords]
	// revoked holds the ranges that were cut out of revocable. Their records are inaccessible, and
	// DropExpired deletes them in bounded steps.
	revoked []ordered.Tree[*callerRecords]
	queue   queue
	count   int
	bytes   int
	ledger  *namespace.Ledger // may be nil
}

// callerRecords indexes the records of one caller.
type callerRecords struct {
	places map[Key]uint64 // number in the queue
	bytes  int
	path   string       // key in revocable, "" if the caller is not revocable
	home   namespace.ID // see Record.Namespace
}

// findCaller returns the records of a caller, nil if there are none or they are revoked.
func (t *Table) findCaller(caller token.Hash) *callerRecords {
	s := t.callers[caller]
	if s == nil || t.isRevoked(s) {
		return nil
	}
	return s
}

func (t *Table) isRevoked(s *callerRecords) bool {
	if s.path == "" || len(t.revoked) == 0 {
		return false
	}
	found, _ := ordered.Get(t.revocable, s.path)
	return found != s
}

// New returns an empty table.
func New() *Table {
	return &Table{callers: map[token.Hash]*callerRecords{}, deadCallers: map[token.Accessor]token.Hash{}}
}

// Len returns the number of records, including revoked ones that are not deleted yet.
func (t *Table) Len() int { return t.count }

// Bytes returns the approximate memory of the records.
func (t *Table) Bytes() int { return t.bytes }

// Find returns the record of a caller's key, nil if there is none at now.
func (t *Table) Find(caller token.Hash, k Key, now token.Instant) *Record {
	s := t.findCaller(caller)
	if s == nil {
		return nil
	}
	place, ok := s.places[k]
	if !ok {
		return nil
	}
	if r := t.queue.at(place); !r.Expired(now) {
		return r
	}
	return nil
}

// CallerFull is CallerHasReached for EarlierKeys.
//
// Deprecated: the number of keys depends on the cluster version. Use CallerHasReached.
func (t *Table) CallerFull(caller token.Hash) bool { return t.CallerHasReached(caller, EarlierKeys) }

// CallerHasReached reports whether a caller has that many keys, or CallerBytes.
func (t *Table) CallerHasReached(caller token.Hash, keys int) bool {
	s := t.findCaller(caller)
	return s != nil && (len(s.places) >= keys || s.bytes >= CallerBytes)
}

// OverShare reports whether a caller uses more than an eighth of the remaining room. This limit
// keeps a few callers from filling the table.
func (t *Table) OverShare(caller token.Hash) bool {
	s := t.findCaller(caller)
	return s != nil && s.bytes > max(0, TotalBytes-t.bytes)/8
}

// Pending reports whether revoked records wait to be deleted.
func (t *Table) Pending() bool { return len(t.revoked) > 0 }

// Full reports whether TotalBytes is reached.
func (t *Table) Full() bool { return t.bytes >= TotalBytes }

// Add stores a record and replaces one with the same caller and key. The record must not be older
// than the last one, and must not be modified afterwards.
func (t *Table) Add(r Record) {
	s := t.findCaller(r.Caller)
	if s == nil {
		t.Drop(r.Caller) // revoked records may remain
		s = &callerRecords{places: map[Key]uint64{}, home: r.Namespace}
		t.callers[r.Caller] = s
		t.addSize(s, 0, callerOverhead)
	} else if place, ok := s.places[r.Key]; ok {
		t.removeRecord(s, place)
	}
	s.places[r.Key] = t.queue.push(&r)
	t.addSize(s, 1, r.size())
	if r.AfterDeath != nil {
		t.deadCallers[r.Accessor] = r.Caller
		t.indexRevocable(s, &r)
	}
}

// indexRevocable adds a dead caller to revocable, if a revocation affects its records.
func (t *Table) indexRevocable(s *callerRecords, r *Record) {
	if r.mayBeRevoked() {
		s.path = r.revocableKey()
		t.revocable = ordered.Put(t.revocable, s.path, s, s.bytes)
	}
}

func (t *Table) unindexRevocable(s *callerRecords) {
	if s.path != "" {
		t.revocable = ordered.Delete(t.revocable, s.path)
		s.path = ""
	}
}

func (t *Table) addSize(s *callerRecords, count, bytes int) {
	t.count += count
	t.addBytes(s, bytes)
	s.bytes += bytes
	if s.path != "" {
		t.revocable = ordered.Put(t.revocable, s.path, s, s.bytes)
	}
}

// removeRecord deletes one record from the queue and from the index of its caller.
func (t *Table) removeRecord(s *callerRecords, place uint64) {
	r := t.queue.at(place)
	t.queue.set(place, nil)
	delete(s.places, r.Key)
	t.addSize(s, -1, -r.size())
	t.trim()
}

// trim drops the gaps at the front of the queue, and compacts the queue if gaps are the majority.
// Short-lived callers would otherwise leave gaps for a whole day.
func (t *Table) trim() {
	t.queue.dropLeadingGaps()
	if t.queue.len() <= 2*t.count+minGaps {
		return
	}
	old := t.queue
	t.queue = queue{}
	for _, r := range old.all {
		t.callers[r.Caller].places[r.Key] = t.queue.push(r)
	}
}

// minGaps is the number of gaps below which compacting is not worth its cost.
const minGaps = 1024

// anyRecord returns an arbitrary record of a caller.
func (t *Table) anyRecord(s *callerRecords) *Record {
	for _, place := range s.places { // order: only fields that all records share are used
		return t.queue.at(place)
	}
	return nil
}

// Remove forgets a record that Find has returned.
func (t *Table) Remove(caller token.Hash, k Key) {
	if s := t.callers[caller]; len(s.places) > 1 {
		t.removeRecord(s, s.places[k])
	} else {
		t.Drop(caller)
	}
}

// Drop forgets all records of a caller.
func (t *Table) Drop(caller token.Hash) {
	s := t.callers[caller]
	if s == nil {
		return
	}
	if t.isRevoked(s) {
		t.addBytes(s, s.bytes) // the revocation has subtracted them already
		s.path = ""
	}
	t.unindexRevocable(s)
	delete(t.callers, caller)
	delete(t.deadCallers, t.anyRecord(s).Accessor)
	for _, place := range s.places { // order: deletes only
		t.queue.set(place, nil)
	}
	t.addSize(s, -len(s.places), -s.bytes)
	s.places = nil
	t.trim()
}

// CallerRemoved drops the records of a removed token, unless they have an AfterDeath.
func (t *Table) CallerRemoved(caller token.Hash) {
	if s := t.callers[caller]; s != nil && t.anyRecord(s).AfterDeath == nil {
		t.Drop(caller)
	}
}

// KeepAfterDeath keeps the records of a caller that has spent its last use.
func (t *Table) KeepAfterDeath(caller token.Hash, m AfterDeath) {
	s := t.findCaller(caller)
	if s == nil {
		return
	}
	t.unindexRevocable(s)
	for _, place := range s.places { // order: each is replaced in its place
		r := *t.queue.at(place)
		old := r.size()
		r.AfterDeath = &m
		t.queue.set(place, &r)
		t.addSize(s, 0, r.size()-old)
		t.deadCallers[r.Accessor] = caller
	}
	t.indexRevocable(s, t.anyRecord(s))
}

// DropDeadCaller drops the records of a used-up caller that is now revoked. The caller is named by
// hash or by accessor.
func (t *Table) DropDeadCaller(caller token.Hash, a token.Accessor) {
	if len(t.deadCallers) == 0 {
		return
	}
	if caller.IsZero() {
		caller = t.deadCallers[a]
	}
	if s := t.callers[caller]; s != nil && t.anyRecord(s).mayBeRevoked() {
		t.Drop(caller)
	}
}

// DropDeadCallersBelow revokes the records of the used-up callers that were issued at path or below
// it, in O(log n).
func (t *Table) DropDeadCallersBelow(path string) {
	rest, cut := ordered.Cut(t.revocable, path+"/")
	if ordered.Len(cut) == 0 {
		return
	}
	t.revocable = rest
	t.revoke(cut)
}

// removeRevoked deletes about limit revoked records.
func (t *Table) removeRevoked(limit int) {
	for limit > 0 && len(t.revoked) > 0 {
		cut := t.revoked[0]
		ordered.From(cut, "", func(path string, s *callerRecords) bool {
			limit -= 1 + len(s.places)
			if caller := token.Hash([]byte(path[len(path)-len(token.Hash{}):])); t.callers[caller] == s {
				t.Drop(caller)
			}
			cut = ordered.Delete(cut, path)
			return limit > 0
		})
		if t.revoked[0] = cut; ordered.Len(cut) == 0 {
			t.revoked = t.revoked[1:]
		}
	}
}

func (r *Record) revocableKey() string { return r.AfterDeath.Path + "/" + string(r.Caller[:]) }

func (r *Record) mayBeRevoked() bool { return r.AfterDeath != nil && !r.AfterDeath.Final }

// DropExpired deletes at most limit expired records, and about limit revoked ones.
func (t *Table) DropExpired(now token.Instant, limit int) {
	t.removeRevoked(limit)
	for ; limit > 0 && t.queue.len() > 0 && t.queue.at(t.queue.first).Expired(now); limit-- {
		r := t.queue.at(t.queue.first)
		s := t.callers[r.Caller]
		if t.isRevoked(s) {
			limit++ // free of charge: a replica restored from a snapshot has no revoked records
			t.Drop(r.Caller)
		} else if len(s.places) == 1 {
			t.Drop(r.Caller)
		} else {
			t.removeRecord(s, t.queue.first)
		}
	}
}

// All yields the records that are not revoked, in time order.
func (t *Table) All(yield func(*Record) bool) {
	for _, r := range t.queue.all {
		if r.mayBeRevoked() && ordered.At(t.revocable, r.revocableKey()) == nil {
			continue
		}
		if !yield(r) {
			return
		}
	}
}

// Freeze returns the records of All. They may be read while the table changes. It copies only the
// page table, and must run on the writer.
func (t *Table) Freeze() iter.Seq[*Record] {
	return (&Table{queue: t.queue.freeze(), revocable: t.revocable}).All
}

// UsedUpBytes returns the approximate memory of the records of the used-up callers.
func (t *Table) UsedUpBytes() int { return ordered.Weight(t.revocable) }

// UsedUpFrom yields the used-up callers in a fixed order, each with its position, from which a later
// call may continue. The table must not change meanwhile.
func (t *Table) UsedUpFrom(position string) iter.Seq2[string, UsedUpCaller] {
	return func(yield func(string, UsedUpCaller) bool) {
		ordered.From(t.revocable, position, func(key string, s *callerRecords) bool {
			r := t.anyRecord(s)
			return yield(key, UsedUpCaller{r.Caller, r.AfterDeath})
		})
	}
}

// UsedUpCaller is a caller that has spent its last use and still has records.
type UsedUpCaller struct {
	Hash token.Hash
	*AfterDeath
}

// FindUsedUp returns the used-up caller that is named by hash or by accessor, and false if there is none.
func (t *Table) FindUsedUp(caller token.Hash, a token.Accessor) (UsedUpCaller, bool) {
	if caller.IsZero() {
		caller = t.deadCallers[a]
	}
	s := t.findCaller(caller)
	if s == nil || s.path == "" {
		return UsedUpCaller{}, false
	}
	r := t.anyRecord(s)
	return UsedUpCaller{r.Caller, r.AfterDeath}, true
}

// DropAllUsedUp revokes the records of all used-up callers, in O(1).
func (t *Table) DropAllUsedUp() {
	if ordered.Len(t.revocable) > 0 {
		t.revoke(t.revocable)
		t.revocable = ordered.Tree[*callerRecords]{}
	}
}
