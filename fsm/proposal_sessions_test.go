package fsm

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

func (b *fixture) openSession(n uint32, node string) core.Result {
	b.Helper()
	c := &core.OpenSession{Node: node}
	binary.BigEndian.PutUint32(c.Session[:], n)
	return b.applyEntry(c)[0]
}

// TestRestartingNodeTakesNoSessionsOfOthers checks that a node that restarts often keeps only its
// latest sessions, so that other nodes can open theirs.
func TestRestartingNodeTakesNoSessionsOfOthers(t *testing.T) {
	largeTest(t)
	b := newFixture(t)
	for i := range uint32(core.MaxSessions) { // before the cluster version is raised
		if r := b.openSession(i+1, "restarting"); r.Code != 0 {
			t.Fatalf("session %d: %s", i+1, r.Message)
		}
		if i%512 == 0 {
			b.at = b.at.Add(time.Second)
		}
	}
	if r := b.openSession(1<<20, "healthy"); r.Code != core.Unavailable {
		t.Errorf("at cluster version 0, beyond the bound: code %d, want Unavailable", r.Code)
	}
	b.upgradeCluster()
	for i := range uint32(20) {
		b.at = b.at.Add(time.Second)
		if r := b.openSession(1<<21+i, "restarting"); r.Code != 0 {
			t.Fatalf("start %d of the restarting node: %s", i, r.Message)
		}
	}
	if r := b.openSession(1<<22, "healthy"); r.Code != 0 {
		t.Errorf("a healthy node: %s", r.Message)
	}
	if got := len(b.m.sessions); got != core.MaxNodeSessions+1 {
		t.Errorf("%d sessions, want %d of the one node and 1 of the other", got, core.MaxNodeSessions)
	}
	b.check()
	latest := core.SessionID{}
	binary.BigEndian.PutUint32(latest[:], 1<<21+19)
	if b.m.sessions[latest] == nil {
		t.Error("the session that the node uses is gone")
	}
}

// TestWindowIsBoundedInBytes checks that large results fill a session before MaxWindow is reached.
func TestWindowIsBoundedInBytes(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	b.openSession(1, "n1")
	s := b.m.sessions[core.SessionID{0, 0, 0, 1}]
	text, seq := string(make([]byte, 1<<20)), uint64(0) // shared to save memory
	for ; s.bytes < core.MaxWindowBytes; seq++ {
		s.remember(seq, &core.Result{Message: text})
	}
	if r := s.applyDeduplicated(seq, b.m, &core.Tick{}); r.Code != core.Unavailable {
		t.Errorf("a command beyond the bound: code %d, want Unavailable", r.Code)
	}
	s.forget(seq, b.at)
	if r := s.applyDeduplicated(seq, b.m, &core.Tick{}); r.Code != 0 || s.bytes != 0 {
		t.Errorf("after the acknowledgement: code %d, %d bytes, want 0 and 0", r.Code, s.bytes)
	}
}

// TestLargeTokensAreBounded checks that large tokens have a common bound that never blocks small
// ones.
func TestLargeTokensAreBounded(t *testing.T) {
	largeTest(t)
	b := newFixture(t)
	b.upgradeCluster()
	large := func(size int) func(*token.Record) {
		return func(r *token.Record) {
			r.Hash, r.Accessor = token.Hash{1, byte(size), byte(size >> 8), byte(size >> 16), byte(size >> 24)}, token.Accessor("large")
			r.Meta = map[string]string{"m": string(make([]byte, size))}
		}
	}
	b.wantRefused(core.Invalid, "at most", b.createCommand(b.root, large(core.MaxTokenBytes)))
	n := 0
	for ; b.m.Tokens.Forest.ExcessBytes() < core.MaxLargeTokens; n++ {
		rec := token.Record{Hash: token.Hash{0xee, byte(n)}, Accessor: token.Accessor(rune(0x400 + n)), Type: token.Service, Path: "x", Created: b.at}
		rec.DisplayName = string(make([]byte, core.MaxTokenBytes-n))
		if _, err := b.m.Tokens.Forest.Insert(&rec, 0); err != nil {
			t.Fatal(err)
		}
	}
	b.wantRefused(core.Unavailable, "their total limit", b.createCommand(b.root, large(60_000)))
	usual := b.createToken(b.root, func(r *token.Record) { r.Meta = map[string]string{"user": "amy"} })
	b.wantAlive(true, usual)
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: token.Hash{0xee}}})
	b.mustApply(b.createCommand(b.root, large(60_000)))
}
