package lease

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/engine/revoker"
	"github.com/tokengrove/grove/test/harness"
)

type object = map[string]any

// statusReceiver answers every call with its current status.
type statusReceiver struct {
	*httptest.Server
	status, calls atomic.Int64
}

func newStatusReceiver(t *testing.T, status int64) *statusReceiver {
	r := &statusReceiver{}
	r.status.Store(status)
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		r.calls.Add(1)
		w.WriteHeader(int(r.status.Load()))
	}))
	t.Cleanup(r.Close)
	return r
}

func parkAtOnce(l *revoker.Limits) { l.Attempts = 1 }

// parkLease issues a lease at a new mount, and revokes it. The receiver must fail. in is "" or the path of a namespace.
func (w *testCluster) parkLease(r *statusReceiver, in, mount string) string {
	w.Helper()
	w.do(rootID, "POST", in+"sys/mounts/"+mount, object{"type": "webhook"})
	w.do(rootID, "POST", in+mount+"/config", object{"allowed_urls": r.URL})
	id := w.do(rootID, "POST", in+mount+"/leases", object{"url": r.URL, "ttl": "1h"}).LeaseID
	w.do(rootID, "POST", "sys/leases/revoke", object{"lease_id": id})
	harness.Await(w, "the revocation is parked", func() bool {
		_, a, err := w.call(rootID, "GET", in+"sys/grove/revocations/"+id, nil)
		return err == nil && a.Data["state"] == "parked"
	})
	return id
}

func TestExplicitRevocationReportsItsOwnAttempt(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t, 1, parkAtOnce)
	routes := []string{"sys/leases/revoke/LEASE", "sys/leases/revoke-prefix/LEASE", "sys/leases/revoke-prefix/MOUNT"}
	for i, route := range routes {
		r, mount := newStatusReceiver(t, 500), fmt.Sprint("hook", i)
		path := strings.NewReplacer("LEASE", w.parkLease(r, "", mount), "MOUNT", mount).Replace(route)
		r.status.Store(403)
		w.wantError(500, "answered 403", rootID, "POST", path, object{"sync": true})
		r.status.Store(204)
		w.do(rootID, "POST", path, object{"sync": true})
		if left := w.queueLength(w.Leader()); left != 0 {
			t.Errorf("%s has succeeded with %d revocations left, want 0", route, left)
		}
	}
}

func TestDisablingAMountRetriesParkedRevocations(t *testing.T) {
	t.Parallel()
	w, r := newTestCluster(t, 1, parkAtOnce), newStatusReceiver(t, 500)
	w.parkLease(r, "", "ci")
	r.status.Store(204)
	w.do(rootID, "DELETE", "sys/mounts/ci", nil)
	w.awaitEmptyQueue()
}

func TestForceTakesTheIDOfAParkedLease(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t, 1, parkAtOnce)
	w.do(rootID, "POST", "sys/leases/revoke-force/"+w.parkLease(newStatusReceiver(t, 500), "", "ci"), nil)
	w.awaitEmptyQueue()
}

func TestUnreachableReceiverIsProbedWhileParked(t *testing.T) {
	t.Parallel()
	w, r := newTestCluster(t, 1, parkAtOnce), newStatusReceiver(t, 502)
	w.parkLease(r, "", "ci")
	harness.Await(t, "further calls", func() bool { return r.calls.Load() >= 3 })
	if got := w.do(rootID, "GET", "sys/grove/revocations", nil).Data["parked"]; got != 1.0 {
		t.Errorf("%v revocations are parked during the probes, want 1", got)
	}
	r.status.Store(204)
	w.awaitEmptyQueue()
}

func TestRootFinishesTheRevocationsOfAllNamespaces(t *testing.T) {
	t.Parallel()
	w, r := newTestCluster(t, 1, parkAtOnce), newStatusReceiver(t, 500)
	want := map[any]any{w.parkLease(r, "", "ci"): nil}
	park := func(team string) string {
		harness.Await(t, "the cluster has namespaces", func() bool {
			_, _, err := w.call(rootID, "POST", "sys/namespaces/"+team, object{})
			return err == nil
		})
		w.do(rootID, "POST", "sys/grove/namespace-allowances/"+team, object{"addresses": r.Listener.Addr().String()})
		id := w.parkLease(r, team+"/", "ci")
		want[id] = team + "/"
		return id
	}
	ofLive, ofDeleted := park("live"), park("deleted")
	w.do(rootID, "DELETE", "sys/namespaces/deleted", nil)

	for after := any(""); after != nil; {
		page := w.do(rootID, "GET", fmt.Sprint("sys/grove/revocations?limit=1&after=", after), nil).Data
		for _, row := range page["revocations"].([]any) {
			id, in := row.(object)["lease_id"], row.(object)["namespace"]
			if id != ofDeleted && in != want[id] { // the path of a deleted namespace is forgotten soon
				t.Errorf("%v is listed in the namespace %v, want %v", id, in, want[id])
			}
			delete(want, id)
		}
		after = page["next_after"]
	}
	if len(want) > 0 {
		t.Errorf("root's list lacks %v", want)
	}
	for path, want := range map[string]float64{
		"sys/leases?": 1, "sys/leases?include_child_namespaces=true": 3, "live/sys/leases?include_child_namespaces=true": 1,
	} {
		if got := w.do(rootID, "GET", path, nil).Data["lease_count"]; got != want {
			t.Errorf("%s counts %v leases, want %v", path, got, want)
		}
	}
	w.wantError(404, "", rootID, "POST", "live/sys/grove/revocations/"+ofDeleted+"/force", nil)

	w.do(rootID, "POST", "sys/grove/revocations/"+ofLive+"/force", nil)
	harness.Await(t, "the forced revocation is gone", func() bool { return w.queueLength(w.Leader()) == 2 })
	r.status.Store(204)
	w.do(rootID, "POST", "sys/grove/revocations/"+ofDeleted+"/retry", nil)
	harness.Await(t, "the retried revocation is gone", func() bool { return w.queueLength(w.Leader()) == 1 })
}
