package core_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// issuedBatch is a batch token with the associated data of its encryption.
type issuedBatch struct {
	core.BatchToken
	context []byte
	origin  string // of a JWT that is signed at the same time
}

func issueBatch(m *core.Machine, at token.Instant) issuedBatch {
	b := core.BatchToken{Path: "auth/ci/login", Created: at, TTL: core.MaxBatchTTL, Issued: m.StateVersion()}
	return issuedBatch{b, m.BatchIssuers()[0].SealContext(), m.Origin()}
}

func (b issuedBatch) worksAt(m *core.Machine) bool {
	return m.BatchAlive(&b.BatchToken, 0) && slices.ContainsFunc(m.BatchIssuers(), func(i core.BatchIssuer) bool {
		return bytes.Equal(i.SealContext(), b.context) && i.Covers(&b.BatchToken)
	})
}

// newIssuingFixture has a data key, and the first cluster version.
func newIssuingFixture(t *testing.T) *fsmtest.Fixture {
	f := fsmtest.NewFixture(t)
	f.M.Keys.Ring = f.M.Keys.Ring.With(keyring.Key{Term: 1, Cluster: "a", Seal: keyring.SealID{1}, Sealed: []byte{1}})
	return f
}

// afterEntry returns the state that follows m.
func afterEntry(t *testing.T, m *core.Machine) *core.Machine {
	m = fsmtest.CopyOf(t, m)
	m.Meta.Index++
	return m
}

func TestBatchTokensPassOnlyToTheClusterThatTakesTheirStateOver(t *testing.T) {
	f := newIssuingFixture(t)
	f.UpgradeCluster()
	early, first, second, third := f.At, f.At.Add(time.Minute), f.At.Add(time.Hour), f.At.Add(2*time.Hour)
	a, aLater, aLast := f.M, afterEntry(t, f.M), afterEntry(t, afterEntry(t, f.M))
	b := fsmtest.RestoreAt(t, fsmtest.NewClusterNamed(t, "b", core.ClusterVersion), aLater, first)
	bLater := afterEntry(t, b)
	aRestored, aAgain := fsmtest.RestoreAt(t, a, a, first), fsmtest.RestoreAt(t, aLast, bLater, second)
	overtaken := issueBatch(b, first) // its request was admitted before the restore
	overtaken.Issued, overtaken.origin = revokedpath.Version{}, "b 1 0 0"
	for name, c := range map[string]struct {
		token issuedBatch
		at    *core.Machine
		want  bool
	}{
		"own":                                 {issueBatch(b, second), b, true},
		"own, of the replaced state":          {overtaken, b, false},
		"of the predecessor":                  {issueBatch(a, early), b, true},
		"of a node whose clock is ahead":      {issueBatch(a, early.Add(time.Second)), b, true},
		"of a predecessor that serves on":     {issueBatch(aLater, second), b, false},
		"of one whose clock is behind":        {issueBatch(aLater, early), b, false},
		"of one with an older disk":           {issueBatch(a, first-1), b, false},
		"of a state that the successor lacks": {issueBatch(aRestored, early), b, false},
		"of the successor":                    {issueBatch(b, first), a, false},
		"after a restore at the successor":    {issueBatch(a, early), fsmtest.RestoreAt(t, b, b, second), true},
		"after a later state is taken over":   {issueBatch(aLater, early), fsmtest.RestoreAt(t, b, aLast, second), true},
		"own, from before two switches":       {issueBatch(a, early), aAgain, true},
		"own, from between two switches":      {issueBatch(aLater, first), aAgain, false},
		"own, after two switches":             {issueBatch(aAgain, second+1), aAgain, true},
		"own, after a restore is taken back":  {issueBatch(aLater, early), fsmtest.RestoreAt(t, aAgain, aLast, third), true},
		"of the second predecessor":           {issueBatch(b, first), aAgain, true},
		"of the second one that serves on":    {issueBatch(bLater, first), aAgain, false},
	} {
		if got := c.token.worksAt(c.at); got != c.want {
			t.Errorf("%s: got valid %v, want %v", name, got, c.want)
		}
		if got := c.at.HasOrigin(c.token.origin, c.token.Created); got != c.want {
			t.Errorf("%s: got %v for the origin %q, want %v", name, got, c.token.origin, c.want)
		}
	}
}

func TestAnUpgradeKeepsOnlyTheClustersOwnEarlierBatchTokens(t *testing.T) {
	f := newIssuingFixture(t)
	before, later := fsmtest.CopyOf(t, f.M), f.At.Add(time.Hour)
	clone := fsmtest.RestoreAt(t, fsmtest.NewClusterNamed(t, "clone", before.ClusterVersion()), before, f.At)
	own := issueBatch(before, f.At)
	f.UpgradeCluster()
	if string(own.context) != "batch token" {
		t.Errorf("got the context %q, want that of the earlier releases", own.context)
	}
	for name, c := range map[string]struct {
		token issuedBatch
		at    *core.Machine
		want  bool
	}{
		"own":                       {own, f.M, true},
		"own, under way":            {issueBatch(before, f.At.Add(time.Second)), f.M, true},
		"own, after a restore":      {own, fsmtest.RestoreAt(t, f.M, before, later), true},
		"at a new cluster":          {own, fsmtest.RestoreAt(t, fsmtest.NewClusterNamed(t, "b", core.ClusterVersion), before, later), true},
		"of a clone":                {issueBatch(clone, f.At), f.M, false},
		"of a copy of its old disk": {issueBatch(before, later), f.M, false},
		"the same, after a restore": {issueBatch(before, later), fsmtest.RestoreAt(t, f.M, before, later), false},
	} {
		if got := c.token.worksAt(c.at); got != c.want {
			t.Errorf("%s: got valid %v, want %v", name, got, c.want)
		}
	}
}

