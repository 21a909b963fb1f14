package core_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/revokedpath"
)

// FuzzBatchToken checks that every decoded batch token is valid and has a stable encoding.
func FuzzBatchToken(f *testing.F) {
	good, err := core.EncodeBatchToken(&core.BatchToken{Parent: "a", Policies: []string{"x"}, Path: "auth/token/create", Created: 1, TTL: time.Hour, Issued: revokedpath.Version{Index: 7}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte{0xa0})
	f.Fuzz(func(t *testing.T, b []byte) {
		tok, err := core.DecodeBatchToken(b)
		if err != nil {
			return
		}
		if tok.TTL <= 0 || tok.TTL > core.MaxBatchTTL || tok.Path == "" {
			t.Fatalf("decoded %+v", *tok)
		}
		out, err := core.EncodeBatchToken(tok)
		if err != nil {
			t.Fatalf("%+v does not encode: %v", *tok, err)
		}
		if back, err := core.DecodeBatchToken(out); err != nil {
			t.Fatalf("%x: %v", out, err)
		} else if again, err := core.EncodeBatchToken(back); err != nil || !bytes.Equal(again, out) {
			t.Fatalf("%x encodes as %x, %v", out, again, err)
		}
	})
}

// TestKeyringAfterRestore checks that a restore keeps the cluster's own keys, unless the snapshot
// of another cluster brings keys.
func TestKeyringAfterRestore(t *testing.T) {
	ring := func(n byte) *keyring.Ring {
		return (&keyring.Ring{}).With(keyring.Key{Term: 1, Cluster: "c", Seal: keyring.SealID{n}, Sealed: []byte{n}})
	}
	at := revokedpath.Version{Index: 3}
	for name, c := range map[string]struct {
		snapshot *keyring.Ring
		same     bool
		want     byte
		from     revokedpath.Version // start of the lost range
	}{
		"own":                 {ring(1), true, 2, at},
		"of another":          {ring(1), false, 1, at},
		"of an earlier build": {&keyring.Ring{}, false, 2, revokedpath.Version{}},
		"own, without keys":   {&keyring.Ring{}, true, 2, at},
	} {
		m, now := fsmtest.Registry.NewMachine(), fsmtest.Registry.NewMachine()
		m.Meta.Cluster.ClusterID, now.Meta.Cluster.ClusterID = "other", "this"
		if c.same {
			m.Meta.Cluster.ClusterID = "this"
		}
		m.Keys.Ring, now.Keys.Ring = c.snapshot, ring(2)
		m.Restores.Last.StoreEpoch, m.Meta.Index = at.Restores, at.Index
		restore.Merge(m, now, core.Way{})
		if from := m.RevokedPaths.LostRanges()[0].From; m.Keys.Ring.Last().Seal[0] != c.want || from != c.from {
			t.Errorf("%s: keys %+v, from %v", name, m.Keys.Ring.Last(), from)
		}
	}
}

// TestBatchTokensAfterRestore checks that a restore keeps exactly the batch tokens that were valid
// in the snapshot, and that new ones are valid.
func TestBatchTokensAfterRestore(t *testing.T) {
	b := fsmtest.NewFixture(t)
	issue := func() *core.BatchToken {
		return &core.BatchToken{Path: "auth/ci/login", Created: b.At, TTL: time.Hour, Issued: b.M.StateVersion()}
	}
	wantAlive := func(when string, want bool, all ...*core.BatchToken) {
		t.Helper()
		for i, tok := range all {
			if got := b.M.BatchAlive(tok, b.At); got != want {
				t.Errorf("%s: token %d, issued at %v: alive %v, want %v", when, i+1, tok.Issued, got, want)
			}
		}
	}
	revoke := func() { b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/ci"}) }
	dead := issue()
	revoke()
	first := issue()
	saved := b.M.Freeze()
	b.MustApply(&core.Tick{})
	since := []*core.BatchToken{issue()}
	revoke()
	since = append(since, issue())
	for range 3 {
		old := b.M
		b.M = fsmtest.RestoreFrozen(t, saved)
		restore.Merge(b.M, old, core.Way{})
		wantAlive("restored", true, first, issue())
		wantAlive("restored", false, append(since, dead)...)
		b.MustApply(&core.Tick{})
		since = append(since, issue())
		if again := fsmtest.RestoreFrozen(t, b.M.Freeze()); !again.BatchAlive(first, b.At) || again.BatchAlive(since[0], b.At) || again.Check() != nil {
			t.Error("a snapshot dropped the lost ranges")
		}
	}
	wantAlive("before the next restore", true, since[len(since)-1])
}
