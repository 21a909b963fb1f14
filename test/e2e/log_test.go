package e2e

import (
	"fmt"
	"io"
	"net"
	"os"
	"testing"
)

// TestReaderOfTheLogEnds checks that a server keeps running after its log pipe is closed.
func TestReaderOfTheLogEnds(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	nd := c.Nodes[0]
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	nd.Output = w
	c.Restart(nd)
	w.Close()
	c.Initialize()
	r.Close()
	conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", nd.Port()+1))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "this is no TLS\n"); err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, conn) // ends after the node has logged that it refuses the connection
	c.Expect(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
}
