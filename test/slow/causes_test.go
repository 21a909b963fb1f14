package slow

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/database/postgresql"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/ldap"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/internal/slowlog"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

const (
	rootID = "the root token of the test"
	// delay is what each cause adds. It exceeds the default threshold.
	delay = 300 * time.Millisecond
)

type obj = map[string]any

// slowWriter is the output of an audit device.
type slowWriter struct{ delay atomic.Int64 }

func (w *slowWriter) Write(b []byte) (int, error) {
	<-time.After(time.Duration(w.delay.Load()))
	return len(b), nil
}

type testCluster struct {
	*harness.Cluster
	roundTrip atomic.Int64
	device    slowWriter
}

func startCluster(t *testing.T) *testCluster {
	c, sealer := new(testCluster), enginetest.NewSealer()
	engines := httpapi.Engines{
		Sealer: sealer, Methods: map[string]engine.Method{"ldap": ldap.New()},
		Secrets: map[string]engine.LeaseEngine{
			"database": database.New(map[string]database.Plugin{"postgresql-database-plugin": postgresql.New()}),
		},
	}
	c.Cluster = harness.Start(t, harness.Options{
		Nodes: 3, RoundTrip: func() time.Duration { return time.Duration(c.roundTrip.Load()) },
		Handler: func(n *cluster.Node) http.Handler {
			broker := audit.New(audit.Config{Stdout: &c.device})
			t.Cleanup(broker.Close)
			h, err := httpapi.New(httpapi.Config{Store: n, Cluster: n, Engines: engines, Operations: httpapi.Operations{Audit: broker}})
			if err != nil {
				t.Error(err)
			}
			return h
		},
	})
	r, err := c.Leader().Propose(t.Context(), &fsm.CreateToken{Caller: fsm.Caller{Token: c.Root, Epoch: 1}, Token: token.Record{
		Hash: token.Salt{}.Hash(rootID), Parent: c.Root, Accessor: "known", Type: token.Service,
		Policies: []string{policy.Root}, Path: "auth/token/create",
	}})
	if err != nil || r.Err() != nil || r.Stale {
		t.Fatalf("the root token: %+v, %v", r, err)
	}
	return c
}

func call(n *harness.Node, method, path string, body any) (grovetest.Response, error) {
	return (&grovetest.Node{URL: n.API()}).Call(context.Background(), method, path, rootID, body)
}

func (c *testCluster) write(t *testing.T, path string, body obj) {
	t.Helper()
	if r, err := call(c.Leader(), "POST", path, body); err != nil || r.Status >= 300 {
		t.Fatalf("%s: %s, %v", path, r.Raw, err)
	}
}

// wantCause repeats a planted request until another node lists it with the cause. A busy machine may add a longer
// phase to a single attempt. provoke returns the response, and the cause with its subject.
func (c *testCluster) wantCause(t *testing.T, route string, provoke func() (grovetest.Response, string)) slowlog.List {
	t.Helper()
	var list struct{ Data slowlog.List }
	poll.Until(t, "the list names the cause", func() bool {
		response, want := provoke()
		listed, err := call(c.Nodes[2], "GET", "sys/grove/slow-requests?all_nodes=true", nil)
		if list.Data = (slowlog.List{}); err == nil && json.Unmarshal([]byte(listed.Raw), &list) == nil {
			for _, r := range list.Data.Requests {
				if r.ID == response.Text("request_id") {
					t.Logf("%s %s: %s", r.Method, r.Route, r.Breakdown())
					return r.Route == route && r.Phases[0].Phase+" "+r.Phases[0].Subject == want
				}
			}
		}
		t.Logf("the response %s is not in %s: %v", response.Raw, listed.Raw, err)
		return false
	})
	return list.Data
}

// stallDisk blocks the log of a node, which no exported method does.
func stallDisk(n *harness.Node) (release func()) {
	handle := reflect.ValueOf(n.Node).Elem().FieldByName("raft")
	return (*localraft.Handle)(handle.UnsafePointer()).Store().BlockWrites()
}

