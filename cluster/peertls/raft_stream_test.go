package peertls

import (
	"crypto/rand"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
)

// TestRedirectEndsWithTheAddress: a connection that followed a moved node stops working when the
// configuration gives the old address to another node.
func TestRedirectEndsWithTheAddress(t *testing.T) {
	t.Parallel()
	store := &Store{cfg: Config{
		DataDir: t.TempDir(), Now: time.Now, Rand: rand.Reader, CertificateLife: time.Hour, Seal: new(seal.Keeper),
		CheckIncarnation: func(pki.Name) error { return nil },
	}}
	if err := store.Bootstrap(pki.Name{Cluster: "c", Node: "moved"}); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	owner, tasks := "moved", task.NewGroup()
	port := NewPort(PortConfig{
		Logger: hclog.NewNullLogger(), Tasks: tasks, TLS: store,
		ExpectedNode: func(string) string { return owner },
		Dial: func(addr string, timeout time.Duration) (net.Conn, error) {
			if addr == "old" {
				return nil, errors.New("connection refused")
			}
			return net.DialTimeout("tcp", addr, timeout)
		},
	}, l)
	tasks.Go(func() { port.Serve(nil) })
	defer tasks.Wait()
	defer port.Close()

	port.SetAddress("moved", l.Addr().String())
	conn, err := port.StreamLayer().Dial("old", 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write([]byte{1}); err != nil {
		t.Errorf("write while the moved node owns the address: %v", err)
	}
	owner = "other"
	if _, err := conn.Write([]byte{1}); !errors.Is(err, ErrOtherNode) {
		t.Errorf("write after the address changed its owner: %v, want %v", err, ErrOtherNode)
	}
}
