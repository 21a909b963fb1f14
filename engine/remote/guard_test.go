package remote

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/namespace"
)

const red, dev, blue namespace.ID = "000000000000000a", "000000000000000b", "000000000000000c"

// tableAllowing has red with its child dev, and blue.
func tableAllowing(forRed ...string) (t namespace.Table) {
	t = t.Put(namespace.Namespace{ID: red, Parent: namespace.Root, Path: "red/", Allowance: namespace.Allowance{Addresses: forRed}})
	t = t.Put(namespace.Namespace{ID: dev, Parent: red, Path: "red/dev/"})
	return t.Put(namespace.Namespace{ID: blue, Parent: namespace.Root, Path: "blue/"})
}

var errInjected = errors.New("the injected dialer connects to nothing")

// fakeNode is a node that resolves names from a map, and connects only to the test's own servers.
type fakeNode struct {
	Outside
	names   map[string][]string
	servers map[string]*httptest.Server // by the address for which each stands in
	dialed  []string
}

func newFakeNode() *fakeNode {
	n := &fakeNode{servers: map[string]*httptest.Server{}, names: map[string][]string{
		"db.test": {"10.1.1.1"}, "local.test": {"127.0.0.1"}, "mixed.test": {"127.0.0.1", "10.1.1.1", "10.1.1.2"},
		"member.test": {"10.0.0.3"},
	}}
	n.DialFunc = func(_ context.Context, _ *net.Dialer, _, address string) (net.Conn, error) {
		if n.dialed = append(n.dialed, address); n.servers[address] != nil {
			return net.Dial("tcp", n.servers[address].Listener.Addr().String())
		}
		return nil, errInjected
	}
	n.LookupHostFunc = func(_ context.Context, host string) ([]string, error) {
		if found := n.names[host]; found != nil {
			return found, nil
		}
		return nil, &net.DNSError{Err: "no answer", Name: host, IsNotFound: host != "silent.test"}
	}
	n.InterfacesFunc = func() ([]netip.Addr, error) { return []netip.Addr{netip.MustParseAddr("172.17.0.1")}, nil }
	return n
}

func members() []string {
	return []string{"https://10.0.0.1:8200", "10.0.0.2:8201", "https://member.test", "[fd00::4]:8201", "gone.test:8201", ""}
}

func (n *fakeNode) serve(t *testing.T, address string, h http.Handler) {
	n.servers[address] = httptest.NewServer(h)
	t.Cleanup(n.servers[address].Close)
}

func TestGuardJudgesTheResolvedAddress(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ address, allowed, refusal, dialed string }{
		{address: "10.1.1.1:80", dialed: "10.1.1.1:80"},
		{address: "db.test:80", dialed: "10.1.1.1:80"},
		{address: "mixed.test:80", dialed: "10.1.1.1:80 10.1.1.2:80"},
		{address: "[64:ff9b::a01:101]:80", dialed: "[64:ff9b::a01:101]:80"},
		{address: "127.8.8.8:80", refusal: "loopback"},
		{address: "local.test:80", refusal: "loopback"},
		{address: "[::1]:80", refusal: "loopback"},
		{address: "[::1%lo]:80", refusal: "loopback"},
		{address: "0.0.0.0:80", refusal: "loopback"},
		{address: "[::]:80", refusal: "loopback"},
		{address: ":80", refusal: "loopback"},
		{address: "[::ffff:127.0.0.1]:80", refusal: "loopback"},
		{address: "[64:ff9b::a9fe:101]:80", refusal: "link-local"},
		{address: "169.254.1.1:80", refusal: "link-local"},
		{address: "[fe80::1%eth0]:80", refusal: "link-local"},
		{address: "[::127.0.0.1]:80", refusal: "translated"},
		{address: "[2002:7f00:1::]:80", refusal: "translated"},
		{address: "224.0.0.1:80", refusal: "multicast"},
		{address: "100.100.100.200:80", refusal: "metadata"},
		{address: "[fd00:ec2::254]:80", refusal: "metadata"},
		{address: "172.17.0.1:80", refusal: "node of this cluster"},
		{address: "10.0.0.1:22", refusal: "node of this cluster"},
		{address: "[::ffff:10.0.0.2]:80", refusal: "node of this cluster"},
		{address: "10.0.0.3:80", refusal: "node of this cluster"},
		{address: "[fd00::4]:80", refusal: "node of this cluster"},
		{address: "unknown.test:80", refusal: "no answer"},
		{address: "db.test:http", refusal: "not a number"},
		{address: "local.test:80", allowed: "127.0.0.0/8", dialed: "127.0.0.1:80"},
		{address: "local.test:80", allowed: "127.0.0.1:80", dialed: "127.0.0.1:80"},
		{address: "local.test:81", allowed: "127.0.0.1:80", refusal: "loopback"},
		{address: "[::1]:80", allowed: "127.0.0.0/8", refusal: "loopback"},
		{address: "[::ffff:127.0.0.1]:80", allowed: "::/0", refusal: "loopback"},
		{address: "10.0.0.1:8200", allowed: "10.0.0.0/24:8200", dialed: "10.0.0.1:8200"},
	} {
		n := newFakeNode()
		_, err := n.For(dev, tableAllowing(strings.Fields(c.allowed)...), members).Dialer(DialOptions{})(t.Context(), "tcp", c.address)
		if got := strings.Join(n.dialed, " "); got != c.dialed || !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s with %q: dialed %q and got %v, want %q and %q", c.address, c.allowed, got, err, c.dialed, c.refusal)
		}
	}
}