func TestListNamesEachCause(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	createAt := func(n *harness.Node) grovetest.Response {
		r, _ := call(n, "POST", "auth/token/create", obj{"policies": "default"})
		return r
	}
	t.Run("disk", func(t *testing.T) {
		c.wantCause(t, "auth/token/create", func() (grovetest.Response, string) {
			leader, followers := c.Lineup()
			createAt(followers[0]) // opens its session
			time.AfterFunc(delay, stallDisk(leader))
			return createAt(followers[0]), "disk " + leader.Name
		})
	})
	t.Run("link", func(t *testing.T) {
		c.roundTrip.Store(int64(delay))
		defer c.roundTrip.Store(0)
		c.wantCause(t, "auth/token/lookup-self", func() (grovetest.Response, string) {
			r, _ := call(c.Followers()[0], "GET", "auth/token/lookup-self", nil)
			return r, "read_index " + c.Leader().Name
		})
		list := c.wantCause(t, "auth/token/create", func() (grovetest.Response, string) {
			leader := c.Leader()
			return createAt(leader), "commit " + leader.Name
		})
		for _, n := range list.Nodes {
			if n.ID != c.Nodes[2].Name && n.RoundTripMillis < float64(delay.Milliseconds()) {
				t.Errorf("got %+v, want a round trip of at least %s", n, delay)
			}
		}
	})
	t.Run("database lock", func(t *testing.T) {
		pg := testservices.NewPostgreSQL(t)
		c.write(t, "sys/mounts/orders", obj{"type": "database"})
		c.write(t, "orders/config/main", obj{
			"plugin_name": "postgresql-database-plugin", "connection_url": pg.URL(pg.Username, pg.Password), "allowed_roles": "*",
		})
		c.wantCause(t, "orders/creds/{name}", func() (grovetest.Response, string) {
			lock := pg.Gate()
			c.write(t, "orders/roles/app", obj{"db_name": "main", "creation_statements": []string{lock.Pass, `CREATE ROLE "{{name}}"`}})
			time.AfterFunc(delay, lock.Open)
			r, _ := call(c.Followers()[0], "GET", "orders/creds/app", nil)
			return r, "outside orders/"
		})
	})
	t.Run("LDAP", func(t *testing.T) {
		directory := testservices.NewLDAP(t)
		directory.Put("uid=ann,ou=people", "secret")
		directory.Slow(delay)
		c.write(t, "sys/auth/staff", obj{"type": "ldap"})
		c.write(t, "auth/staff/config", obj{"url": directory.URL, "userdn": "ou=people", "userattr": "uid"})
		c.wantCause(t, "auth/staff/login/{username}", func() (grovetest.Response, string) {
			r, _ := call(c.Followers()[0], "POST", "auth/staff/login/ann", obj{"password": "secret"})
			return r, "outside auth/staff/"
		})
	})
	t.Run("audit device", func(t *testing.T) {
		c.write(t, "sys/audit/siem", obj{"type": "file", "options": obj{"file_path": "stdout", "write_timeout": "30s"}})
		c.wantCause(t, "auth/token/create", func() (grovetest.Response, string) {
			c.device.delay.Store(int64(delay / 2)) // for each of the two records
			defer c.device.delay.Store(0)
			return createAt(c.Followers()[0]), "audit siem/"
		})
	})
	t.Run("a node that is down", func(t *testing.T) {
		c.Nodes[0].Kill()
		c.Nodes[1].Kill()
		r, err := call(c.Nodes[2], "GET", "sys/grove/slow-requests?all_nodes=true", nil)
		var list struct{ Data slowlog.List }
		if err != nil || json.Unmarshal([]byte(r.Raw), &list) != nil || len(list.Data.Nodes) != 3 {
			t.Fatalf("without a quorum: got %s and %v, want three nodes", r.Raw, err)
		}
		for _, n := range list.Data.Nodes {
			if (n.Error == "") != (n.ID == c.Nodes[2].Name) {
				t.Errorf("got %+v, want an error for each node that is down", n)
			}
		}
	})
}
