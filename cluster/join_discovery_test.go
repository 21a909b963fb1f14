package cluster_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/sealedapi"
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
	// Retry, because the member must answer in time.
	harness.Await(t, "init is refused beside a member", func() bool {
		err := initialize(down, blank, member)
		if err != nil && (!isRefusal(err, fsm.Invalid, member)) {
			t.Fatalf("init beside a member: %v", err)
		}
		return err != nil
	})
}

// TestNodeWithDataIsNotCalledUninitialized: neither a join nor an init takes a member for an empty node.
func TestNodeWithDataIsNotCalledUninitialized(t *testing.T) {
	t.Parallel()
	for want, sealed := range map[string]bool{"knows no leader": false, "is sealed": true} {
		member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if sealed && r.URL.Path != "/v1/sys/init" { // as in 0.7.0
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			io.WriteString(w, `{"initialized":true}`)
		}))
		defer member.Close()
		n := openNode(t, cluster.Config{Join: cluster.Join{Addresses: []string{member.URL}}})
		checkError(t, n.Join(ctx, member.URL, "", false), "has the data of a cluster", want)
		checkError(t, n.Init(ctx, harness.Genesis("new")), "which is in a cluster")
	}
}

// TestInitFindsASealedNodeBehindABalancer: each second question reaches an empty node.
func TestInitFindsASealedNodeBehindABalancer(t *testing.T) {
	t.Parallel()
	sealed := &sealedapi.Handler{Log: hclog.NewNullLogger(), Initialized: true, Keys: sealedapi.NewUnsealer(nil, false)}
	balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/sys/init" {
			io.WriteString(w, `{"initialized":false}`)
		} else {
			sealed.ServeHTTP(w, r)
		}
	}))
	defer balancer.Close()
	// Retry, because the sealed node must answer in time.
	harness.Await(t, "init is refused", func() bool {
		n := openNode(t, cluster.Config{Join: cluster.Join{Addresses: []string{balancer.URL}}})
		return isRefusal(n.Init(ctx, harness.Genesis("new")), fsm.Invalid, "which is in a cluster")
	})
}

func TestUnsealKeyForAnEmptyNodeDoesNotAdviseInit(t *testing.T) {
	t.Parallel()
	n := openNode(t, cluster.Config{Join: cluster.Join{Addresses: []string{newSwitchableAPI(t).URL}}})
	checkError(t, n.SubmitUnsealKey(ctx, strings.Repeat("02", 33)), "has found no cluster", "Do not initialize")
}

func TestInitAtSeveralNodesCreatesOneCluster(t *testing.T) {
	t.Parallel()
	apis := []*switchableAPI{newSwitchableAPI(t), newSwitchableAPI(t), newSwitchableAPI(t)}
	// Each node also names itself, under an address that it does not recognize.
	join := cluster.Join{Key: harness.Key, Addresses: []string{apis[0].URL, apis[1].URL, apis[2].URL}}
	for _, api := range apis {
		api.node.Store(openNode(t, cluster.Config{Join: join}))
	}
	results := make(chan error)
	for i, api := range apis {
		go func() { results <- api.node.Load().Init(ctx, harness.Genesis(fmt.Sprint("cluster-", i))) }()
	}
	created := 0
	for range apis {
		if err := <-results; err == nil {
			created++
		} else if !isRefusal(err, fsm.Invalid, "") {
			t.Errorf("got %v, want success or a refusal", err)
		}
	}
	if created != 1 {
		t.Fatalf("%d nodes have created a cluster, want 1", created)
	}
	for _, api := range apis {
		harness.Await(t, "three members", func() bool { return len(api.node.Load().Status().Servers) == 3 })
	}
}

// TestInitWaitsForARivalThatAskedFirst: a node with a higher claim may have missed this node's claim.
func TestInitWaitsForARivalThatAskedFirst(t *testing.T) {
	t.Parallel()
	for outcome, refused := range map[string]bool{`{"initialized":true}`: true, `{}`: false} {
		var n atomic.Pointer[cluster.Node]
		var rounds atomic.Int32
		rival := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			// retry_join asks too, so the claim has to outlast several requests.
			if asking := n.Load(); asking != nil && asking.Status().InitClaim != "" && rounds.Add(1) > 4 {
				io.WriteString(w, outcome)
			} else {
				io.WriteString(w, `{"init_claim":"~"}`)
			}
		}))
		defer rival.Close()
		n.Store(openNode(t, cluster.Config{Join: cluster.Join{Addresses: []string{rival.URL}}}))
		err := n.Load().Init(ctx, harness.Genesis("new"))
		if st := n.Load().Status(); (err != nil) != refused || st.Initialized == refused || st.InitClaim != "" {
			t.Errorf("after %s: got %v and the claim %q, want a refusal: %v", outcome, err, st.InitClaim, refused)
		}
	}
}

// TestInitFindsAMemberBehindABalancer: two of three connections reach an empty node.
func TestInitFindsAMemberBehindABalancer(t *testing.T) {
	t.Parallel()
	type memberKey struct{}
	var connections atomic.Int32
	balancer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"node_id":"other","initialized":%v}`, r.Context().Value(memberKey{}))
	}))
	balancer.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, memberKey{}, connections.Add(1)%3 == 0)
	}
	balancer.Start()
	defer balancer.Close()
	for _, apiAddr := range []string{"", balancer.URL} {
		c := cluster.Config{Join: cluster.Join{Addresses: []string{balancer.URL}}}
		c.Advertise.API = apiAddr
		// Retry, because the member must answer in time.
		harness.Await(t, "init is refused", func() bool {
			connections.Store(0)
			return isRefusal(openNode(t, c).Init(ctx, harness.Genesis("new")), fsm.Invalid, "which is in a cluster")
		})
	}
}

func TestInitBesideAnAddressThatRefusesTheQuestion(t *testing.T) {
	t.Parallel()
	for health, refused := range map[string]bool{
		`{"initialized":true,"version":"1.21.1+grove.0.7.0"}`:  true,
		`{"initialized":false,"version":"1.21.1+grove.0.7.0"}`: false,
		`{"initialized":true,"version":"1.21.1"}`:              false, // a Vault
	} {
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if w.WriteHeader(http.StatusBadRequest); r.URL.Path == "/v1/sys/health" {
				io.WriteString(w, health)
			}
		}))
		defer other.Close()
		harness.Await(t, fmt.Sprintf("init beside %s is refused: %v", health, refused), func() bool {
			n := openNode(t, cluster.Config{Join: cluster.Join{Addresses: []string{other.URL}}})
			return (n.Init(ctx, harness.Genesis("new")) != nil) == refused
		})
	}
	mutual := httptest.NewUnstartedServer(http.NotFoundHandler())
	mutual.Config.ErrorLog, mutual.TLS = log.New(io.Discard, "", 0), &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	mutual.StartTLS()
	defer mutual.Close()
	harness.Await(t, "init is refused beside a node that requires a certificate", func() bool {
		n := openNode(t, cluster.Config{Join: cluster.Join{Addresses: []string{mutual.URL}, HTTP: mutual.Client()}})
		return isRefusal(n.Init(ctx, harness.Genesis("new")), fsm.Invalid, "leader_client_cert_file")
	})
}
