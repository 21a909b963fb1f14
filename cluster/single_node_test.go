package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/yamux"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/poll"
)

// newSingleNode starts a cluster of one node.
func newSingleNode(t *testing.T) *Node {
	t.Helper()
	n, err := Open(Config{DataDir: t.TempDir(), ClusterAddr: "127.0.0.1:0", Tune: Tuning{NoGossip: true}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	err = n.InitAtOnce(context.Background(), fsm.Initialize{
		ClusterID: "one", Policies: []policy.Policy{{Name: policy.Default}},
		Root: token.Record{Hash: token.Hash{1}, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"},
	})
	if err != nil {
		t.Fatal(err)
	}
	// After this the leader writes no entries on its own.
	poll.Until(t, "the leader has noted itself", func() (noted bool) {
		n.View(func(m *fsm.Machine) { _, noted = m.Membership().Get(n.ID()) })
		return noted && n.memberAdmin.members.IncarnationOf(n.ID()) != ""
	})
	return n
}

// TestHostileCalls: malformed calls are refused, do not reach the log, and leave the node working.
func TestHostileCalls(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	conn, err := dialSelf(n, peertls.ProtoCalls)
	if err != nil {
		t.Fatal(err)
	}
	s, err := yamux.Client(conn, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const statusNotLeader, statusRefused = 1, 2 // as on the wire
	group := func(term uint64, k fsm.Kind, body string) []byte {
		return fsm.AppendGroup(binary.BigEndian.AppendUint64(nil, term), fsm.Group{Items: []fsm.Item{{Kind: k, Body: []byte(body)}}})
	}
	term := n.raft.Get().CurrentTerm()
	before := n.raft.Get().LastIndex()
	for _, c := range []struct {
		name   string
		kind   byte
		arg    []byte
		status byte
	}{
		{"unknown call", 200, nil, statusRefused},
		{"empty batch", rpc.CallPropose, nil, statusRefused},
		{"garbage", rpc.CallPropose, []byte("\x00\x00\x00\x00\x00\x00\x00\x01garbage"), statusRefused},
		{"unknown command", rpc.CallPropose, group(term, 60000, ""), statusRefused},
		{"undecodable command", rpc.CallPropose, group(term, fsm.KindUseToken, "\xff"), statusRefused},
		{"another term", rpc.CallPropose, group(term+1, fsm.KindTick, "\xa0"), statusNotLeader},
		{"join garbage", rpc.CallJoin, []byte("{"), statusRefused},
		{"join another cluster", rpc.CallJoin, []byte(`{"member":{"ID":"x","ClusterAddr":"127.0.0.1:1"},"cluster":"two"}`), statusRefused},
		{"join for another node", rpc.CallJoin, []byte(`{"member":{"ID":"x","ClusterAddr":"127.0.0.1:1"},"cluster":"one"}`), statusRefused},
		{"return of a stranger", rpc.CallJoin, []byte(`{"member":{"ID":"x","ClusterAddr":"127.0.0.1:1"},"cluster":"one","returning":true}`), statusRefused},
	} {
		t.Run(c.name, func(t *testing.T) {
			st, err := s.OpenStream()
			if err != nil {
				t.Fatal(err)
			}
			defer st.Close()
			st.SetDeadline(time.Now().Add(time.Minute))
			if err := rpc.WriteFrame(st, c.kind, c.arg); err != nil {
				t.Fatal(err)
			}
			status, why, err := rpc.ReadFrame(bufio.NewReader(st))
			if err != nil || status != c.status {
				t.Errorf("status %d %q, %v; want %d", status, why, err, c.status)
			}
		})
	}
	if after := n.raft.Get().LastIndex(); after != before {
		t.Errorf("refused calls grew the log from %d to %d", before, after)
	}
	if _, err := n.peers.RPC.Call(context.Background(), anyoneAt(n.Addr()), rpc.CallPropose, group(term, fsm.KindTick, "\xa0")); err != nil {
		t.Errorf("a good call afterwards: %v", err)
	}
}

// TestCorruptEntry: an entry that this build cannot read stops the node, loudly.
func TestCorruptEntry(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	n.raft.Get().Apply([]byte{99}, time.Minute)
	select {
	case err := <-n.Failed():
		if !strings.Contains(err.Error(), "version 99") {
			t.Errorf("failed with %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the node goes on after an unknown entry")
	}
	var e *fsm.Error
	if _, err := n.Propose(context.Background(), &fsm.Tick{}); !errors.As(err, &e) || (e.Code != fsm.Unavailable && e.Code != fsm.OutcomeUnknown) {
		t.Errorf("a proposal afterwards: %v", err)
	}
	if err := n.Barrier(context.Background()); err == nil {
		t.Error("a consistent read afterwards")
	}
}

// TestNodeCountsItself: a quorum probe counts the local node even if it is too busy to answer.
func TestNodeCountsItself(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	n.identity.Lock() // as while the identity is saved to a slow disk
	ok, err := n.memberAdmin.leader.ProbeQuorum(time.Now())
	n.identity.Unlock()
	if ok != 1 || err != nil {
		t.Errorf("a cluster of one node has a quorum: %d, %v", ok, err)
	}
}

// TestTimeSinceContactStartsWithLeadership: a new leader has no reports yet, and must not consider
// members dead for that reason.
func TestTimeSinceContactStartsWithLeadership(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	if err := n.raft.Get().AddNonvoter("away", "127.0.0.1:1", 0, time.Minute).Error(); err != nil {
		t.Fatal(err)
	}
	for led, replaced := range map[time.Duration]bool{0: false, time.Hour: true} {
		mu := privateField[sync.Mutex](n.memberAdmin.leader, "mu")
		mu.Lock()
		// the minute is for a busy machine
		*privateField[time.Time](n.memberAdmin.leader, "since") = time.Now().Add(time.Minute - led)
		mu.Unlock()
		if err := n.memberAdmin.members.CheckMemberGone(context.Background(), n.raft.Get(), pki.Name{Node: "away", Incarnation: "another"}, false); (err == nil) != replaced {
			t.Errorf("a member that does not answer to who has led for %s: %v, replaced %t", led, err, replaced)
		}
	}
}

// TestRemoveLeftovers: a start deletes only the temporary files of a crash. A snapshot that another
// process is writing stays.
func TestRemoveLeftovers(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	dir, key := n.cfg.Lock.ConfiguredPath(), "credentials.json"+strings.Replace(disk.TempPattern, "*", "1", 1)
	for _, name := range []string{"upload-12345.tmp", key, "snapshots/2-9-10000.tmp/state.bin", "credentials.json.bak"} {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	is := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	open := func() (*Node, error) {
		return Open(Config{DataDir: dir, ClusterAddr: "127.0.0.1:0", Tune: Tuning{NoGossip: true}})
	}
	if _, err := open(); err == nil || !is("snapshots/2-9-10000.tmp") {
		t.Errorf("a second process: %v, the snapshot is there: %t", err, is("snapshots/2-9-10000.tmp"))
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n, err := open()
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	for name, want := range map[string]bool{"upload-12345.tmp": false, key: false, "snapshots/2-9-10000.tmp": false, "credentials.json.bak": true, "credentials.json": true} {
		if is(name) != want {
			t.Errorf("%s is there: %t, want %t", name, !want, want)
		}
	}
}
