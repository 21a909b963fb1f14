package certificate

import (
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

// typicalRow returns the nth certificate of a role with P-256 keys. The serials are random.
func typicalRow(n int) Row {
	random := rand.NewPCG(uint64(n), 1)
	return Row{
		Description: Description{
			Serial: appendNumber(appendNumber(nil, random.Uint64()), random.Uint64()), NotAfter: token.Instant(1 + n),
			Issuer: "0c1f6a52-7d1e-4b0a-9a57-3f1f0d2c8e11", Role: "web", CommonName: "www.example.com", Bytes: make([]byte, 451),
		},
		Mount: "5b9e2c70-41aa-4f6d-8c33-e07d6b1a9f24", Path: "pki/issue/web", Accessor: "123456789012345678901234",
	}
}

type heapSize struct{ bytes, scannable, objects float64 }

// growthOf returns what f adds to the live heap, divided by n.
func growthOf(n int, f func()) heapSize {
	read := func() []metrics.Sample {
		s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}, {Name: "/gc/heap/objects:objects"}}
		runtime.GC()
		metrics.Read(s)
		return s
	}
	before := read()
	f()
	after := read()
	each := func(i int) float64 {
		return float64(int64(after[i].Value.Uint64()-before[i].Value.Uint64())) / float64(n)
	}
	return heapSize{each(0), each(1), each(2)}
}

// BenchmarkMillion reports the costs of a table with a million certificates.
func BenchmarkMillion(b *testing.B) {
	const n = 1_000_000
	var full Table
	heap := growthOf(n, func() {
		for i := range n {
			full.Add(typicalRow(i))
		}
	})
	b.Run("collect", func(b *testing.B) {
		for b.Loop() {
			runtime.GC()
		}
		b.ReportMetric(heap.bytes, "heap-B/certificate")
		b.ReportMetric(heap.scannable, "scannable-B/certificate")
		b.ReportMetric(heap.objects, "objects/certificate")
	})
	b.Run("add", func(b *testing.B) {
		table := Table{View: full.View}
		for b.Loop() {
			table.Add(typicalRow(table.Len()))
		}
	})
	b.Run("search", func(b *testing.B) {
		for b.Loop() {
			full.ByExpiry(func(c *Record) bool { return c.Role() != "" })
		}
	})
	b.Run("snapshot", func(b *testing.B) {
		for b.Loop() {
			full.Rows(func(Row) bool { return true })
		}
	})
}
