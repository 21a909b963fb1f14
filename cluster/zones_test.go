package cluster_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// awaitVoters waits until exactly the named nodes vote. The names are sorted.
func awaitVoters(c *harness.Cluster, want string) {
	c.T.Helper()
	harness.Await(c.T, "the voters are "+want, func() bool {
		voters, _ := serverIDs(c.Leader())
		return strings.Join(slices.Sorted(strings.FieldsSeq(voters)), " ") == want
	})
}

// awaitNodeType waits until the autopilot finds a node healthy, and gives it a type.
func awaitNodeType(c *harness.Cluster, id, want string) (found fsm.AutopilotServer) {
	c.T.Helper()
	harness.Await(c.T, id+" is a healthy "+want, func() bool {
		st, _ := c.Leader().AutopilotStatus(ctx)
		return slices.ContainsFunc(st.Servers, func(s fsm.AutopilotServer) bool {
			found = s
			return s.ID == id && s.Healthy && s.NodeType == want
		})
	})
	return found
}

func TestSpareReplacesDeadVoter(t *testing.T) {
	t.Parallel()
	zones := map[string]string{"n1": "a", "n2": "b", "n3": "c", "reader": "c", "spare": "b"}
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: steadyMultiplier, Zones: zones})
	reader, spare, voter := c.Add("reader", harness.NonVoter), c.Add("spare"), c.Nodes[2]
	if s := awaitNodeType(c, spare.Name, "zone-standby"); s.Zone != "b" {
		t.Errorf("the spare has the zone %q, want b", s.Zone)
	}
	awaitNodeType(c, reader.Name, "non-voter")
	checkError(t, c.Leader().Promote(spare.Name), "stays a spare")
	checkChangeRefused(c, func() error { return c.Leader().PromotePeer(ctx, spare.Name) }, "is a spare", "min_quorum")

	voter.Kill()
	apply(t, c.Leader(), &fsm.PutAutopilot{LastContactThreshold: new(2 * time.Second)})
	awaitVoters(c, "n1 n2 spare") // although the reader is in the dead voter's zone
	apply(t, c.Leader(), &fsm.PutAutopilot{LastContactThreshold: new(time.Hour)})
	awaitNodeType(c, spare.Name, "zone-extra-voter")
	o := operatorAt(c, spare)
	o.wantFinding("The quorum does not survive the loss of the zone b.", "three zones")

	voter.Start()
	awaitVoters(c, "n1 n3 spare")
	o.awaitPassed("zones")
	harness.Await(t, "the diagnosis has the zone and the round trip of n1", func() bool {
		members := o.diagnose().Members
		return len(members) == 5 && members[0].Zone == "a" && members[0].RoundTrip != ""
	})
	awaitTokens(t, voter, create(c, spare, 0))
}

// TestZonesKeepTheNumberOfVoters: five voters without zones restart in one zone, and another zone is added.
// Then two voters lose their votes at once, as after the loss of their disks.
func TestZonesKeepTheNumberOfVoters(t *testing.T) {
	t.Parallel()
	zones := map[string]string{"other": "b"}
	c := startWith(t, harness.Options{Nodes: 5, Multiplier: steadyMultiplier, Zones: zones})
	apply(t, c.Leader(), &fsm.PutAutopilot{LastContactThreshold: new(time.Hour)})
	for _, n := range c.Followers() {
		zones[n.Name] = "a"
		n.Kill()
		n.Start()
		waitForMembership(t, n.Node)
	}
	harness.Await(t, "a follower knows the new zones", func() bool {
		return !slices.ContainsFunc(c.Nodes[1].Status().Servers, func(s fsm.Server) bool { return s.Zone != zones[s.ID] })
	})
	c.Add("other")
	awaitVoters(c, "n1 n3 n4 n5 other")

	if err := c.Leader().DemoteEmpty("n3", "n4"); err != nil {
		t.Fatal(err)
	}
	c.AwaitVoters(5)
	harness.Await(t, "the leader forgets the number once it is reached", func() (forgotten bool) {
		c.Leader().View(func(m *fsm.Machine) {
			forgotten = !slices.ContainsFunc(m.Membership().All(), func(mb fsm.Member) bool { return mb.WantedVoters > 0 })
		})
		return forgotten
	})
}
