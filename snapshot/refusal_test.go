package snapshot_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
)

var (
	root    = token.Hash{1}
	session = fsm.SessionID{1}
	key     = idempotency.Key{1}
	now     = token.InstantOf(time.Unix(1_800_000_000, 0))
)

// The texts of the refusal that refuseTwice stores.
const (
	legacyText  = "a join token lives for more than nothing and at most 24h0m0s"
	currentText = "the TTL of a join token must be positive and at most 24h0m0s"
)

// apply applies a command in a session, as the proposal with the sequence number 1.
func apply(t *testing.T, m *fsm.Machine, s fsm.SessionID, c fsm.Command) fsm.Result {
	t.Helper()
	kind, body, err := fsm.EncodeCommand(c)
	if err != nil {
		t.Fatal(err)
	}
	group := fsm.Group{Session: s, Items: []fsm.Item{{Seq: 1, Kind: kind, Body: body}}}
	results, err := m.Apply(m.Index()+1, fsm.AppendEntry(nil, fsm.Entry{At: now, Groups: []fsm.Group{group}}))
	if err != nil {
		t.Fatal(err)
	}
	return results[0]
}

// refuseTwice returns a machine that stores one refusal in a session and for an idempotency key.
func refuseTwice(t *testing.T, version uint32) (*fsm.Machine, fsm.Result) {
	t.Helper()
	m := fsm.New()
	apply(t, m, fsm.SessionID{}, &fsm.Initialize{
		ClusterID: "c", Policies: []policy.Policy{{Name: policy.Default}},
		Root: token.Record{Hash: root, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"},
	})
	apply(t, m, fsm.SessionID{}, &fsm.SetClusterVersion{Version: version})
	apply(t, m, fsm.SessionID{}, &fsm.OpenSession{Session: session, Node: "n"})
	once, err := fsm.NewOnce(key, idempotency.Digest{1}, nil, &fsm.PutJoinToken{Caller: fsm.Caller{Token: root, Epoch: m.Epoch()}, Hash: fsm.JoinHash{1}})
	if err != nil {
		t.Fatal(err)
	}
	return m, apply(t, m, session, once)
}

// wantReplayed restores a snapshot of m, and checks the texts of both stored results.
func wantReplayed(t *testing.T, m *fsm.Machine, want string) {
	t.Helper()
	r := fsm.NewRestorer()
	if err := m.Freeze().Encoded(r.Add); err != nil {
		t.Fatal(err)
	}
	m, err := r.Finish()
	if err != nil {
		t.Fatal(err)
	}
	if got := apply(t, m, session, &fsm.Tick{}); got.Code != fsm.Invalid || got.Message != want {
		t.Errorf("the session replays code %d %q, want %q", got.Code, got.Message, want)
	}
	if got, _ := m.Deduplication().Answer(root, key, now); got.Result.Code != fsm.Invalid || got.Result.Message != want {
		t.Errorf("the idempotency key replays code %d %q, want %q", got.Result.Code, got.Result.Message, want)
	}
}

// The state has the reason of a refusal and not its text. The hash must not change with currentText.
func TestRewordingKeepsTheStateHash(t *testing.T) {
	const wantHash = "30872d8eda11500a9dc7de5c956c3a294c08f38f972c537f47ff9c9edb2fba31"
	m, result := refuseTwice(t, 4)
	if result.Message != currentText {
		t.Errorf("got the message %q, want %q", result.Message, currentText)
	}
	if hash, err := snapshot.Digest(m.Freeze()); err != nil || fmt.Sprintf("%x", hash[:]) != wantHash {
		t.Errorf("got the state hash %x and the error %v, want %s", hash[:], err, wantHash)
	}
	if err := m.Freeze().Encoded(func(kind fsm.RowKind, row []byte) error {
		if bytes.Contains(row, []byte("join token")) {
			t.Errorf("a row of kind %v has the text of the refusal: %q", kind, row)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	wantReplayed(t, m, currentText)
}

func TestEarlierVersionsStoreTheLegacyText(t *testing.T) {
	for version := range uint32(4) {
		m, r := refuseTwice(t, version)
		if r.Message != legacyText || r.Refusal != nil {
			t.Errorf("version %d: got %q and the refusal %v, want only %q", version, r.Message, r.Refusal, legacyText)
		}
		wantReplayed(t, m, legacyText)
		apply(t, m, fsm.SessionID{}, &fsm.SetClusterVersion{Version: 4})
		wantReplayed(t, m, legacyText)
	}
}
