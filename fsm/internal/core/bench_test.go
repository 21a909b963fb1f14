package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	benchTokens = 100_000   // initial tokens
	benchLimit  = 1_000_000 // tokens after which the machine is replaced
	benchChunk  = 4096      // commands that are prepared at a time
)

var (
	benchRoot    = token.Hash{0xff}
	benchSession = core.SessionID{1}
)

// load generates log entries with the commands of one session, which has acknowledged all earlier
// results.
type load struct {
	b      *testing.B
	m      *core.Machine
	index  uint64
	seq    uint64
	serial int // of the next token
}

func newLoad(b *testing.B) *load {
	b.Helper()
	l := &load{b: b, m: fsmtest.Registry.NewMachine()}
	open := []core.Command{
		&core.OpenSession{Session: benchSession, Node: "n1"},
		&core.Initialize{
			ClusterID: "c", ClusterName: "bench", Policies: []policy.Policy{{Name: policy.Default}},
			Root: token.Record{Hash: benchRoot, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"},
		},
	}
	for _, c := range open {
		kind, body, err := fsmtest.Registry.EncodeCommand(c)
		if err != nil {
			b.Fatal(err)
		}
		l.apply(core.AppendEntry(nil, core.Entry{At: 1, Groups: []core.Group{{Items: []core.Item{{Kind: kind, Body: body}}}}}))
	}
	for l.serial < benchTokens {
		l.apply(l.entry(benchChunk, l.create))
	}
	return l
}

// entry makes an entry of n commands.
func (l *load) entry(n int, next func() core.Command) []byte {
	l.b.Helper()
	g := core.Group{Session: benchSession, Low: l.seq + 1}
	for range n {
		kind, body, err := fsmtest.Registry.EncodeCommand(next())
		if err != nil {
			l.b.Fatal(err)
		}
		l.seq++
		g.Items = append(g.Items, core.Item{Seq: l.seq, Kind: kind, Body: body})
	}
	return core.AppendEntry(nil, core.Entry{At: token.Instant(time.Hour), Groups: []core.Group{g}})
}

func (l *load) apply(entry []byte) {
	l.index++
	rs, err := l.m.Apply(l.index, entry)
	if err != nil {
		l.b.Fatal(err)
	}
	if r := rs[len(rs)-1]; r.Err() != nil || r.Stale {
		l.b.Fatalf("%+v", r)
	}
}

func (l *load) Sender() core.Caller { return core.Caller{Token: benchRoot, Epoch: l.m.Epoch()} }

// create returns a command that creates a token with many uses.
func (l *load) create() core.Command {
	l.serial++
	return &core.CreateToken{Caller: l.Sender(), Token: token.Record{
		Hash: fsmtest.NthHash(l.serial), Accessor: token.Accessor(fmt.Sprintf("%024d", l.serial)), Parent: benchRoot, Type: token.Service, DisplayName: "token",
		Meta: map[string]string{"svc": "bench"}, Policies: []string{"default"}, Path: "auth/token/create", TTL: time.Hour, Renewable: true, NumUses: 1 << 30,
	}}
}

// hotCommands are the most frequent commands. next receives a counter to cycle through the tokens;
// prepare sets up the state for one chunk.
var hotCommands = []struct {
	name    string
	prepare func(l *load)
	next    func(l *load, i int) core.Command
}{
	{"create", func(*load) {}, func(l *load, _ int) core.Command { return l.create() }},
	{"use", func(*load) {}, func(l *load, i int) core.Command {
		return &core.UseToken{Caller: core.Caller{Token: fsmtest.NthHash(1 + i*7919%benchTokens), Epoch: l.m.Epoch()}}
	}},
	{"renew", func(*load) {}, func(l *load, i int) core.Command {
		return &core.RenewToken{Caller: l.Sender(), Target: core.Target{Token: fsmtest.NthHash(1 + i*7919%benchTokens)}, DefaultTTL: time.Hour, MaxTTL: 24 * time.Hour}
	}},
	{"revoke", func(l *load) { l.apply(l.entry(benchChunk, l.create)) }, func(l *load, i int) core.Command {
		return &core.RevokeToken{Caller: l.Sender(), Target: core.Target{Token: fsmtest.NthHash(l.serial - i%benchChunk)}}
	}},
}

// BenchmarkApply measures decoding and applying an entry on a state of 100,000 tokens.
func BenchmarkApply(b *testing.B) {
	for _, c := range hotCommands {
		for _, batch := range []int{1, 32, 256} {
			b.Run(fmt.Sprintf("%s/%d", c.name, batch), func(b *testing.B) {
				b.ReportAllocs()
				var l *load
				var ready [][]byte
				i := 0
				for b.Loop() {
					if len(ready) == 0 {
						b.StopTimer()
						if l == nil || l.serial > benchLimit {
							l = newLoad(b)
						}
						c.prepare(l)
						for range benchChunk / batch {
							ready = append(ready, l.entry(batch, func() core.Command { i++; return c.next(l, i-1) }))
						}
						b.StartTimer()
					}
					l.apply(ready[0])
					ready = ready[1:]
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/command")
			})
		}
	}
}

// BenchmarkHotCodec measures encoding and decoding the frequent commands, with the fast codec and
// with the CBOR library.
func BenchmarkHotCodec(b *testing.B) {
	l := newLoad(b)
	for _, h := range hotCommands {
		c := h.next(l, 1)
		kind, body, err := fsmtest.Registry.EncodeCommand(c)
		if err != nil {
			b.Fatal(err)
		}
		runCodec(b, h.name+"/encode", body, func() error { _, _, err := fsmtest.Registry.EncodeCommand(c); return err })
		runCodec(b, h.name+"/encode/library", body, func() error { _, err := core.EncMode.Marshal(c); return err })
		runCodec(b, h.name+"/decode", body, func() error { _, err := fsmtest.Registry.DecodeCommand(kind, body); return err })
		runCodec(b, h.name+"/decode/library", body, func() error { return core.DecMode.Unmarshal(body, fsmtest.Registry.NewCommand(kind)) })
	}
}

// runCodec runs a sub-benchmark of op, which writes or reads encoded.
func runCodec(b *testing.B, name string, encoded []byte, op func() error) {
	b.Run(name, func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(len(encoded)))
		for b.Loop() {
			if err := op(); err != nil {
				b.Fatal(err)
			}
		}
	})
}
