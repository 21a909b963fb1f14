package snapshot

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// builder applies commands to a machine, one log entry per call.
type builder struct {
	t       testing.TB
	machine *fsm.Machine
	index   uint64
	at      token.Instant // of the next entries, if it is after sampleTime
}

const sampleTime = token.Instant(1_700_000_000_000_000_000)

var sampleRoot = token.Hash{1}

func (b *builder) apply(g fsm.Group, cs ...fsm.Command) {
	b.t.Helper()
	for i, c := range cs {
		k, body, err := fsm.EncodeCommand(c)
		if err != nil {
			b.t.Fatal(err)
		}
		g.Items = append(g.Items, fsm.Item{Seq: uint64(i + 1), Kind: k, Body: body})
	}
	b.index++
	rs, err := b.machine.Apply(b.index, fsm.AppendEntry(nil, fsm.Entry{At: max(b.at, sampleTime), Groups: []fsm.Group{g}}))
	if err != nil {
		b.t.Fatal(err)
	}
	for i, r := range rs {
		if r.Code != 0 || r.Stale {
			b.t.Fatalf("%T: %+v", cs[i], r)
		}
	}
}

func (b *builder) caller() fsm.Caller {
	return fsm.Caller{Token: sampleRoot, Epoch: b.machine.Epoch()}
}

// child makes the command by which parent creates token n.
func child(n int, parent token.Hash, epoch uint64) fsm.Command {
	rec := token.Record{
		Hash: token.Hash{2, byte(n), byte(n >> 8)}, Accessor: accessorOf(n),
		Type: token.Service, Parent: parent, Path: fmt.Sprintf("auth/token/create/%d", n%3),
		TTL: time.Hour, NumUses: uint32(n % 4), Policies: []string{"default"},
	}
	switch n % 5 {
	case 0:
		rec.Meta = map[string]string{"b": "2", "a": "1"}
	case 1:
		rec.DisplayName, rec.BoundCIDRs, rec.Role = "token-ci", []string{"10.0.0.0/8"}, "ci"
	case 2:
		rec.Period, rec.Renewable = time.Minute, true
	case 3:
		rec.ExplicitMax, rec.Renewable = 2*time.Hour, true
	}
	return &fsm.CreateToken{Caller: fsm.Caller{Token: parent, Epoch: epoch}, Token: rec}
}

// sample makes a machine with the common kinds of rows and the given number of tokens.
func sample(t testing.TB, tokens int) *builder {
	t.Helper()
	b := &builder{t: t, machine: fsm.New()}
	session := fsm.SessionID{7}
	b.apply(fsm.Group{},
		&fsm.OpenSession{Session: session, Node: "n1"},
		&fsm.Initialize{
			ClusterID: "cluster", ClusterName: "sample", Salt: token.Salt{9},
			Root:     token.Record{Hash: sampleRoot, Accessor: "root-accessor", Type: token.Service, Policies: []string{"root"}, Path: "auth/token/root"},
			Policies: []policy.Policy{{Name: "default", Text: `path "x" {}`, Rules: []policy.Rule{{Path: "x", Capabilities: policy.Read}}}},
			Mounts:   []mount.Mount{{Path: "auth/token/", Type: "token", Accessor: "auth_token_1"}},
		},
		&fsm.AnnounceMember{Member: fsm.Member{ID: "n1", APIAddr: "http://127.0.0.1:1"}},
	)
	b.apply(fsm.Group{}, &fsm.PutRole{Caller: b.caller(), Role: role.Role{Name: "ci", Orphan: true}})
	b.apply(fsm.Group{}, &fsm.PutPolicy{Caller: b.caller(), Policy: policy.Policy{Name: "rich", Rules: []policy.Rule{
		{Path: "a/", Glob: true, Capabilities: policy.Read | policy.List, AllowedParameters: map[string][]string{"z": {`"1"`}, "a": nil}},
		{Path: "+/b", Segments: true, Capabilities: policy.Deny, MinWrappingTTL: time.Second, RequiredParameters: []string{"q"}},
	}}})
	b.apply(fsm.Group{},
		&fsm.PutJoinToken{Caller: b.caller(), Hash: fsm.JoinHash{2}, TTL: time.Hour},
		&fsm.PutJoinToken{Caller: b.caller(), Hash: fsm.JoinHash{1}, TTL: time.Hour},
		&fsm.UseJoinToken{Hash: fsm.JoinHash{1}, Node: fsm.NodeKey{3}},
		&fsm.PutTrust{Trust: fsm.Trust{Version: 1, Authorities: [][]byte{[]byte("old"), []byte("new")}, Issuer: 1}},
	)
	for _, c := range []fsm.Command{
		&fsm.EnableAudit{Device: audit.Device{Path: "z/", Type: "file", Description: "all", Options: map[string]string{"mode": "0600", "file_path": "discard"}, Local: true, Salt: audit.Salt{1, 2}}},
		&fsm.EnableAudit{Device: audit.Device{Path: "a/", Type: "syslog"}},
		&fsm.PutAuditHeader{Header: audit.Header{Name: "x-b", HMAC: true}},
		&fsm.PutAuditHeader{Header: audit.Header{Name: "x-a"}},
	} {
		b.apply(fsm.Group{}, c)
	}
	clean, quorum := true, uint64(3)
	b.apply(fsm.Group{},
		&fsm.PutAutopilot{Caller: b.caller(), CleanupDeadServers: &clean, MinQuorum: &quorum},
		&fsm.AdmitNode{Node: fsm.Incarnation{Node: "n1", ID: "b1"}},
		&fsm.AdmitNode{Node: fsm.Incarnation{Node: "n0", ID: "b0"}},
	)
	b.addTokens(0, tokens, sampleRoot)
	b.apply(fsm.Group{Session: session, Low: 1}, &fsm.UseToken{Caller: b.caller()})
	return b
}

