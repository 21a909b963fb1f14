package fsm

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// issuedBatch is a batch token with the associated data of its encryption.
type issuedBatch struct {
	BatchToken
	context []byte
}

func issueBatch(m *Machine, at token.Instant) issuedBatch {
	b := BatchToken{Path: "auth/ci/login", Created: at, TTL: MaxBatchTTL, Issued: m.StateVersion()}
	return issuedBatch{b, m.BatchIssuers().Current().SealContext()}
}

func (b issuedBatch) worksAt(m *Machine) bool {
	for i := range m.BatchIssuers().All() {
		if bytes.Equal(i.SealContext(), b.context) {
			return i.Covers(&b.BatchToken) && m.BatchAlive(&b.BatchToken, 0)
		}
	}
	return false
}

func newIssuingFixture(t *testing.T) *fixture {
	f := newCurrentFixture(t)
	f.m.keys.ring = f.m.keys.ring.With(keyring.Key{Term: 1, Cluster: "a", Seal: keyring.SealID{1}, Sealed: []byte{1}})
	return f
}

// restoreAt returns the state of a cluster that has restored a snapshot of from at a time.
func restoreAt(t *testing.T, from *Machine, cluster string, at token.Instant) *Machine {
	t.Helper()
	m, err := from.Freeze().Thaw()
	if err != nil {
		t.Fatal(err)
	}
	present := newCurrentFixture(t).m
	present.meta.cluster.ClusterID, present.meta.at, present.meta.index = cluster, at, from.meta.index
	if cluster == from.meta.cluster.ClusterID {
		present = from
	}
	m.MergeClusterState(present)
	if err := m.Check(); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestBatchTokensPassOnlyToTheClusterThatTakesTheirStateOver(t *testing.T) {
	f := newIssuingFixture(t)
	a, nameOfA := f.m, f.m.meta.cluster.ClusterID
	first, second := f.at.Add(time.Minute), f.at.Add(time.Hour)
	b := restoreAt(t, a, "b", first)
	aAgain := restoreAt(t, b, nameOfA, second)
	aRestored := restoreAt(t, a, nameOfA, 0)
	aRestored.meta.index++
	overtaken := issueBatch(b, first) // its request was admitted before the restore
	overtaken.Issued = revokedpath.Version{}
	for name, c := range map[string]struct {
		token issuedBatch
		at    *Machine
		want  bool
	}{
		"own":                                 {issueBatch(b, second), b, true},
		"own, of the replaced state":          {overtaken, b, false},
		"of the predecessor":                  {issueBatch(a, first), b, true},
		"of a predecessor that serves on":     {issueBatch(a, first+1), b, false},
		"of a state that the successor lacks": {issueBatch(aRestored, first), b, false},
		"of the successor":                    {issueBatch(b, first), a, false},
		"after a restore at the successor":    {issueBatch(a, first), restoreAt(t, b, "b", 0), true},
		"own, from before two switches":       {issueBatch(a, first), aAgain, true},
		"own, from between two switches":      {issueBatch(a, first+1), aAgain, false},
		"own, after two switches":             {issueBatch(aAgain, second+1), aAgain, true},
		"of the second predecessor":           {issueBatch(b, second), aAgain, true},
		"of the second one that serves on":    {issueBatch(b, second+1), aAgain, false},
	} {
		if got := c.token.worksAt(c.at); got != c.want {
			t.Errorf("%s: got valid %v, want %v", name, got, c.want)
		}
	}
}

func TestBatchTokensOfEarlierReleasesKeepTheirContext(t *testing.T) {
	f := newFixture(t)
	old := issueBatch(f.m, f.at)
	f.m.meta.version = BatchIssuerVersion
	if string(old.context) != "batch token" || !old.worksAt(f.m) {
		t.Errorf("got the context %q and valid %v, want %q and true", old.context, old.worksAt(f.m), "batch token")
	}
}

func TestTheOldestIssuerEndsWhenTheListIsFull(t *testing.T) {
	f := newIssuingFixture(t)
	m, issued := f.m, []issuedBatch{}
	for i := range maxFormerIssuers + 1 {
		issued = append(issued, issueBatch(m, f.at))
		m = restoreAt(t, m, fmt.Sprint("site ", i%2), f.at)
	}
	if issued[0].worksAt(m) || !issued[maxFormerIssuers].worksAt(m) {
		t.Error("want only the tokens of the newest former issuer to be valid")
	}
	if m = restoreAt(t, m, "last", f.at.Add(MaxBatchTTL)); len(m.issuers) != 1 {
		t.Errorf("got %d former issuers after their tokens have expired, want 1", len(m.issuers))
	}
}
