package snapshot

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// sampleTokens returns a machine with n children of one token.
func sampleTokens(b *testing.B, n int) *fsm.Machine {
	b.Helper()
	s := sample(b, 12)
	const parent = 8                      // unlimited
	random := rand.NewChaCha8([32]byte{}) // hashes and accessors do not compress
	for i := 0; i < n; {
		var cs []fsm.Command
		for ; i < n && len(cs) < 256; i++ {
			c := child(4, token.Hash{2, parent}, s.machine.Epoch()).(*fsm.CreateToken)
			random.Read(c.Token.Hash[:]) // never fails
			var err error
			if c.Token.Accessor, err = token.NewAccessor(random); err != nil {
				b.Fatal(err)
			}
			cs = append(cs, c)
		}
		s.apply(fsm.Group{}, cs...)
	}
	return s.machine
}

const benchTokens = 100_000

// BenchmarkWrite measures the time and the bytes per token of a snapshot with 100,000 tokens.
func BenchmarkWrite(b *testing.B) {
	m := sampleTokens(b, benchTokens)
	size := len(writeSnapshot(b, m))
	b.ReportAllocs()
	for b.Loop() {
		if err := Write(io.Discard, m.Freeze()); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*benchTokens), "ns/token")
	b.ReportMetric(float64(size)/benchTokens, "B/token")
}

// BenchmarkRead measures a restore of 100,000 tokens, including all checks.
func BenchmarkRead(b *testing.B) {
	file := writeSnapshot(b, sampleTokens(b, benchTokens))
	b.SetBytes(int64(len(file)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Read(bytes.NewReader(file)); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*benchTokens), "ns/token")
}