func TestNamespaceHasNoRightOfTheNode(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Ambient, n.ReadFileFunc = true, func(string) ([]byte, error) { return nil, nil }
	o := n.For(red, tableAllowing("0.0.0.0/0"), members)
	if _, err := o.ReadFile("token"); err == nil || o.AllowsAmbient() || o.AllowsFiles() {
		t.Error("a namespace has the node's files or environment")
	}
	for _, network := range []string{"unix", "udp"} {
		if _, err := o.Dialer(DialOptions{})(t.Context(), network, "10.1.1.1:80"); len(n.dialed) > 0 {
			t.Errorf("a connection over %s has reached the dialer: %v", network, err)
		}
	}
	client, _ := o.NewClient("", Bounds{})
	if client.Transport.(gatedTransport).Proxy != nil {
		t.Error("a client of a namespace uses the proxy of the environment")
	}
}

func TestGuardRefusesWhileAMemberIsUnknown(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	dial := n.For(red, tableAllowing(), func() []string { return []string{"silent.test:8201"} }).Dialer(DialOptions{})
	if _, err := dial(t.Context(), "tcp", "10.1.1.1:80"); !strings.Contains(Reason(err), "cannot be resolved") || len(n.dialed) > 0 {
		t.Errorf("dialed %q and got %v, want a refusal", n.dialed, err)
	}
	n.memberHosts.Store("silent.test", resolvedHost{addresses: []netip.Addr{netip.MustParseAddr("10.0.0.9")}})
	for address, want := range map[string]string{"10.1.1.1:80": errInjected.Error(), "10.0.0.9:80": "node of this cluster"} {
		if _, err := dial(t.Context(), "tcp", address); !strings.Contains(err.Error(), want) {
			t.Errorf("%s with an earlier answer: got %v, want %q", address, err, want)
		}
	}
}

func TestGuardJudgesARedirect(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.serve(t, "10.1.1.1:80", http.RedirectHandler("http://local.test/", http.StatusFound))
	client, _ := n.For(red, tableAllowing(), members).NewClient("", Bounds{MaxBody: 1 << 10})
	_, err := client.Get("http://db.test/")
	if reason := Reason(err); !strings.Contains(reason, "loopback") || strings.Contains(reason, "127") ||
		!slices.Equal(n.dialed, []string{"10.1.1.1:80"}) {
		t.Errorf("dialed %q and got %q, want only the first server and a reason without an address", n.dialed, reason)
	}
}

func TestOpenConnectionServesOnlyItsAllowance(t *testing.T) {
	t.Parallel()
	n, pool, allowing := newFakeNode(), NewPool("the server"), tableAllowing("127.0.0.1")
	n.serve(t, "127.0.0.1:80", http.NotFoundHandler())
	for i, c := range []struct {
		id    namespace.ID
		table namespace.Table
		want  bool
	}{{namespace.Root, allowing, true}, {red, allowing, true}, {red, allowing, true}, {blue, allowing, false}, {red, tableAllowing(), false}} {
		s, _ := pool.Get(n.For(c.id, c.table, members), "http://127.0.0.1", "")
		if _, err := s.Do(t.Context(), Call{Method: http.MethodGet}); (err == nil) != c.want {
			t.Errorf("call %d: got %v, want success: %v", i, err, c.want)
		}
	}
	if len(pool.recent) != 4 {
		t.Errorf("the pool has %d clients, want 4: an unchanged allowance keeps its client", len(pool.recent))
	}
}

func TestAnswerOfANamespacesServerIsBounded(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.serve(t, "10.1.1.1:80", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 2*MaxAnswer)) }))
	rs, err := n.For(red, tableAllowing(), members).NewDirectClient("", DialOptions{}).Get("http://db.test/")
	if err != nil {
		t.Fatal(err)
	}
	defer rs.Body.Close()
	if _, err := io.Copy(io.Discard, rs.Body); !strings.Contains(Reason(err), "more than") {
		t.Errorf("got %v, want an answer that is too long", err)
	}
}

var destinations = map[string]string{ // "" for a refusal
	"127.0.0.1": "127.0.0.1", "127.0.0.1/32:5432": "127.0.0.1:5432", "10.0.0.0/8:389": "10.0.0.0/8:389",
	"0::1": "::1", "[::1]:80": "[::1]:80", "[FE80::/10]:80": "[fe80::/10]:80", "::/0": "::/0",
	"": "", "localhost": "", "10.0.0.1/8": "", "127.0.0.1:0": "", "127.0.0.1:": "", "127.0.0.1:65536": "", ":80": "",
	"fe80::1%eth0": "", "::ffff:127.0.0.1": "",
}

func FuzzParseDestination(f *testing.F) {
	for text := range destinations {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ParseDestination(text)
		if want, listed := destinations[text]; listed && ((err != nil) != (want == "") || err == nil && d.String() != want) {
			t.Fatalf("%q: got %v, %v, want %q", text, d, err, want)
		}
		if again, e := ParseDestination(d.String()); err == nil && (e != nil || again != d) {
			t.Fatalf("%q is stored as %q, which reads as %v, %v", text, d, again, e)
		}
	})
}
