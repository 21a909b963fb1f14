package cluster_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// TestDiagnoseNamesWhatEarlierReleasesLeft stores objects in forms that no route of this release writes.
func TestDiagnoseNamesWhatEarlierReleasesLeft(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 1)
	leader, _ := c.Lineup()
	o := newOperator(c, leader)
	o.awaitPassed("policies", "filters", "origins")

	p, err := acl.Parse("old", `path "a/{{identity.entity.id}}" { capabilities = ["read"] }`)
	if err != nil {
		t.Fatal(err)
	}
	apply(t, leader, &fsm.PutPolicy{Policy: p})
	o.wantFinding("has grants with inactive templates", "write it again")

	apply(t, leader, &fsm.PutLock{Lock: fsm.Lock{Name: "old", Filter: `meta.team == "a"`}})
	o.wantFinding("follows the rules of an earlier release", "Write it again")

	orphan := newToken(c, 0)
	orphan.Caller, orphan.Elevated = fsm.Caller{}, true // a caller would become its origin
	orphan.Token.Parent, orphan.Token.Path, orphan.Token.Policies = token.Hash{}, "auth/token/create-orphan", []string{"root"}
	apply(t, leader, orphan)
	o.wantFinding("Some credentials have no origin: 1 token", "each affected -owner")
}

// TestDiagnoseNamesAnUnfinishedEnding runs a node without the task that finishes endings.
func TestDiagnoseNamesAnUnfinishedEnding(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 1)
	leader, _ := c.Lineup()
	o := newOperator(c, leader)
	o.awaitPassed("incidents")
	apply(t, leader, &fsm.PutIncident{Name: "theft", Source: token.Source{Path: "auth/ci"}, End: true})
	o.wantFinding("The ending of the incident theft is unfinished", "read its log")
}

func TestDiagnoseNamesADivergedReplica(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	leader, followers := c.Lineup()
	o, bad := newOperator(c, followers[1]), followers[0]
	o.awaitPassed("replicas")
	create(c, leader, 0)
	waitForMembership(t, bad.Node)
	if _, err := bad.Diverge(); err != nil {
		t.Fatal(err)
	}
	if _, err := leader.CheckReplicas(ctx); err != nil {
		t.Fatal(err)
	}
	o.wantFinding("The last comparison of the replicas has failed", "start the node anew", bad)
}
