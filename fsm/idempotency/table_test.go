package idempotency

import (
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// TestTableAgainstList compares a Table with a plain list.
func TestTableAgainstList(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	b, now := New(), token.Instant(1)
	var list []Record
	keep := func(ok func(*Record) bool) {
		list = slices.DeleteFunc(list, func(r Record) bool { return !ok(&r) })
	}
	steps := 4000
	if testing.Short() {
		steps = 600
	}
	for step := range steps {
		now = now.Add(time.Duration(r.IntN(int(2 * time.Minute))))
		h := token.Hash{byte(1 + r.IntN(12))}
		k := Key{byte(r.IntN(8))}
		switch n := r.IntN(100); {
		case n < 70:
			rec := Record{Caller: h, Accessor: token.Accessor(h[:1]), Key: k, At: now, Result: make([]byte, r.IntN(9))}
			if b.Find(h, k, now) == nil && !slices.ContainsFunc(list, func(o Record) bool { return o.Caller == h && o.AfterDeath != nil }) {
				keep(func(o *Record) bool { return o.Caller != h || o.Key != k })
				b.Add(rec)
				list = append(list, rec)
			}
		case n < 73:
			b.Drop(h)
			keep(func(o *Record) bool { return o.Caller != h })
		case n < 76:
			b.CallerRemoved(h)
			keep(func(o *Record) bool { return o.Caller != h || o.AfterDeath != nil })
		case n < 79:
			m := AfterDeath{Path: []string{"a", "a/b", "ab"}[r.IntN(3)], Final: r.IntN(3) == 0}
			b.KeepAfterDeath(h, m)
			for i := range list {
				if list[i].Caller == h {
					list[i].AfterDeath = &m
				}
			}
		case n < 81:
			b.DropDeadCaller(token.Hash{}, token.Accessor(h[:1]))
			keep(func(o *Record) bool { return o.Caller != h || !o.mayBeRevoked() })
		case n < 82:
			b.DropDeadCallersBelow("a")
			keep(func(o *Record) bool { return !o.mayBeRevoked() || o.AfterDeath.Path == "ab" })
		case n < 90:
			b.DropExpired(now, 1000)
			keep(func(o *Record) bool { return !o.Expired(now) })
		}
		if err := b.Check(now); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		compareTable(t, step, b, list)
	}
}

func compareTable(t *testing.T, step int, b *Table, want []Record) {
	t.Helper()
	var got []Record
	for r := range b.Freeze() {
		got = append(got, *r)
	}
	if len(got) != len(want) || (len(got) > 0 && !reflect.DeepEqual(got, want)) {
		t.Fatalf("step %d: %d records, want %d, or others", step, len(got), len(want))
	}
}

// TestGapsAreClosed checks that short-lived callers do not grow the queue behind an old record.
func TestGapsAreClosed(t *testing.T) {
	t.Parallel()
	b := New()
	b.Add(Record{Caller: token.Hash{1}, At: 1})
	for i := range 10_000 {
		h := token.Hash{2, byte(i), byte(i >> 8), byte(i >> 16)}
		b.Add(Record{Caller: h, At: 2})
		b.Drop(h)
	}
	if err := b.Check(2); err != nil {
		t.Fatal(err)
	}
	if b.queue.len() > 2*minGaps {
		t.Errorf("a queue of %d for one record", b.queue.len())
	}
	if b.Find(token.Hash{1}, Key{}, 2) == nil {
		t.Error("the old record is gone")
	}
}

// TestSweepIsBounded checks that expired records are invisible immediately and deleted in steps.
func TestSweepIsBounded(t *testing.T) {
	t.Parallel()
	b := New()
	for i := range 10 {
		b.Add(Record{Caller: token.Hash{1}, Key: Key{byte(i)}, At: 1})
	}
	late := token.Instant(1).Add(Lifetime)
	if b.Find(token.Hash{1}, Key{3}, late-1) == nil || b.Find(token.Hash{1}, Key{3}, late) != nil {
		t.Error("a record is not found for exactly its lifetime")
	}
	b.DropExpired(late-1, 100)
	if b.Len() != 10 {
		t.Errorf("%d left before their time, want 10", b.Len())
	}
	b.DropExpired(late, 4)
	if b.Len() != 6 {
		t.Errorf("%d left, want 6", b.Len())
	}
	b.DropExpired(late, 100)
	if b.Len() != 0 || b.Bytes() != 0 || len(b.callers) != 0 {
		t.Errorf("%d left with %d bytes of %d callers", b.Len(), b.Bytes(), len(b.callers))
	}
}

func TestRestoreRefuses(t *testing.T) {
	t.Parallel()
	b := New()
	if err := b.Restore(Record{Caller: token.Hash{1}, At: 5}); err != nil {
		t.Fatal(err)
	}
	for name, r := range map[string]Record{"an older one": {Caller: token.Hash{2}, At: 4}, "the same key": {Caller: token.Hash{1}, At: 6}} {
		if b.Restore(r) == nil {
			t.Errorf("%s was taken", name)
		}
	}
}

func TestFullCaller(t *testing.T) {
	t.Parallel()
	b := New()
	h := token.Hash{1}
	for i := 0; !b.CallerHasReached(h, EarlierKeys); i++ {
		b.Add(Record{Caller: h, Key: Key{byte(i), byte(i >> 8)}, At: 1})
	}
	if b.Len() != EarlierKeys || b.CallerHasReached(token.Hash{2}, EarlierKeys) || b.Full() {
		t.Errorf("full with %d records", b.Len())
	}
	b.Add(Record{Caller: token.Hash{2}, At: 1, Memo: make([]byte, CallerBytes)})
	if !b.CallerHasReached(token.Hash{2}, EarlierKeys) {
		t.Error("not full with all its bytes")
	}
	b.bytes = TotalBytes
	if !b.Full() {
		t.Error("the table is not full")
	}
}

// BenchmarkRecord compares the real memory of a record with the estimate of Bytes, for callers with
// one record and with a thousand.
func BenchmarkRecord(b *testing.B) {
	for name, each := range map[string]int{"callers of 1": 1, "callers of 1000": 1000} {
		b.Run(name, func(b *testing.B) {
			const n = 20_000
			for b.Loop() {
				before := heap()
				table := New()
				for i := range n {
					c := i / each
					table.Add(Record{
						Caller: token.Hash{byte(c), byte(c >> 8), byte(c >> 16)}, Accessor: token.Accessor(make([]byte, 24)),
						Key: Key{byte(i), byte(i >> 8), byte(i >> 16)}, At: 1, Memo: make([]byte, 100), Result: make([]byte, 250),
					})
				}
				b.ReportMetric(float64(heap()-before)/n, "B/record")
				b.ReportMetric(float64(table.Bytes())/n, "counted-B/record")
			}
		})
	}
}

func heap() uint64 {
	var s runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&s)
	return s.HeapAlloc
}
