package raftlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/seal"
)

// entriesInClear counts the test entries whose data a reader of the files finds.
func entriesInClear(t *testing.T, dir string) (n int) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, "wal*", "*")) // the pattern is valid
	var all []byte
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	for i := range uint64(entries) {
		if bytes.Contains(all, testEntry(i + 1).Data[:32]) {
			n++
		}
	}
	return n
}

// rewriteTestLog closes o, rewrites its files and opens them with the key to.
func rewriteTestLog(t *testing.T, o testLog, snapshot uint64, from, to seal.DiskKey) testLog {
	t.Helper()
	if err := o.Log.Close(); err != nil {
		t.Fatal(err)
	}
	found, err := o.stable.Inspect(snapshot)
	if err == nil {
		err = errors.Join(found.Rewrite(from, to, hclog.NewNullLogger()), o.stable.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	o = openTestLog(t, o.stable.dir, snapshot)
	if o.key = to; len(o.recovery.Damage) > 0 || o.recovery.Missing != (Position{}) {
		t.Fatalf("got the damage %v and the missing entry %v, want none", o.recovery.Damage, o.recovery.Missing)
	}
	return o
}

func TestRewriteLeavesNothingInClear(t *testing.T) {
	t.Parallel()
	dir, key := t.TempDir(), seal.DiskKey{1}
	o := openTestLog(t, dir, 0)
	o.append(t, 1, 18)
	if err := errors.Join(o.DeleteRange(1, 2), o.DeleteRange(18, 18)); err != nil { // their bytes stay in the files
		t.Fatal(err)
	}
	o = rewriteTestLog(t, o, 2, key, key)
	o = rewriteTestLog(t, o, 2, key, key) // as after a crash
	o.append(t, 18, entries)
	o.verify(t, 3, entries)
	o.files.busy.Wait()
	if got := entriesInClear(t, dir); got != 0 {
		t.Errorf("got %d entries in clear, want none", got)
	}
	o = rewriteTestLog(t, o, 2, key, seal.DiskKey{})
	o.verify(t, 3, entries)
	if got := entriesInClear(t, dir); got != entries-2 {
		t.Errorf("without a key: got %d entries in clear, want %d", got, entries-2)
	}
}

func TestRewriteOfALogWithoutEntries(t *testing.T) {
	t.Parallel()
	o := openTestLog(t, t.TempDir(), 0)
	o.append(t, 1, 3)
	if err := o.DeleteRange(1, 3); err != nil {
		t.Fatal(err)
	}
	o = rewriteTestLog(t, o, 3, seal.DiskKey{1}, seal.DiskKey{1})
	o.append(t, 4, 5)
	o.verify(t, 4, 5)
}

func TestEncryptedEntryIsBoundToItsPlace(t *testing.T) {
	t.Parallel()
	key := seal.DiskKey{1}
	for name, change := range map[string]func(*raft.Log){
		"index": func(e *raft.Log) { e.Index++ },
		"term":  func(e *raft.Log) { e.Term++ },
		"type":  func(e *raft.Log) { e.Type = raft.LogNoop },
		"data":  func(e *raft.Log) { e.Data[100] ^= 1 },
	} {
		e := encryptEntries(key, []*raft.Log{testEntry(1)})[0]
		change(e)
		if err := decryptEntry(key, e); !errors.Is(err, ErrDamaged) {
			t.Errorf("another %s: got %v, want %v", name, err, ErrDamaged)
		}
	}
}

func TestEncryptedLogRefusesAnEntryInClear(t *testing.T) {
	t.Parallel()
	o := openTestLog(t, t.TempDir(), 0)
	for i, kind := range []raft.LogType{raft.LogCommand, raft.LogNoop, raft.LogConfiguration} {
		e := &raft.Log{Index: uint64(i + 1), Term: 1, Type: kind, Data: raft.EncodeConfiguration(raft.Configuration{})}
		if err := o.wal.StoreLog(e); err != nil {
			t.Fatal(err)
		}
		o.key = seal.DiskKey{1}
		if err := o.read(e.Index, new(raft.Log)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%v: got %v, want %v", kind, err, ErrDamaged)
		}
	}
}

func TestMembersOfAnEncryptedLog(t *testing.T) {
	t.Parallel()
	key, want := seal.DiskKey{1}, raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "a:1"}}}
	o := openTestLog(t, t.TempDir(), 0)
	if err := o.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(want)}); err != nil {
		t.Fatal(err)
	}
	o = rewriteTestLog(t, o, 0, key, key)
	if got, _ := o.recovery.Members(key); !slices.Equal(got.Servers, want.Servers) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got, ok := o.recovery.Members(seal.DiskKey{2}); ok {
		t.Errorf("with another key: got %v, want none", got)
	}
}

func TestEncryptedVotes(t *testing.T) {
	t.Parallel()
	key := seal.DiskKey{1}
	s, err := OpenStable(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	err = errors.Join(s.SetUint64([]byte(keyTerm), 7), s.SetUint64([]byte(keyVoteTerm), 6), s.Set([]byte(keyCandidate), []byte("a:1")))
	for _, to := range []seal.DiskKey{key, key, {}, key} {
		err = errors.Join(err, s.Rewrite(key, to))
		s.SetKey(to)
		if term, readErr := s.GetUint64([]byte(keyTerm)); term != 7 || errors.Join(err, readErr, s.CheckVotes()) != nil {
			t.Fatalf("got the term %d, %v, %v, %v, want 7", term, err, readErr, s.CheckVotes())
		}
	}
	otherValue, err := s.getStored([]byte(keyTerm))
	for name, forged := range map[string][]byte{"in clear": {0, 0, 0, 0, 0, 0, 0, 7}, "of another name": otherValue} {
		if err := errors.Join(err, s.put(seal.DiskKey{}, map[string][]byte{keyVoteTerm: forged})); err != nil {
			t.Fatal(err)
		}
		if err := s.CheckVotes(); !errors.Is(err, ErrDamaged) {
			t.Errorf("a value %s: got %v, want %v", name, err, ErrDamaged)
		}
	}
}
