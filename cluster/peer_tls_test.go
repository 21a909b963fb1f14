package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/poll"
)

// TestPlainConnectionsAreRefused: a connection without a valid TLS handshake never receives the
// byte that accepts it.
func TestPlainConnectionsAreRefused(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	for _, text := range []string{"", "R\x01\x03one", "G\x01\x03one", "GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\xff\xff", strings.Repeat("x", 4096)} {
		conn, err := net.Dial("tcp", n.Addr())
		if err != nil {
			t.Fatal(err)
		}
		conn.SetDeadline(time.Now().Add(time.Minute))
		if _, err := io.WriteString(conn, text); err != nil {
			t.Fatal(err)
		}
		// the node has hung up already
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil && !errors.Is(err, syscall.ENOTCONN) {
			t.Fatal(err)
		}
		got, err := io.ReadAll(conn)
		if len(got) > 0 && got[0] == 0 { // the byte that accepts a connection
			t.Errorf("%.10q was answered with %q, %v", text, got, err)
		}
		conn.Close()
	}
	if _, err := n.Propose(t.Context(), &fsm.Tick{}); err != nil {
		t.Errorf("a write afterwards: %v", err)
	}
}

func dialSelf(n *Node, proto string) (net.Conn, error) {
	return dialPatiently(func() (net.Conn, error) { return n.peers.Port.Dial(proto, anyoneAt(n.Addr()), time.Minute) })
}

// dialWithConfig dials n with cfg and returns the error.
func dialWithConfig(n *Node, cfg *tls.Config) error {
	conn, err := dialPatiently(func() (net.Conn, error) { return n.peers.Port.DialTLS(n.Addr(), time.Minute, cfg) })
	if err == nil {
		conn.Close()
	}
	return err
}

// insecureClientConfig returns a client configuration that accepts any server.
func insecureClientConfig(proto string, certs ...tls.Certificate) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, NextProtos: []string{proto}, Certificates: certs}
}

func TestCertificatesOfMembers(t *testing.T) {
	t.Parallel()
	n, other := newSingleNode(t), newSingleNode(t)
	own := n.peers.TLS.Current()
	bare, err := pki.SelfSigned(rand.Reader, own.Key)
	if err != nil {
		t.Fatal(err)
	}
	// the same names, another authority
	rogue, err := pki.Bootstrap(rand.Reader, own.Name, time.Now(), seal.Key{})
	if err != nil {
		t.Fatal(err)
	}
	tls12 := insecureClientConfig(peertls.ProtoCalls, own.TLS())
	tls12.MaxVersion = tls.VersionTLS12
	two := insecureClientConfig(peertls.ProtoCalls, own.TLS())
	two.NextProtos = []string{peertls.ProtoCalls, peertls.ProtoRaft}
	none := insecureClientConfig("", own.TLS())
	none.NextProtos = nil
	for name, c := range map[string]struct {
		cfg *tls.Config
		ok  bool
	}{
		"a member":                        {insecureClientConfig(peertls.ProtoCalls, own.TLS()), true},
		"a member's pipe":                 {insecureClientConfig(peertls.ProtoMux, own.TLS()), true},
		"a pipe without certificate":      {insecureClientConfig(peertls.ProtoMux), false},
		"a member, for Raft":              {insecureClientConfig(peertls.ProtoRaft, own.TLS()), true},
		"no certificate":                  {insecureClientConfig(peertls.ProtoCalls), false},
		"no certificate, for Raft":        {insecureClientConfig(peertls.ProtoRaft), false},
		"its own certificate":             {insecureClientConfig(peertls.ProtoCalls, bare), false},
		"another cluster":                 {insecureClientConfig(peertls.ProtoCalls, other.peers.TLS.Current().TLS()), false},
		"another authority of that name":  {insecureClientConfig(peertls.ProtoCalls, rogue.TLS()), false},
		"TLS 1.2":                         {tls12, false},
		"no protocol":                     {none, false},
		"two protocols":                   {two, false},
		"an unknown protocol":             {insecureClientConfig("h2", own.TLS()), false},
		"the former version":              {insecureClientConfig("grove-calls/1", own.TLS()), false},
		"a join without certificate":      {insecureClientConfig(peertls.ProtoToken), false},
		"a join key that the node lacks":  {insecureClientConfig(peertls.ProtoKey, bare), false},
		"a member that joins by its cert": {insecureClientConfig(peertls.ProtoKey, own.TLS()), false},
	} {
		if err := dialWithConfig(n, c.cfg); (err == nil) != c.ok {
			t.Errorf("%s: %v, want it taken: %v", name, err, c.ok)
		}
	}
}

