package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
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
func newIssuingFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.m.Keys.Ring = f.m.Keys.Ring.With(keyring.Key{Term: 1, Cluster: "a", Seal: keyring.SealID{1}, Sealed: []byte{1}})
	return f
}

func copyOf(t *testing.T, m *core.Machine) *core.Machine {
	t.Helper()
	m, err := m.Freeze().Thaw()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// afterEntry returns the state that follows m.
func afterEntry(t *testing.T, m *core.Machine) *core.Machine {
	m = copyOf(t, m)
	m.Meta.Index++
	return m
}

// restoreAt returns the state of a cluster that restores a snapshot at a time.
func restoreAt(t *testing.T, present, snapshot *core.Machine, at token.Instant) *core.Machine {
	t.Helper()
	m, present := copyOf(t, snapshot), copyOf(t, present)
	present.Meta.At, present.Meta.Index = at, max(present.Meta.Index, m.Meta.Index)+1
	m.MergeClusterState(present)
	if err := m.Check(); err != nil {
		t.Fatal(err)
	}
	return m
}

func newClusterNamed(t *testing.T, id string, version uint32) *core.Machine {
	m := newFixture(t).m
	m.Meta.Cluster.ClusterID, m.Meta.Version = id, version
	m.issuers.bindIfDue(m)
	return m
}

func TestBatchTokensPassOnlyToTheClusterThatTakesTheirStateOver(t *testing.T) {
	f := newIssuingFixture(t)
	f.upgradeCluster()
	early, first, second, third := f.at, f.at.Add(time.Minute), f.at.Add(time.Hour), f.at.Add(2*time.Hour)
	a, aLater, aLast := f.m, afterEntry(t, f.m), afterEntry(t, afterEntry(t, f.m))
	b := restoreAt(t, newClusterNamed(t, "b", core.ClusterVersion), aLater, first)
	bLater := afterEntry(t, b)
	aRestored, aAgain := restoreAt(t, a, a, first), restoreAt(t, aLast, bLater, second)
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
		"after a restore at the successor":    {issueBatch(a, early), restoreAt(t, b, b, second), true},
		"after a later state is taken over":   {issueBatch(aLater, early), restoreAt(t, b, aLast, second), true},
		"own, from before two switches":       {issueBatch(a, early), aAgain, true},
		"own, from between two switches":      {issueBatch(aLater, first), aAgain, false},
		"own, after two switches":             {issueBatch(aAgain, second+1), aAgain, true},
		"own, after a restore is taken back":  {issueBatch(aLater, early), restoreAt(t, aAgain, aLast, third), true},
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
	before, later := copyOf(t, f.m), f.at.Add(time.Hour)
	clone := restoreAt(t, newClusterNamed(t, "clone", before.ClusterVersion()), before, f.at)
	own := issueBatch(before, f.at)
	f.upgradeCluster()
	if string(own.context) != "batch token" {
		t.Errorf("got the context %q, want that of the earlier releases", own.context)
	}
	for name, c := range map[string]struct {
		token issuedBatch
		at    *core.Machine
		want  bool
	}{
		"own":                       {own, f.m, true},
		"own, under way":            {issueBatch(before, f.at.Add(time.Second)), f.m, true},
		"own, after a restore":      {own, restoreAt(t, f.m, before, later), true},
		"at a new cluster":          {own, restoreAt(t, newClusterNamed(t, "b", core.ClusterVersion), before, later), true},
		"of a clone":                {issueBatch(clone, f.at), f.m, false},
		"of a copy of its old disk": {issueBatch(before, later), f.m, false},
		"the same, after a restore": {issueBatch(before, later), restoreAt(t, f.m, before, later), false},
	} {
		if got := c.token.worksAt(c.at); got != c.want {
			t.Errorf("%s: got valid %v, want %v", name, got, c.want)
		}
	}
}

func TestTheOldestIssuersEndWhenTheListIsFullOrTheirTokensHaveExpired(t *testing.T) {
	f := newIssuingFixture(t)
	f.upgradeCluster()
	m, issued := f.m, []issuedBatch{}
	for i := range core.maxBatchIssuers {
		issued = append(issued, issueBatch(m, f.at))
		m = restoreAt(t, newClusterNamed(t, fmt.Sprint("site ", i), core.ClusterVersion), afterEntry(t, m), f.at)
	}
	if issued[0].worksAt(m) || !issued[core.maxBatchIssuers-1].worksAt(m) {
		t.Error("want the tokens of the oldest issuer to end, and those of the last one to be valid")
	}
	m.Meta.At = f.at.Add(core.MaxBatchTTL + core.issuerClockSlack)
	m = restoreAt(t, newClusterNamed(t, "last", core.ClusterVersion), m, m.Meta.At)
	if len(m.issuers) != 2 {
		t.Errorf("got %d issuers, want the cluster and its predecessor", len(m.issuers))
	}
}

func TestMayHaveStoppedBatchToken(t *testing.T) {
	const at = token.Instant(1e18)
	for prefix, want := range map[string]struct{ orphan, child bool }{
		"": {true, true}, "auth": {true, true}, "auth/token/create": {true, true}, "auth/token/create/role": {true, true},
		core.ownerPrefix + "own": {true, true}, "auth/ci/login": {orphan: true}, "auth/token/create-orphan": {orphan: true},
		"authority": {}, "database/creds": {}, core.ownerPrefix + "other": {},
	} {
		m := registry.NewMachine()
		m.RevokedPaths.Add(revokedpath.Entry{Prefix: prefix, Version: revokedpath.Version{Index: 1}, At: at})
		orphan, child := m.MayHaveStoppedBatchToken("own", "", at), m.MayHaveStoppedBatchToken("own", "parent", at)
		if orphan != want.orphan || child != want.child {
			t.Errorf("after a revocation of %q: got %v for an orphan and %v for a child, want %+v", prefix, orphan, child, want)
		}
		if m.MayHaveStoppedBatchToken("own", "", at+1) {
			t.Errorf("an earlier revocation of %q counts, want that it does not", prefix)
		}
	}

	locked, rotated := newFixture(t), newFixture(t)
	locked.upgradeCluster()
	locked.mustApply(&core.PutLock{Caller: locked.as(locked.root), Lock: core.Lock{Name: "l", Created: locked.at, Filter: `path == "auth/ci/login"`}})
	ring := rotated.m.Keyring()
	ring.Keys, ring.FirstCredentialTerm = []keyring.Key{{Term: 1, Installed: rotated.at}}, 1
	for name, f := range map[string]*fixture{"a lock": locked, "the end of all batch tokens": rotated} {
		if !f.m.MayHaveStoppedBatchToken("own", "parent", f.at) || f.m.MayHaveStoppedBatchToken("own", "parent", f.at.Add(time.Hour)) {
			t.Errorf("want that %s counts only for earlier tokens", name)
		}
	}
}

func TestAnEarlierLockMayHaveStoppedABatchTokenOfAMatchingOwner(t *testing.T) {
	for text, want := range map[string]bool{
		`owner == "own"`: true, `meta.team == "a" and owner == "own"`: true, `not meta.team == "a" and group != "ops"`: true,
		`meta.team == "a" and owner == "other"`: false, `group == "suspended"`: false, `meta.team == "a"`: false,
	} {
		f := newCurrentFixture(t)
		f.mustApply(&core.PutLock{Caller: f.as(f.root), Lock: core.Lock{Name: "l", Created: f.at, Filter: text, Dialect: f.m.FilterDialect()}})
		if got := f.m.MayHaveStoppedBatchToken("own", "parent", f.at.Add(time.Hour)); got != want {
			t.Errorf("under the lock %s: got %v, want %v", text, got, want)
		}
	}
}

func TestAnEarlierLockMayHaveStoppedABatchChildOfAMatchingCreator(t *testing.T) {
	f := newCurrentFixture(t)
	parent := token.Record{
		Hash: token.Hash{7}, Accessor: "parent", Type: token.Service, Path: "auth/ci/login", Created: f.at,
		Login: token.Login{Entity: "creator"},
	}
	if _, err := f.m.Tokens.Forest.Insert(&parent, 0); err != nil {
		t.Fatal(err)
	}
	lock := core.Lock{Name: "l", Created: f.at, Filter: `owner == "creator" and meta.team == "a"`, Dialect: f.m.FilterDialect()}
	f.mustApply(&core.PutLock{Caller: f.as(f.root), Lock: lock})
	if later := f.at.Add(time.Hour); !f.m.MayHaveStoppedBatchToken("own", "parent", later) || f.m.MayHaveStoppedBatchToken("own", "", later) {
		t.Error("want that the lock counts for a child of the creator, and not for an orphan")
	}
}
