package pki

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
)

var now = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

func newTestCredentials(t testing.TB, cluster, node string) *Credentials {
	t.Helper()
	c, err := Bootstrap(rand.Reader, Name{cluster, node, "b"}, now, seal.Key{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newTestApplicant(t testing.TB) *Applicant {
	t.Helper()
	a, err := NewApplicant(rand.Reader, "n2", "b")
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func publicKey(c *Credentials) ed25519.PublicKey { return c.Key.Public().(ed25519.PublicKey) }

func TestNames(t *testing.T) {
	t.Parallel()
	for _, n := range []Name{{"c", "n1", ""}, {"a:b/c", "ü node %:?#", "b:1"}, {"..", "\x01", "2"}} {
		c, err := Bootstrap(rand.Reader, n, now, seal.Key{})
		if err != nil {
			t.Fatal(err)
		}
		got, err := c.Bundle.Verify(n.Cluster, c.Certificate)
		if got != n || err != nil {
			t.Errorf("%q comes back as %q, %v", n, got, err)
		}
	}
}

func TestVerify(t *testing.T) {
	t.Parallel()
	a := newTestCredentials(t, "a", "n1")
	issue := func(n Name) *x509.Certificate {
		c, err := a.Bundle.Issuing().Issue(rand.Reader, n, publicKey(a))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	bare, err := SelfSigned(rand.Reader, a.Key)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		leaf    *x509.Certificate
		foreign bool
		want    string
	}{
		"own":                          {a.Certificate, false, ""},
		"another node":                 {issue(Name{"a", "n2", "b"}), false, ""},
		"another cluster of that name": {newTestCredentials(t, "a", "n1").Certificate, true, "not signed by the cluster's CA"},
		"another cluster's name":       {issue(Name{"b", "n1", "b"}), true, "names cluster b"},
		"signed by itself":             {bare.Leaf, true, "not signed by the cluster's CA"},
		"the authority itself":         {a.Bundle.Issuing().Certificate, false, "names no node"},
	} {
		_, err := a.Bundle.Verify("a", c.leaf)
		if (c.want == "") != (err == nil) || (err != nil && !strings.Contains(err.Error(), c.want)) || errors.Is(err, ErrForeignPeer) != c.foreign {
			t.Errorf("%s: %v, want %q, foreign %v", name, err, c.want, c.foreign)
		}
	}
}

// TestNodesSignNothing checks that a certificate signed with a node's key is refused.
func TestNodesSignNothing(t *testing.T) {
	t.Parallel()
	c := newTestCredentials(t, "a", "n1")
	rogue, err := Authority{Certificate: c.Certificate, Key: c.Key}.Issue(rand.Reader, Name{"a", "n2", "b"}, publicKey(c))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Bundle.Verify("a", rogue); !errors.Is(err, ErrForeignPeer) {
		t.Errorf("Verify of a certificate that a node signed: %v, want ErrForeignPeer", err)
	}
}

func TestCredentialsOnDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if c, err := Load(dir); c != nil || err != nil {
		t.Errorf("no file: %v, %v", c, err)
	}
	want := newTestCredentials(t, "a", "n1")
	if err := want.Save(dir); err != nil {
		t.Fatal(err)
	}
	name := credentialsFile(dir)
	st, err := os.Stat(name)
	if err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v, want 0600", st.Mode(), err)
	}
	got, err := Load(dir)
	if err != nil || got.Name != want.Name || !got.Key.Equal(want.Key) || !got.Certificate.Equal(want.Certificate) || !got.Bundle.Issuing().Key.Equal(want.Bundle.Issuing().Key) {
		t.Errorf("read back %+v, %v", got, err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*.json.*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestDamagedCredentials checks that inconsistent or malformed files are refused with an error that
// names the file.
func TestDamagedCredentials(t *testing.T) {
	t.Parallel()
	good, other := newTestCredentials(t, "a", "n1"), newTestCredentials(t, "a", "n2")
	for name, change := range map[string]func(f *fileJSON){
		"newer format":                  func(f *fileJSON) { f.Format = 99 },
		"short key":                     func(f *fileJSON) { f.Key = f.Key[:31] },
		"another key":                   func(f *fileJSON) { f.Key = other.Key.Seed() },
		"no certificate":                func(f *fileJSON) { f.Certificate = nil },
		"another cluster's certificate": func(f *fileJSON) { f.Certificate, f.Key = other.Certificate.Raw, other.Key.Seed() },
		"another node":                  func(f *fileJSON) { f.NodeID = "n2" },
		"no authority":                  func(f *fileJSON) { f.Authorities = nil },
		"authority without key":         func(f *fileJSON) { f.Authorities[0].Key = nil },
		"authority with another key":    func(f *fileJSON) { f.Authorities[0].Key = other.Bundle.Issuing().Key.Seed() },
		"issuer out of range":           func(f *fileJSON) { f.Issuer = -1 },
	} {
		f := fileJSON{grantJSON: good.grant(), Key: good.Key.Seed()}
		change(&f)
		b, err := json.Marshal(f)
		if err != nil {
			t.Fatal(err)
		}
		loadDamaged(t, name, b)
	}
	loadDamaged(t, "nonsense", []byte("nonsense"))
	loadDamaged(t, "empty", nil)
}

func loadDamaged(t *testing.T, name string, b []byte) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(credentialsFile(dir), b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(dir); err == nil || !strings.Contains(err.Error(), credentialsFile(dir)) || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("%s: %v", name, err)
	}
}

func TestRenew(t *testing.T) {
	t.Parallel()
	c := newTestCredentials(t, "a", "n1")
	r, err := c.Renew(rand.Reader)
	if err != nil || r.Name != c.Name || r.Key.Equal(c.Key) || r.RenewalDue() {
		t.Fatalf("renewed %+v, %v", r, err)
	}
	if _, err := c.Bundle.Verify("a", r.Certificate); err != nil {
		t.Errorf("the renewed certificate: %v", err)
	}
	next, err := c.Bundle.Issuing().Successor(rand.Reader, "a", now)
	if err != nil {
		t.Fatal(err)
	}
	r.Bundle = Bundle{Version: 1, Authorities: []Authority{r.Bundle.Authorities[0], next}, Issuer: 1}
	if !r.RenewalDue() {
		t.Error("a certificate of another authority than the one that signs is not due")
	}
}

// TestSuccessorFromAWrongClock: a member that checks dates accepts the certificates of a new authority,
// both by the right clock and by the one that has made the authority.
func TestSuccessorFromAWrongClock(t *testing.T) {
	t.Parallel()
	c := newTestCredentials(t, "a", "n1")
	for _, wrong := range []time.Time{time.Unix(0, 0), now.AddDate(50, 0, 0)} {
		next, err := c.Bundle.Issuing().Successor(rand.Reader, "a", wrong)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := next.Issue(rand.Reader, c.Name, publicKey(c))
		if err != nil {
			t.Fatal(err)
		}
		roots := x509.NewCertPool()
		roots.AddCert(next.Certificate)
		for _, at := range []time.Time{now, wrong} {
			if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: at}); err != nil {
				t.Errorf("made at %v, checked at %v: %v", wrong, at, err)
			}
		}
	}
}

func TestEnroll(t *testing.T) {
	t.Parallel()
	m := newTestCredentials(t, "a", "n1")
	a := newTestApplicant(t)
	request, err := a.Request(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	node, key, err := ParseRequest(request)
	if node != (Name{Node: "n2", Incarnation: "b"}) || err != nil {
		t.Fatalf("request of %q, %v", node, err)
	}
	grant, err := m.Grant(rand.Reader, node, key)
	if err != nil {
		t.Fatal(err)
	}
	c, err := a.Accept(grant)
	if err != nil || c.Name != (Name{"a", "n2", "b"}) {
		t.Fatalf("accepted %+v, %v", c, err)
	}
	for x, y := range map[*Credentials]*Credentials{m: c, c: m} {
		if _, err := x.Bundle.Verify("a", y.Certificate); err != nil {
			t.Errorf("%s does not accept the certificate of %s: %v", x.Name.Node, y.Name.Node, err)
		}
	}
	if strings.Contains(string(grant), string(m.Key.Seed())) {
		t.Error("the grant contains the private key of the member")
	}
	other := newTestApplicant(t)
	if _, err := other.Accept(grant); err == nil {
		t.Error("a grant for another key was accepted")
	}
	if _, err := (&Applicant{Node: "n3", key: a.key}).Accept(grant); err == nil {
		t.Error("a grant for another node was accepted")
	}
	request[len(request)-1] ^= 1
	if _, _, err := ParseRequest(request); err == nil {
		t.Error("a request with a broken signature was accepted")
	}
}

func TestSecrets(t *testing.T) {
	t.Parallel()
	authority := newTestCredentials(t, "a", "n1").Bundle.Issuing().Fingerprint()
	a, err := NewJoinToken(rand.Reader, authority)
	if err != nil {
		t.Fatal(err)
	}
	back, err := ParseJoinToken(" " + a.Text() + "\n")
	if err != nil || back.Authority != authority || !back.Key().Equal(a.Key()) {
		t.Errorf("read back %v, %v", back.Authority, err)
	}
	text := a.Text()
	for _, bad := range []string{"", "gjt.", text[4:], text[:len(text)-1], text + "A", "hvs." + text[4:], strings.Replace(text, "gjt.", "gjt.*", 1)} {
		if _, err := ParseJoinToken(bad); err == nil || strings.Contains(err.Error(), text[8:40]) {
			t.Errorf("%q: %v", bad, err)
		}
	}
	key := strings.Repeat("k", MinClusterKey)
	x, err := ClusterKey(key)
	if err != nil {
		t.Fatal(err)
	}
	y, err := ClusterKey(key + "\n") // a file usually ends in a newline
	if err != nil || !x.Equal(y) {
		t.Errorf("a newline at the end changes the cluster key: %v", err)
	}
	if _, err := ClusterKey(key[1:]); err == nil {
		t.Error("a short cluster key was accepted")
	}
	if _, err := ClusterKey(""); err == nil {
		t.Error("an empty cluster key was accepted")
	}
}

func TestDerive(t *testing.T) {
	t.Parallel()
	a, b := newTestCredentials(t, "a", "n1").Bundle.Issuing(), newTestCredentials(t, "a", "n1").Bundle.Issuing()
	seen := map[string]bool{}
	for _, d := range []struct {
		of               Authority
		cluster, purpose string
	}{{a, "a", "gossip"}, {b, "a", "gossip"}, {a, "b", "gossip"}, {a, "a", "else"}} {
		k, err := d.of.Derive(d.cluster, d.purpose, 32)
		if err != nil || len(k) != 32 || seen[string(k)] {
			t.Errorf("%s for %s: %x, %v", d.purpose, d.cluster, k, err)
		}
		seen[string(k)] = true
	}
}

func FuzzRequest(f *testing.F) {
	a := newTestApplicant(f)
	der, err := a.Request(rand.Reader)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(der)
	f.Fuzz(func(t *testing.T, der []byte) {
		node, key, err := ParseRequest(der)
		if err == nil && (node == (Name{}) || len(key) != ed25519.PublicKeySize) {
			t.Errorf("accepted node %q with a key of %d bytes", node, len(key))
		}
	})
}

func FuzzGrant(f *testing.F) {
	m := newTestCredentials(f, "a", "n1")
	a := newTestApplicant(f)
	grant, err := m.Grant(rand.Reader, Name{Node: "n2", Incarnation: "b"}, a.key.Public().(ed25519.PublicKey))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(grant)
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := a.Accept(b); err == nil && c.Name.Node != "n2" {
			t.Errorf("accepted the credentials of %q", c.Name.Node)
		}
	})
}
