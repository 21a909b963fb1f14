package cluster_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/internal/diagnosis"
	"github.com/tokengrove/grove/test/harness"
)

const operatorToken = "hvs.the-token-of-the-operator"

// operator reads sys/grove/diagnose at one node. It serves the findings whose faults test/e2e cannot inject.
type operator struct {
	*harness.Cluster
	api  http.Handler
	last string // the last response
}

// newOperator is operatorAt for a cluster whose nodes are all healthy.
func newOperator(c *harness.Cluster, at *harness.Node) *operator {
	c.T.Helper()
	o := operatorAt(c, at)
	o.awaitPassed("nodes")
	return o
}

func operatorAt(c *harness.Cluster, at *harness.Node) *operator {
	c.T.Helper()
	command := newToken(c, 0)
	command.Token.Hash, command.Token.Policies = token.Salt{}.Hash(operatorToken), []string{policy.Root}
	apply(c.T, at, command)
	o := &operator{Cluster: c}
	c.T.Cleanup(func() {
		if c.T.Failed() {
			c.T.Log("the last diagnosis:", o.last)
		}
	})
	o.connect(at)
	return o
}

// connect must be called again after a restart of the node.
func (o *operator) connect(n *harness.Node) {
	api, err := httpapi.New(httpapi.Config{
		Store: n.Node, Cluster: n.Node, Operations: httpapi.Operations{Health: n.Node, Archive: n.Node},
	})
	if err != nil {
		o.T.Fatal(err)
	}
	o.api = api
}

// diagnose returns an empty report if the node refuses the request.
func (o *operator) diagnose() *diagnosis.Report {
	for _, n := range o.Nodes {
		if n.Up() { // it may have been restarted
			n.SetServerDetails(func() diagnosis.Details { return diagnosis.Details{} })
		}
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/sys/grove/diagnose", nil)
	r.Header.Set("X-Vault-Token", operatorToken)
	o.api.ServeHTTP(w, r)
	o.last = w.Body.String()
	var response struct{ Data diagnosis.Report }
	if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil {
		o.T.Fatal(err)
	}
	return &response.Data
}

// hasFinding reports whether a finding of these nodes contains problem. Its advice must then contain advice.
func (o *operator) hasFinding(problem, advice string, nodes ...*harness.Node) bool {
	o.T.Helper()
	for _, f := range o.diagnose().Findings {
		unnamed := func(n *harness.Node) bool { return !slices.Contains(f.Nodes, n.Name) }
		if strings.Contains(f.Problem, problem) && !slices.ContainsFunc(nodes, unnamed) {
			if !strings.Contains(f.Advice, advice) {
				o.T.Errorf("got %+v, want the advice %q", f, advice)
			}
			return true
		}
	}
	return false
}

func (o *operator) wantFinding(problem, advice string, nodes ...*harness.Node) {
	o.T.Helper()
	harness.Await(o.T, "the finding "+problem, func() bool { return o.hasFinding(problem, advice, nodes...) })
}

// awaitPassed waits until each check runs in full and finds nothing.
func (o *operator) awaitPassed(checks ...string) {
	o.T.Helper()
	for _, name := range checks {
		harness.Await(o.T, "no finding of "+name, func() bool { return slices.Contains(o.diagnose().Passed(), name) })
	}
}

func TestDiagnoseAdviceReturnsARemovedNode(t *testing.T) {
	t.Parallel()
	for name, isolated := range map[string]bool{"that knows of its removal": false, "that has missed it": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startSteady(t, 3)
			leader, followers := c.Lineup()
			n := followers[0]
			o := newOperator(c, n)
			if isolated {
				c.Isolate(n)
			}
			if err := leader.RemovePeer(ctx, n.Name); err != nil {
				t.Fatal(err)
			}
			c.HealOutbound(n)
			o.wantFinding("cannot serve (removed)", "Then move its data directory aside, and start it", n)
			if slices.Contains(o.diagnose().Passed(), "memory") || strings.Contains(o.last, "may be down") {
				t.Error("the node judges its old state or blames the members, want neither")
			}
			n.Kill()
			n.Wipe()
			c.Heal()
			n.Start()
			o.connect(n)
			o.awaitPassed("nodes", "quorum")
		})
	}
}

// The node gets the leader's entries, but cannot ask whether they are all.
func TestDiagnoseAdviceLetsANodeCatchUp(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	leader, followers := c.Lineup()
	o := newOperator(c, leader)
	for _, n := range followers {
		c.CutOutbound(n)
	}
	followers[0].Kill()
	followers[0].Start()
	o.wantFinding("cannot serve (starting)", "repair the network", followers[0])
	o.wantFinding("cannot serve (behind)", "repair the network", followers[1])
	c.Heal()
	o.awaitPassed("nodes", "quorum")
}

// startWithUnreachableFollower returns an operator at a node that no other one reaches, and whose log is too
// short to win an election.
func startWithUnreachableFollower(t *testing.T) (*operator, *harness.Node) {
	c := start(t, 3)
	n := c.Nodes[2]
	o := newOperator(c, n)
	c.Isolate(n)
	harness.Await(t, "a write of the others", func() bool {
		_, err := c.Nodes[0].Propose(ctx, &fsm.Tick{})
		return err == nil
	})
	c.HealOutbound(n)
	return o, n
}

func TestDiagnoseAdviceReconnectsANode(t *testing.T) {
	t.Parallel()
	o, n := startWithUnreachableFollower(t)
	o.wantFinding("cannot serve (cut_off)", "repair the network", n)
	o.Heal()
	o.awaitPassed("nodes", "quorum")
}

