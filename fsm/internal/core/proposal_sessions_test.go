package core_test

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func openSession(b *fsmtest.Fixture, n uint32, node string) core.Result {
	b.Helper()
	c := &core.OpenSession{Node: node}
	binary.BigEndian.PutUint32(c.Session[:], n)
	return b.ApplyEntry(c)[0]
}

// TestRestartingNodeTakesNoSessionsOfOthers checks that a node that restarts often keeps only its
// latest sessions, so that other nodes can open theirs.
func TestRestartingNodeTakesNoSessionsOfOthers(t *testing.T) {
	fsmtest.LargeTest(t)
	b := fsmtest.NewFixture(t)
	for i := range uint32(core.MaxSessions) { // before the cluster version is raised
		if r := openSession(b, i+1, "restarting"); r.Code != 0 {
			t.Fatalf("session %d: %s", i+1, r.Message)
		}
		if i%512 == 0 {
			b.At = b.At.Add(time.Second)
		}
	}
	if r := openSession(b, 1<<20, "healthy"); r.Code != core.Unavailable {
		t.Errorf("at cluster version 0, beyond the bound: code %d, want Unavailable", r.Code)
	}
	b.UpgradeCluster()
	for i := range uint32(20) {
		b.At = b.At.Add(time.Second)
		if r := openSession(b, 1<<21+i, "restarting"); r.Code != 0 {
			t.Fatalf("start %d of the restarting node: %s", i, r.Message)
		}
	}
	if r := openSession(b, 1<<22, "healthy"); r.Code != 0 {
		t.Errorf("a healthy node: %s", r.Message)
	}
	if got := len(b.M.SessionTable()); got != core.MaxNodeSessions+1 {
		t.Errorf("%d sessions, want %d of the one node and 1 of the other", got, core.MaxNodeSessions)
	}
	b.Check()
	latest := core.SessionID{}
	binary.BigEndian.PutUint32(latest[:], 1<<21+19)
	if b.M.SessionTable()[latest] == nil {
		t.Error("the session that the node uses is gone")
	}
}

// TestWindowIsBoundedInBytes checks that large results fill a session before MaxWindow is reached.
func TestWindowIsBoundedInBytes(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	openSession(b, 1, "n1")
	s := b.M.SessionTable()[core.SessionID{0, 0, 0, 1}]
	text, seq := string(make([]byte, 1<<20)), uint64(0) // shared to save memory
	for ; s.Bytes() < core.MaxWindowBytes; seq++ {
		s.Remember(seq, &core.Result{Message: text})
	}
	if r := s.ApplyDeduplicated(seq, b.M, &core.Tick{}); r.Code != core.Unavailable {
		t.Errorf("a command beyond the bound: code %d, want Unavailable", r.Code)
	}
	s.Forget(seq, b.At)
	if r := s.ApplyDeduplicated(seq, b.M, &core.Tick{}); r.Code != 0 || s.Bytes() != 0 {
		t.Errorf("after the acknowledgement: code %d, %d bytes, want 0 and 0", r.Code, s.Bytes())
	}
}

// TestLargeTokensAreBounded checks that large tokens have a common bound that never blocks small
// ones.
func TestLargeTokensAreBounded(t *testing.T) {
	fsmtest.LargeTest(t)
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.WideBoundsVersion - 1})
	large := func(size int) func(*token.Record) {
		return func(r *token.Record) {
			r.Hash, r.Accessor = token.Hash{1, byte(size), byte(size >> 8), byte(size >> 16), byte(size >> 24)}, token.Accessor("large")
			r.Meta = map[string]string{"m": string(make([]byte, size))}
		}
	}
	b.WantRefused(core.Invalid, "at most", b.CreateCommand(b.Root, large(core.MaxTokenBytes)))
	n := 0
	for ; b.M.Tokens.Forest.ExcessBytes() < core.MaxLargeTokens; n++ {
		rec := token.Record{Hash: token.Hash{0xee, byte(n)}, Accessor: token.Accessor(rune(0x400 + n)), Type: token.Service, Path: "x", Created: b.At}
		rec.DisplayName = string(make([]byte, core.MaxTokenBytes-n))
		if _, err := b.M.Tokens.Forest.Insert(&rec, 0); err != nil {
			t.Fatal(err)
		}
	}
	b.WantRefused(core.Unavailable, "their total limit", b.CreateCommand(b.Root, large(60_000)))
	usual := b.CreateToken(b.Root, func(r *token.Record) { r.Meta = map[string]string{"user": "amy"} })
	b.WantAlive(true, usual)
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: token.Hash{0xee}}})
	b.MustApply(b.CreateCommand(b.Root, large(60_000)))
}
