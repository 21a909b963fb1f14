package server

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/freeport"
)

// pausingRandom calls pause before it returns random bytes.
type pausingRandom struct{ pause func() }

func (r pausingRandom) Read(b []byte) (int, error) {
	r.pause()
	return rand.Read(b)
}

// TestNodeAnswersWhileItLoads probes a node in the middle of cluster.Open, which needs random bytes.
func TestNodeAnswersWhileItLoads(t *testing.T) {
	t.Parallel()
	port, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprintf("127.0.0.1:%d", port)
	c := &config{
		Listeners: []listenerBlock{{Address: address, TLS: tlsBlock{Disable: true}}},
		Storage:   &storageBlock{Path: t.TempDir(), NodeID: "n"},
	}
	n, err := c.nodeConfig(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Timeout: cmdtest.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	health := func() int {
		response, err := client.Get("http://" + address + "/v1/sys/health")
		if err != nil {
			t.Error(err)
			return 0
		}
		response.Body.Close()
		return response.StatusCode
	}
	var loading int
	n.cluster.Rand = pausingRandom{sync.OnceFunc(func() { loading = health() })}
	n.loading = &loadingHandler{sealed: (&unsealer{node: n}).handler(true, func() string { return "loading" })}
	in, err := startNode(*n)
	if err != nil {
		t.Fatal(err)
	}
	defer in.stop()
	if loaded := health(); loading != http.StatusServiceUnavailable || loaded != http.StatusNotImplemented {
		t.Errorf("got %d while the node loads and %d afterwards, want 503 and 501", loading, loaded)
	}
}

// TestStopDoesNotWaitForLoading: SIGTERM ends a server at once, although its node still loads the state.
func TestStopDoesNotWaitForLoading(t *testing.T) {
	t.Parallel()
	listener := listenerBlock{Address: "127.0.0.1:0", TLS: tlsBlock{Disable: true}}
	c := &config{Listeners: []listenerBlock{listener}, Storage: &storageBlock{Path: t.TempDir(), NodeID: "n"}}
	n, err := c.nodeConfig(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	ctx, terminate := context.WithCancel(t.Context())
	n.cluster.Rand = pausingRandom{func() {
		terminate()
		select {} // the loading never ends
	}}
	if in, err := startNodeInterruptibly(ctx, *n); in != nil || err != nil {
		t.Errorf("got the node %v and the error %v, want neither", in, err)
	}
}