// addTokens creates the tokens from..to-1 under parent, a hundred per entry.
func (b *builder) addTokens(from, to int, parent token.Hash) {
	b.t.Helper()
	for from < to {
		var cs []fsm.Command
		for ; from < to && len(cs) < 100; from++ {
			cs = append(cs, child(from, parent, b.machine.Epoch()))
		}
		b.apply(fsm.Group{}, cs...)
	}
}

// sampleIdempotency makes a machine with the recorded responses of three callers: one alive, one
// without uses left, and one that revoked itself.
func sampleIdempotency(t testing.TB) *builder {
	b := sample(t, 12)
	const limited, unlimited = 1, 8 // tokens with one use and with unlimited uses
	for i, c := range []fsm.Command{
		&fsm.UseToken{Caller: b.caller()},
		&fsm.UseToken{Caller: fsm.Caller{Token: token.Hash{2, limited}, Epoch: b.machine.Epoch()}},
		&fsm.RevokeToken{Caller: fsm.Caller{Token: token.Hash{2, unlimited}, Epoch: b.machine.Epoch()}, Target: fsm.Target{Token: token.Hash{2, unlimited}}},
	} {
		o, err := fsm.NewOnce(idempotency.Key{byte(i + 1)}, idempotency.Digest{9}, []byte("memo"), c)
		if err != nil {
			t.Fatal(err)
		}
		b.apply(fsm.Group{}, o)
	}
	return b
}

// sampleStorage makes a machine with two cubbyholes, and a third whose token was revoked.
func sampleStorage(t testing.TB) *builder {
	b := sample(t, 12)
	for i, path := range []string{"b", "a", "d/e"} {
		b.apply(fsm.Group{}, &fsm.WriteCubbyhole{Caller: b.caller(), Path: path, Value: []byte{byte(i), 1}})
	}
	for _, n := range []byte{4, 8} { // tokens with unlimited uses
		b.apply(fsm.Group{}, &fsm.WriteCubbyhole{Caller: fsm.Caller{Token: token.Hash{2, n}, Epoch: b.machine.Epoch()}, Path: "x", Value: []byte("sealed")})
	}
	b.apply(fsm.Group{}, &fsm.RevokeToken{Caller: b.caller(), Target: fsm.Target{Token: token.Hash{2, 8}}})
	return b
}

// sampleDataKeys makes a machine with two data keys, a rotation schedule and revoked paths.
func sampleDataKeys(t testing.TB) *builder {
	b := sample(t, 4)
	for term := range uint32(2) {
		b.apply(fsm.Group{}, &fsm.AddKey{Caller: b.caller(), Key: keyring.Key{Term: term + 1, Seal: keyring.SealID{7}, Sealed: []byte{1, 2, byte(term)}}})
	}
	interval, operations := 48*time.Hour, int64(2_000_000)
	b.apply(fsm.Group{}, &fsm.PutKeyRotation{Caller: b.caller(), Interval: &interval, Operations: &operations})
	// The last prefix includes the first.
	for _, prefix := range []string{"auth/ci/login", "auth/ldap", "auth/ci"} {
		b.apply(fsm.Group{}, &fsm.RevokePrefix{Caller: b.caller(), Prefix: prefix})
	}
	return b
}

// sampleRestored makes a machine that was rolled back to one of its own snapshots.
func sampleRestored(t testing.TB) *fsm.Machine {
	b := sampleDataKeys(t)
	past, err := Read(bytes.NewReader(writeSnapshot(t, b.machine)))
	if err != nil {
		t.Fatal(err)
	}
	b.apply(fsm.Group{}, &fsm.RevokePrefix{Caller: b.caller(), Prefix: "auth/late"})
	past.MergeClusterState(b.machine)
	return past
}

