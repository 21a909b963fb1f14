package forest

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

const benchTokens = 1_000_000

// benchForest returns a forest of n tokens with deadlines, in trees of depth four.
func benchForest(tb testing.TB, n int) *Forest {
	tb.Helper()
	f := New()
	rec := plainRecord(0, "auth/token/create", 0)
	var parent Ref
	for i := range n {
		rec.Hash, rec.Accessor, rec.Deadline = hashOf(i), accessorOf(i), token.Instant(1e15+i)
		r, err := f.Insert(rec, parent)
		if err != nil {
			tb.Fatal(err)
		}
		if parent = r; i%4 == 3 {
			parent = 0
		}
	}
	return f
}

func heapBytes() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// BenchmarkMemory reports the memory of one typical token, including all indexes, before and after
// its last use is recorded.
func BenchmarkMemory(b *testing.B) {
	for _, n := range []int{700_000, 1_000_000, 1_300_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				before := heapBytes()
				f := benchForest(b, n)
				b.ReportMetric(float64(heapBytes()-before)/float64(n), "B/token")
				for r := range f.Walk {
					f.Token(r).RecordUse(token.Instant(time.Hour))
				}
				b.ReportMetric(float64(heapBytes()-before)/float64(n), "B/used-token")
				runtime.KeepAlive(f)
			}
		})
	}
}

func BenchmarkFind(b *testing.B) {
	f := benchForest(b, benchTokens)
	rnd := rand.New(rand.NewPCG(1, 2))
	b.ReportAllocs()
	for b.Loop() {
		f.Find(hashOf(rnd.IntN(benchTokens)))
	}
}

// BenchmarkRevoke revokes trees of four tokens. The cost does not depend on their size.
func BenchmarkRevoke(b *testing.B) {
	var f *Forest
	n := benchTokens
	b.ReportAllocs()
	for b.Loop() {
		if n == benchTokens {
			b.StopTimer()
			f, n = benchForest(b, benchTokens), 0
			b.StartTimer()
		}
		f.Revoke(f.Find(hashOf(n)))
		n += 4
	}
}

// BenchmarkReclaim measures the cost per dead token for several tree shapes.
func BenchmarkReclaim(b *testing.B) {
	for name, shape := range map[string]func(int) int{
		"star": star, "chain": chain, "binary": func(i int) int { return (i+1)/2 - 1 },
	} {
		b.Run(name, func(b *testing.B) {
			var f *Forest
			for b.Loop() {
				if f == nil || !f.Pending() {
					b.StopTimer()
					var refs []Ref
					f, refs = shapedForest(b, benchTokens, shape)
					f.Revoke(refs[0])
					b.StartTimer()
				}
				f.Reclaim(1)
			}
		})
	}
}

func BenchmarkExpire(b *testing.B) {
	var f *Forest
	for b.Loop() {
		if f == nil || f.NextDeadline() == 0 {
			b.StopTimer()
			f = benchForest(b, benchTokens)
			b.StartTimer()
		}
		f.Expire(3e15, 1)
	}
}

// BenchmarkFreeze measures the pause that a snapshot causes.
func BenchmarkFreeze(b *testing.B) {
	f := benchForest(b, benchTokens)
	for b.Loop() {
		f.Freeze()
	}
}
