package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/token"
)

// newAuditedBench is a machine that keeps its dead until their deaths are on record.
func newAuditedBench(t *testing.T) *bench {
	b := newBench(t)
	b.ok(&PurgeDead{})
	b.ok(&EnableAudit{Caller: b.as(b.root), Device: audit.Device{Path: "f/", Type: "file"}})
	return b
}

// deaths reads what waits as "accessor reason request", sorted.
func (b *bench) deaths(limit int) (PendingDeaths, string) {
	d := b.m.PendingDeaths(limit)
	var out []string
	for _, x := range d.Dead {
		out = append(out, strings.TrimSpace(fmt.Sprint(string(x.Token.Accessor), " ", x.Reason, " ", x.Request)))
	}
	slices.Sort(out)
	return d, strings.Join(out, ", ")
}

func (b *bench) forRequest(id string, c Command) *ForRequest {
	b.Helper()
	r, err := NewForRequest(id, c)
	if err != nil {
		b.Fatal(err)
	}
	return r
}

// TestDeathsWait: dead tokens stay until they are buried, with why they died, through a snapshot.
func TestDeathsWait(t *testing.T) {
	b := newAuditedBench(t)
	parent := b.token(b.root, nil)                                            // B
	child := b.token(parent, nil)                                             // C
	b.token(child, func(r *token.Record) { r.TTL = time.Minute })             // D
	b.token(b.root, func(r *token.Record) { r.TTL = time.Second })            // E
	used := b.token(b.root, func(r *token.Record) { r.NumUses = 1 })          // F
	b.token(token.Hash{}, func(r *token.Record) { r.Path = "auth/ci/login" }) // G
	limited := b.token(b.root, func(r *token.Record) { r.NumUses = 3 })       // H
	b.ok(b.forRequest("r1", &RevokeToken{Caller: b.as(limited), Target: Target{Token: parent}}))
	b.want(false, parent, child)
	if n := b.m.forest.Token(b.m.forest.Find(limited)).UsesLeft(); n != 2 {
		t.Errorf("%d uses left: a revocation that names its request is not charged", n)
	}
	b.ok(&UseToken{Caller: b.as(used)})
	b.ok(b.forRequest("r2", &RevokePrefix{Caller: b.as(b.root), Prefix: "auth/ci"}))
	b.at = b.at.Add(2 * time.Second)
	b.ok(&ExpireTokens{Limit: 9})
	const want = "B revoked r1, C revoked r1, D revoked r1, E expired, F used up, G revoked r2"
	if _, got := b.deaths(99); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if b.m.ReclaimPending() {
		t.Error("the leader would tick until somebody buries the dead")
	}
	b.restored()
	if _, got := b.deaths(99); got != want {
		t.Errorf("restored %s\nwant     %s", got, want)
	}
	all := 0
	for {
		d, _ := b.deaths(2)
		if d.Steps == 0 {
			break
		}
		all += len(d.Dead)
		b.ok(&PurgeDead{After: d.After, Steps: d.Steps})
		before := b.m.forest.Len()
		b.ok(&PurgeDead{After: d.After, Steps: d.Steps}) // twice, as of two nodes
		if b.m.forest.Len() != before {
			t.Fatal("a second PurgeDead has removed what nobody has written down")
		}
	}
	if all != 6 || b.m.forest.Len() != 2 {
		t.Errorf("%d deaths, want 6; %d tokens are left, want 2", all, b.m.forest.Len())
	}
}

// TestDeathsOfNoInterest: without a device the dead are removed by themselves, before the first
// PurgeDead too.
func TestDeathsOfNoInterest(t *testing.T) {
	b := newBench(t)
	die := func() {
		t.Helper()
		b.ok(b.forRequest("r", &RevokeToken{Caller: b.as(b.root), Target: Target{Token: b.token(b.root, nil)}}))
	}
	gone := func(what string) {
		t.Helper()
		if n := b.m.forest.Len(); n != 1 {
			t.Errorf("%s: %d tokens, want 1", what, n)
		}
	}
	die()
	gone("no device")
	device := audit.Device{Path: "f/", Type: "file"}
	b.ok(&EnableAudit{Caller: b.as(b.root), Device: device})
	die()
	gone("a log of before the first PurgeDead")
	if d := b.m.PendingDeaths(9); d.Begun {
		t.Error("begun without a PurgeDead")
	}
	b.ok(&PurgeDead{})
	die()
	if d, got := b.deaths(9); !d.Begun || got != "D revoked r" {
		t.Errorf("with a device: %q", got)
	}
	b.ok(&DisableAudit{Caller: b.as(b.root), Path: "f/"})
	gone("the last device is gone")
	b.restored()
}

// TestHashOfTheDead can be taken again at once; the death is told all the same.
func TestHashOfTheDead(t *testing.T) {
	b := newAuditedBench(t)
	h := b.token(b.root, nil)
	b.ok(b.forRequest("r", &RevokeToken{Caller: b.as(b.root), Target: Target{Token: h}}))
	b.token(b.root, func(r *token.Record) { r.Hash = h })
	b.want(true, h)
	if _, got := b.deaths(9); got != "B revoked r" {
		t.Errorf("got %q", got)
	}
	b.restored()
}

// TestRestoredDeaths: a PurgeDead that was on its way when a snapshot was restored removes nothing.
func TestRestoredDeaths(t *testing.T) {
	b := newAuditedBench(t)
	b.ok(&RevokeToken{Caller: b.as(b.root), Target: Target{Token: b.token(b.root, nil)}})
	d, _ := b.deaths(9)
	now := b.m
	b.restored()
	b.m.MergeClusterState(now)
	b.ok(&PurgeDead{After: d.After, Steps: d.Steps})
	if _, got := b.deaths(9); got == "" {
		t.Error("a token of the snapshot is gone, and nobody has written that down")
	}
}

// TestLeasesEndWithoutRecords: what dead tokens were lent ends though nobody can write their deaths
// down, and the tokens stay.
func TestLeasesEndWithoutRecords(t *testing.T) {
	b := newAuditedBench(t)
	b.raise()
	mt := b.lender("a/")
	parent := b.token(b.root, nil)
	child := b.token(parent, nil)
	lives := b.token(b.root, nil)
	id, intent := b.lends(mt, child, "1", ""), b.begins(mt, child, "2")
	b.lends(mt, lives, "3", "")
	b.ok(&RevokeToken{Caller: b.as(b.root), Target: Target{Token: parent}})
	b.due()
	var dead []token.Hash
	for after, more := (token.Hash{}), true; more; more = !after.IsZero() {
		var some []token.Hash
		some, after = b.m.DeadOwners(b.at, after, 1)
		dead = append(dead, some...)
	}
	if !slices.Equal(dead, []token.Hash{child}) {
		t.Fatalf("dead tokens with leases: %v, want %v", dead, child)
	}
	b.ok(&EndLeases{Tokens: []token.Hash{child, lives, parent, {9}}})
	b.due(id)
	if l, _ := b.m.leases.Row(intent); !l.OwnerRemoved {
		t.Error("an intent of the dead token can still be committed")
	}
	b.restored()
	d, got := b.deaths(99)
	if got != "C expired, D expired" {
		t.Errorf("deaths that wait: %s", got)
	}
	b.ok(&PurgeDead{After: d.After, Steps: d.Steps})
	b.finish(id)
	if err := b.m.Check(); err != nil {
		t.Error(err)
	}
}