func TestTheOldestIssuersEndWhenTheListIsFullOrTheirTokensHaveExpired(t *testing.T) {
	f := newIssuingFixture(t)
	f.UpgradeCluster()
	m, issued := f.M, []issuedBatch{}
	for i := range core.MaxBatchIssuers {
		issued = append(issued, issueBatch(m, f.At))
		m = fsmtest.RestoreAt(t, fsmtest.NewClusterNamed(t, fmt.Sprint("site ", i), core.ClusterVersion), afterEntry(t, m), f.At)
	}
	if issued[0].worksAt(m) || !issued[core.MaxBatchIssuers-1].worksAt(m) {
		t.Error("want the tokens of the oldest issuer to end, and those of the last one to be valid")
	}
	m.Meta.At = f.At.Add(core.MaxBatchTTL + core.IssuerClockSlack)
	m = fsmtest.RestoreAt(t, fsmtest.NewClusterNamed(t, "last", core.ClusterVersion), m, m.Meta.At)
	if len(m.BatchIssuers()) != 2 {
		t.Errorf("got %d issuers, want the cluster and its predecessor", len(m.BatchIssuers()))
	}
}

func TestMayHaveStoppedBatchToken(t *testing.T) {
	const at = token.Instant(1e18)
	for prefix, want := range map[string]struct{ orphan, child bool }{
		"": {true, true}, "auth": {true, true}, "auth/token/create": {true, true}, "auth/token/create/role": {true, true},
		core.OwnerPrefix + "own": {true, true}, "auth/ci/login": {orphan: true}, "auth/token/create-orphan": {orphan: true},
		"authority": {}, "database/creds": {}, core.OwnerPrefix + "other": {},
	} {
		m := fsmtest.Registry.NewMachine()
		m.RevokedPaths.Add(revokedpath.Entry{Prefix: prefix, Version: revokedpath.Version{Index: 1}, At: at})
		orphan, child := m.MayHaveStoppedBatchToken("own", "", at), m.MayHaveStoppedBatchToken("own", "parent", at)
		if orphan != want.orphan || child != want.child {
			t.Errorf("after a revocation of %q: got %v for an orphan and %v for a child, want %+v", prefix, orphan, child, want)
		}
		if m.MayHaveStoppedBatchToken("own", "", at+1) {
			t.Errorf("an earlier revocation of %q counts, want that it does not", prefix)
		}
	}

	locked, rotated := fsmtest.NewFixture(t), fsmtest.NewFixture(t)
	locked.UpgradeCluster()
	locked.MustApply(&core.PutLock{Caller: locked.As(locked.Root), Lock: core.Lock{Name: "l", Created: locked.At, Filter: `path == "auth/ci/login"`}})
	ring := rotated.M.Keyring()
	ring.Keys, ring.FirstCredentialTerm = []keyring.Key{{Term: 1, Installed: rotated.At}}, 1
	for name, f := range map[string]*fsmtest.Fixture{"a lock": locked, "the end of all batch tokens": rotated} {
		if !f.M.MayHaveStoppedBatchToken("own", "parent", f.At) || f.M.MayHaveStoppedBatchToken("own", "parent", f.At.Add(time.Hour)) {
			t.Errorf("want that %s counts only for earlier tokens", name)
		}
	}
}

func TestAnEarlierLockMayHaveStoppedABatchTokenOfAMatchingOwner(t *testing.T) {
	for text, want := range map[string]bool{
		`owner == "own"`: true, `meta.team == "a" and owner == "own"`: true, `not meta.team == "a" and group != "ops"`: true,
		`meta.team == "a" and owner == "other"`: false, `group == "suspended"`: false, `meta.team == "a"`: false,
	} {
		f := fsmtest.NewCurrentFixture(t)
		f.MustApply(&core.PutLock{Caller: f.As(f.Root), Lock: core.Lock{Name: "l", Created: f.At, Filter: text, Dialect: f.M.FilterDialect()}})
		if got := f.M.MayHaveStoppedBatchToken("own", "parent", f.At.Add(time.Hour)); got != want {
			t.Errorf("under the lock %s: got %v, want %v", text, got, want)
		}
	}
}

func TestAnEarlierLockMayHaveStoppedABatchChildOfAMatchingCreator(t *testing.T) {
	f := fsmtest.NewCurrentFixture(t)
	parent := token.Record{
		Hash: token.Hash{7}, Accessor: "parent", Type: token.Service, Path: "auth/ci/login", Created: f.At,
		Login: token.Login{Entity: "creator"},
	}
	if _, err := f.M.Tokens.Forest.Insert(&parent, 0); err != nil {
		t.Fatal(err)
	}
	lock := core.Lock{Name: "l", Created: f.At, Filter: `owner == "creator" and meta.team == "a"`, Dialect: f.M.FilterDialect()}
	f.MustApply(&core.PutLock{Caller: f.As(f.Root), Lock: lock})
	if later := f.At.Add(time.Hour); !f.M.MayHaveStoppedBatchToken("own", "parent", later) || f.M.MayHaveStoppedBatchToken("own", "", later) {
		t.Error("want that the lock counts for a child of the creator, and not for an orphan")
	}
}
