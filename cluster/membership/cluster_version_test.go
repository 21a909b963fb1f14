package membership

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/fsm"
)

// TestSupportedByAll: the cluster version goes only as far as the oldest build of the
// configuration.
func TestSupportedByAll(t *testing.T) {
	servers := []raft.Server{{ID: "n1"}, {ID: "n2"}}
	reported := func(version uint32, age time.Duration) memberReport {
		return memberReport{info: nodeinfo.Info{ClusterVersion: version}, receivedAt: time.Now().Add(-age)}
	}
	for name, c := range map[string]struct {
		reported map[string]memberReport
		want     uint32
	}{
		"all support the newest":        {map[string]memberReport{"n1": reported(fsm.ClusterVersion, 0), "n2": reported(fsm.ClusterVersion, 0)}, fsm.ClusterVersion},
		"a newer build among them":      {map[string]memberReport{"n1": reported(fsm.ClusterVersion, 0), "n2": reported(fsm.ClusterVersion+1, 0)}, fsm.ClusterVersion},
		"a build that reports none":     {map[string]memberReport{"n1": reported(fsm.ClusterVersion, 0), "n2": reported(0, 0)}, 0},
		"a server that says nothing":    {map[string]memberReport{"n1": reported(fsm.ClusterVersion, 0)}, 0},
		"a server that is silent again": {map[string]memberReport{"n1": reported(fsm.ClusterVersion, 0), "n2": reported(fsm.ClusterVersion, time.Hour)}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := New(Config{})
			for id, r := range c.reported { // order: a map as well
				n.reports.add(id, r)
			}
			if got := n.supportedByAll(servers); got != c.want {
				t.Errorf("version %d, want %d", got, c.want)
			}
		})
	}
}

// TestOldBuildMayNotJoin: a node would stop at the first entry of a version that it does not
// support.
func TestOldBuildMayNotJoin(t *testing.T) {
	n := New(Config{Replica: replica.New(replica.Config{Logger: hclog.NewNullLogger()}), Raft: localraft.New(localraft.Config{})})
	old := nodeinfo.Info{Member: fsm.Member{ID: "n9"}}
	if err := n.refuseOldBuild(old); err != nil {
		t.Errorf("at cluster version 0: %v", err)
	}
	k, body, err := fsm.EncodeCommand(&fsm.SetClusterVersion{Version: 1})
	if err != nil {
		t.Fatal(err)
	}
	entry := fsm.AppendEntry(nil, fsm.Entry{Groups: []fsm.Group{{Items: []fsm.Item{{Kind: k, Body: body}}}}})
	if err := n.cfg.Replica.Apply(&raft.Log{Index: 1, Data: entry}).(replica.ApplyResult).Err; err != nil {
		t.Fatal(err)
	}
	if err := n.refuseOldBuild(old); err == nil || !strings.Contains(err.Error(), "install the release") {
		t.Errorf("an old build at cluster version 1: %v, want a refusal that says what to install", err)
	}
}