// TestForeignNodes: two clusters refuse each other in both directions, and a node refuses another
// member than the one that it dials.
func TestForeignNodes(t *testing.T) {
	t.Parallel()
	a, b := newSingleNode(t), newSingleNode(t)
	for from, to := range map[*Node]*Node{a: b, b: a} {
		if _, err := from.peers.Port.Dial(peertls.ProtoCalls, anyoneAt(to.Addr()), time.Minute); !errors.Is(err, pki.ErrForeignPeer) {
			t.Errorf("dialing another cluster: %v, want ErrForeign", err)
		}
		if _, err := from.peers.RPC.Call(context.Background(), anyoneAt(to.Addr()), rpc.CallInfo, nil); !rpc.NotApplied(err) {
			t.Errorf("a call to another cluster: %v, want one that certainly did nothing", err)
		}
	}
	cfg, err := a.peers.TLS.ClientConfig(peertls.ProtoCalls, "somebody")
	if err != nil {
		t.Fatal(err)
	}
	if err := dialWithConfig(a, cfg); !errors.Is(err, peertls.ErrOtherNode) || !strings.Contains(err.Error(), "belongs to node somebody") {
		t.Errorf("another member at the address: %v, want errOtherNode", err)
	}
	outside, err := Open(Config{DataDir: t.TempDir(), ClusterAddr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer outside.Close()
	if _, err := outside.peers.Port.Dial(peertls.ProtoCalls, anyoneAt(a.Addr()), time.Minute); err == nil || !strings.Contains(err.Error(), "not in a cluster") {
		t.Errorf("a node without a cluster dials: %v", err)
	}
	if _, err := a.peers.Port.Dial(peertls.ProtoCalls, anyoneAt(outside.Addr()), time.Minute); err == nil {
		t.Error("a node without a cluster takes links")
	}
}

// TestSessionsAreResumed: a second connection resumes the TLS session, unless the credentials have
// changed. The node also dials itself, so any connection of the test may be a second one.
func TestSessionsAreResumed(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	connect := func() tls.ConnectionState {
		conn, err := dialSelf(n, peertls.ProtoRaft)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.(*tls.Conn).ConnectionState()
	}
	connect()
	if !connect().DidResume {
		t.Error("the second link was not resumed")
	}
	c, err := n.peers.TLS.Current().Renew(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.peers.TLS.StoreIssued(c); err != nil {
		t.Fatal(err)
	}
	if !connect().PeerCertificates[0].Equal(c.Certificate) {
		t.Error("a link was resumed that was made with the former certificate")
	}
}

// TestCertificateWithDatesOfItsOwn: members accept a certificate as release 0.7.0 issues it at any date.
// A node replaces its own at the start, because members of that release would refuse it.
func TestCertificateWithDatesOfItsOwn(t *testing.T) {
	t.Parallel()
	for name, years := range map[string]int{"expired": -50, "not yet valid": 50} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newSingleNode(t)
			c := *n.peers.TLS.Current().Credentials
			by, template := c.Bundle.Issuing(), *c.Certificate
			template.NotBefore, template.NotAfter = time.Now().AddDate(years, 0, 0), time.Now().AddDate(years, 1, 0)
			der, err := x509.CreateCertificate(rand.Reader, &template, by.Certificate, c.Key.Public(), by.Key)
			if err == nil {
				c.Certificate, err = x509.ParseCertificate(der)
			}
			if err != nil {
				t.Fatal(err)
			}
			if err := dialWithConfig(n, insecureClientConfig(peertls.ProtoCalls, c.TLS())); err != nil {
				t.Errorf("a link with the certificate: %v", err)
			}
			dir := n.cfg.Lock.ConfiguredPath()
			n.Close()
			if err := c.Save(dir); err != nil {
				t.Fatal(err)
			}
			wrongClock := func() time.Time { return template.NotBefore }
			n, err = Open(Config{DataDir: dir, ClusterAddr: "127.0.0.1:0", Now: wrongClock, Tune: Tuning{NoGossip: true}})
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			roots := x509.NewCertPool()
			roots.AddCert(by.Certificate)
			if _, err := n.peers.TLS.Current().Certificate.Verify(x509.VerifyOptions{Roots: roots}); err != nil {
				t.Errorf("a member that checks dates refuses the renewed certificate: %v", err)
			}
		})
	}
}

// TestCredentialsAtStart: a node does not start with a damaged file, with another node's, or
// without one.
func TestCredentialsAtStart(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	n.Close()
	dir, id := n.cfg.Lock.ConfiguredPath(), n.ID()
	name := filepath.Join(dir, "credentials.json")
	good, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(what, want string) {
		t.Helper()
		n, err := Open(Config{DataDir: dir, ClusterAddr: "127.0.0.1:0"})
		if err == nil {
			n.Close()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want an error with %q", what, err, want)
		}
	}
	write := func(b []byte) {
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(good[:len(good)/2])
	refused("cut off", "is damaged")
	write(bytes.Replace(good, []byte(id), []byte("another"), 1))
	refused("of another node", "is damaged")
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
	refused("gone", "no credentials.json")
	write(good)
	again, err := Open(Config{DataDir: dir, ClusterAddr: "127.0.0.1:0", Tune: Tuning{NoGossip: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if c := again.peers.TLS.Current(); !c.Certificate.Equal(n.peers.TLS.Current().Certificate) || !c.Key.Equal(n.peers.TLS.Current().Key) {
		t.Error("the node came back with another identity")
	}
	if cert := again.peers.TLS.Current().Certificate; cert.ExtKeyUsage[0] != x509.ExtKeyUsageServerAuth {
		t.Errorf("usage %v", cert.ExtKeyUsage)
	}
}

// TestSilentConnectionsAreClosed: connections that send nothing are limited in number, and block
// members at most until their timeout.
func TestSilentConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	var conns []net.Conn
	for range peertls.MaxHandshakesPerHost + 1 {
		c, err := net.DialTimeout("tcp", n.Addr(), 10*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		conns = append(conns, c)
	}
	for _, c := range conns {
		c.SetReadDeadline(time.Now().Add(30 * time.Second))
		if b, err := io.ReadAll(c); len(b) > 0 || os.IsTimeout(err) {
			t.Fatalf("a silent connection got %q, %v; want its end", b, err)
		}
	}
	conn, err := dialSelf(n, peertls.ProtoCalls)
	if err != nil {
		t.Fatalf("a member after the strangers: %v", err)
	}
	conn.Close()
	left := func() int {
		mu := privateField[sync.Mutex](n.peers.Port, "handshakes", "mu")
		mu.Lock()
		defer mu.Unlock()
		return *privateField[int](n.peers.Port, "handshakes", "total")
	}
	// the last one is counted until its byte is written
	poll.Until(t, "no handshake is counted", func() bool { return left() == 0 })
}