// sampleLeases makes a machine with leases in every state: open and canceled intents, active
// leases, failed and parked revocations, and leases whose token, prefix or mount is gone.
func sampleLeases(t testing.TB) *builder {
	b := sample(t, 12)
	for _, path := range []string{"hook/", "gone/"} {
		b.apply(fsm.Group{}, &fsm.EnableMount{Caller: b.caller(), Mount: mount.Mount{Path: path, Type: "webhook", UUID: "uuid-" + path, Accessor: "webhook_" + path}})
	}
	owner := token.Hash{2, 8} // has unlimited uses
	step := func(path string, by token.Hash) fsm.Transact {
		return fsm.Transact{Caller: fsm.Caller{Token: by, Epoch: b.machine.Epoch()}, Mount: path, UUID: "uuid-" + path}
	}
	draft := func(id string) fsm.LeaseDraft {
		return fsm.LeaseDraft{ID: id, TTL: time.Minute, MaxTTL: time.Hour, Renewable: true, Resource: "r", Data: []byte("sealed")}
	}
	keep := step("gone/", sampleRoot)
	keep.Writes = []fsm.Write{{Kind: fsm.WritePut, Key: "config", Value: []byte("kept")}}
	b.apply(fsm.Group{}, &fsm.IssueLease{Step: keep, Draft: draft("gone/leases/1")}, &fsm.BeginLease{Step: step("gone/", sampleRoot), Draft: draft("gone/leases/2")})
	b.apply(fsm.Group{}, &fsm.DisableMount{Caller: b.caller(), Path: "gone/"})
	b.apply(fsm.Group{}, &fsm.IssueLease{Step: step("hook/", sampleRoot), Draft: draft("hook/a/alive")}, &fsm.BeginLease{Step: step("hook/", sampleRoot), Draft: draft("hook/a/intended")},
		&fsm.IssueLease{Step: step("hook/", sampleRoot), Draft: draft("hook/a/failed")}, &fsm.IssueLease{Step: step("hook/", sampleRoot), Draft: draft("hook/a/parked")},
		&fsm.RenewLease{Step: step("hook/", sampleRoot), ID: "hook/a/alive", Expires: sampleTime.Add(time.Hour)})
	for _, id := range []string{"hook/a/failed", "hook/a/parked"} {
		b.apply(fsm.Group{}, &fsm.RevokeLease{Caller: b.caller(), ID: id})
		r, _ := b.machine.Leases().Revocation(id)
		b.apply(fsm.Group{}, &fsm.FailRevocation{ID: id, Turn: r.Revocation.Turn, Error: "no answer", Wait: time.Second, Park: id == "hook/a/parked"})
	}
	var many []fsm.Command
	for i := range 515 { // too many to process in one entry
		many = append(many, &fsm.IssueLease{Step: step("hook/", owner), Draft: draft(fmt.Sprintf("hook/b/%03d", i))})
	}
	many = append(many, &fsm.RevokeToken{Caller: b.caller(), Target: fsm.Target{Token: owner}}, &fsm.IssueLease{Step: step("hook/", sampleRoot), Draft: draft("hook/c/cut")},
		&fsm.RevokeForce{Caller: b.caller(), Prefix: "hook/c"})
	b.apply(fsm.Group{}, many...)
	return b
}

// sampleDeadTokens makes a machine with a revoked tree that is too large to reclaim in one entry.
func sampleDeadTokens(t testing.TB) *builder {
	b := sample(t, 12)
	const parent = 8 // unlimited
	b.addTokens(12, 12+4110, token.Hash{2, parent})
	b.apply(fsm.Group{}, &fsm.RevokeToken{Caller: b.caller(), Target: fsm.Target{Token: token.Hash{2, parent}}})
	if !b.machine.ReclaimPending() {
		t.Fatal("nothing waits to be reclaimed: the sample is too small")
	}
	return b
}

// samplePendingDeaths makes a machine with dead tokens that wait to be audited, some of them with
// the ID of the revoking request.
func samplePendingDeaths(t testing.TB) *builder {
	b := sample(t, 12)
	b.apply(fsm.Group{}, &fsm.PurgeDead{})
	b.addTokens(12, 16, token.Hash{2, 8})
	for i, c := range []fsm.Command{
		&fsm.RevokeToken{Caller: b.caller(), Target: fsm.Target{Token: token.Hash{2, 8}}},
		&fsm.RevokePrefix{Caller: b.caller(), Prefix: "auth/token/create/1"},
	} {
		named, err := fsm.NewForRequest(fmt.Sprintf("request-%d", i), c)
		if err != nil {
			t.Fatal(err)
		}
		b.apply(fsm.Group{}, named)
	}
	b.apply(fsm.Group{}, &fsm.PurgeDead{After: 1, Steps: 2})
	return b
}

func writeSnapshot(t testing.TB, m *fsm.Machine) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := Write(&b, m.Freeze()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// inputSize returns short in a short run, which has the race detector, and full otherwise.
func inputSize(short, full int) int {
	if testing.Short() {
		return short
	}
	return full
}
