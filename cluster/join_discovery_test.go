package cluster_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// TestNoSecondCluster: Init fails if a retry_join address is in a cluster, and succeeds if the
// addresses are uninitialized or down.
func TestNoSecondCluster(t *testing.T) {
	t.Parallel()
	api := func(answer string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, answer) }))
		t.Cleanup(s.Close)
		return s.URL
	}
	initialize := func(addresses ...string) error {
		n := openNode(t, cluster.Config{Join: cluster.Join{Addresses: addresses}})
		return n.Init(ctx, harness.Genesis("new"))
	}
	// The member has just started and reports only that it is initialized.
	down, blank, member := "http://127.0.0.1:1", api(`{"initialized":false}`), api(`{"initialized":true}`)
	if err := initialize(down, blank); err != nil {
		t.Errorf("the first init: %v", err)
	}
	secured := httptest.NewUnstartedServer(http.NotFoundHandler())
	secured.Config.ErrorLog = log.New(io.Discard, "", 0)
	secured.StartTLS()
	defer secured.Close()
	harness.Await(t, "init is refused beside a node with an unknown certificate", func() bool {
		err := initialize(secured.URL)
		return err != nil && strings.Contains(err.Error(), "leader_ca_cert_file")
	})
	// Retry, because the member must answer within a second.
	harness.Await(t, "init is refused beside a member", func() bool {
		err := initialize(down, blank, member)
		if err != nil && (!isRefusal(err, fsm.Invalid, member)) {
			t.Fatalf("init beside a member: %v", err)
		}
		return err != nil
	})
}

// TestOneForeignAddress: one retry_join address in another cluster does not prevent a start while
// other addresses do not answer. Those nodes may be starting too.
func TestOneForeignAddress(t *testing.T) {
	t.Parallel()
	a := start(t, 1)
	b := start(t, 1)
	a.Nodes[0].Kill()
	openNode(t, cluster.Config{DataDir: a.Nodes[0].Dir(), Join: cluster.Join{Addresses: []string{b.Nodes[0].API(), "http://127.0.0.1:1"}}})
}