func TestDiagnoseAdviceEndsAnElection(t *testing.T) {
	t.Parallel()
	o, n := startWithUnreachableFollower(t)
	o.Nodes[0].Kill()
	o.wantFinding("cannot serve (no_leader)", "Start the voters that are down, and repair the network", n)
	o.Nodes[0].Start()
	o.Heal()
	o.awaitPassed("nodes", "quorum")
}

func TestDiagnoseAdviceMendsASlowDisk(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Nodes[2]
	o := newOperator(c, c.Nodes[0])
	// A disk that stalls for too long counts as failed, so a busy machine may need another attempt.
	harness.Await(t, "the finding of a slow disk", func() (found bool) {
		o.awaitPassed("nodes")
		_, release := n.StallDisk()
		defer release()
		c.Nodes[0].Propose(ctx, &fsm.Tick{}) // if it fails, the election writes
		harness.Await(t, "a slow or failed disk", func() bool {
			found = o.hasFinding("cannot serve (disk_slow)", "Move other work off the disk", n)
			return found || n.Status().Fault.Cause == fsm.CauseDiskFailed
		})
		return found
	})
	o.awaitPassed("nodes", "quorum")
}

func TestDiagnoseAdviceMendsAHangingDisk(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Nodes[2]
	o := newOperator(c, n)
	releaseQueries := n.StallFreeSpace()
	defer releaseQueries()
	_, releaseWrites := n.StallDisk()
	defer releaseWrites()
	c.Nodes[0].Propose(ctx, &fsm.Tick{}) // if it fails, the election writes
	o.wantFinding("does not report its free space: the data directory does not answer", "replace the disk", n)
	releaseQueries()
	releaseWrites()
	o.awaitPassed("nodes")
	harness.Await(t, "the free space", func() bool { // which may be little
		return !o.hasFinding("does not report its free space", "")
	})
}

func TestDiagnoseAdviceMendsASlowArchive(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	n := c.Leader()
	o := newOperator(c.Cluster, n)
	resume := c.stallStore()
	n.AgeArchive(time.Minute)
	o.wantFinding("the store is slow", "Repair the store", n)
	resume()
	o.awaitPassed("archive")
}

func TestDiagnoseAdviceMakesUpForMissedDrills(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 2, Multiplier: 20})
	leader, followers := c.Lineup()
	initUnsealKeys(t, leader)
	o := newOperator(c.Cluster, followers[0])
	// The leader postpones its drills while the dry run of a restore waits for its upload.
	body, upload := io.Pipe()
	var preview sync.WaitGroup
	defer preview.Wait()
	defer upload.Close()
	preview.Go(func() { leader.PreviewRestore(ctx, body, false) })
	upload.Write([]byte{0})
	end := token.InstantOf(time.Now().Add(-3 * time.Hour))
	apply(t, leader, &fsm.RecordDrill{Run: fsm.DrillRun{Start: end, End: end}})
	apply(t, leader, &fsm.ScheduleDrills{Interval: time.Hour})
	o.wantFinding("last restore drill was on", "run a drill now")
	if run, err := followers[0].Drill(ctx, fsm.DrillRequest{}); err != nil || run.Error != "" {
		t.Fatalf("got %+v, %v, want a good drill", run, err)
	}
	o.awaitPassed("drill")
}

// TestDiagnoseNamesStoredRestrictionsWithoutEffect stores the policies as earlier releases did.
func TestDiagnoseNamesStoredRestrictionsWithoutEffect(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 1)
	leader, _ := c.Lineup()
	o := newOperator(c, leader)
	store := func(text string, ttl time.Duration) {
		p, err := acl.Parse("old", text)
		if err != nil {
			t.Fatal(err)
		}
		apply(t, leader, &fsm.PutPolicy{Policy: p, TTL: ttl})
	}
	store(`path "a" { capabilities = ["read"] mfa_methods = ["m"] }`, 0)
	o.wantFinding("has a restriction without effect", "write the policy again")
	store(`path "a/{{identity.entity.id}}" { capabilities = ["deny"] }`, 0)
	o.wantFinding("has a deny with an inactive template", "write it again")
	store("# note\rpath \"a\" { capabilities = [\"read\"] }\r", 0)
	o.wantFinding("an old Mac line end (CR) hides", "write it again")

	store(`path "a" { capabilities = ["read"] mfa_methods = ["m"] }`, time.Millisecond)
	harness.Await(t, "the leader's deletion of the expired policy", func() (deleted bool) {
		leader.View(func(m *fsm.Machine) { deleted = m.Rules().NextDeadline() == 0 })
		return deleted
	})
	o.awaitPassed("policies")
}

func TestDiagnoseAdviceRemovesACleanedUpNode(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	leader, reader := c.Nodes[0], c.Add("reader", harness.NonVoter)
	cleanUp(c, reader)
	o := operatorAt(c, leader)
	o.wantFinding("The cleanup of dead servers has removed reader.", "remove it")
	retryChange(t, "the operator removes the node", func() error { return leader.RemovePeer(ctx, reader.Name) })
	o.awaitPassed("nodes")
}

func TestDiagnoseNamesAFailingLookup(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 1)
	n := c.Leader()
	o := newOperator(c, n)
	const host = "no..such.host" // so malformed that no name server is asked
	if err := n.AddNamedMember("gone", host+":8201"); err != nil {
		t.Fatal(err)
	}
	o.wantFinding("Name resolution fails or is slow", "the record of the member", n)
	if got, want := n.Status().LookupWarning, "the lookup of "+host+" fails: no such host"; got != want {
		t.Errorf("got the warning %q, want %q", got, want)
	}
	removePeer(c, "gone")
	o.awaitPassed("names")
}
