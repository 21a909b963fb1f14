package health

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

var (
	fastDisk   = raftlog.Latency{Typical: time.Millisecond, Last: time.Millisecond}
	slowDisk   = raftlog.Latency{Typical: 2 * time.Second, Last: 2 * time.Second}
	diskFailed = fsm.HealthProblem{Cause: fsm.CauseDiskFailed}
	noAudit    = fsm.HealthProblem{Cause: fsm.CauseAudit}
)

// testCluster is what a follower knows of itself, of its leader and of the other follower.
type testCluster struct {
	mu sync.Mutex
	Local
	leader, other *nodeinfo.Info // nil does not answer
	fetches       int
	leaderChanged chan struct{}
}

func (c *testCluster) change(f func(*testCluster)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c)
}

func (c *testCluster) heal() {
	ids := []string{"self", "leader", "other"}
	c.Local = Local{Disk: fastDisk}
	c.Status = fsm.ClusterStatus{NodeID: "self", Initialized: true, Leader: fsm.Member{ID: "leader"}}
	for _, id := range ids {
		c.Status.Servers = append(c.Status.Servers, fsm.Server{ID: id, Voter: true})
	}
	c.leader = &nodeinfo.Info{Member: fsm.Member{ID: "leader"}, Leader: "leader:8201", Servers: ids}
	c.other = &nodeinfo.Info{Member: fsm.Member{ID: "other"}, Leader: "leader:8201", Servers: ids}
	c.leader.Disk, c.other.Disk, c.other.LastContact = fastDisk, fastDisk, time.Millisecond
}

func (c *testCluster) loseLeader() {
	c.Status.Leader, c.Status.LeaderSince, c.leader = fsm.Member{}, time.Now(), nil
}

// stallAllDisks gives only this node an entry to write.
func (c *testCluster) stallAllDisks() {
	c.Disk.Pending, c.leader.Disk.Probing, c.other.Disk.Probing = stalledWrite, stalledWrite, stalledWrite
}

func (c *testCluster) fetch(_ context.Context, id, _ string) (nodeinfo.Info, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fetches++
	if in := map[string]*nodeinfo.Info{"leader": c.leader, "other": c.other}[id]; in != nil {
		return *in, nil
	}
	return nodeinfo.Info{}, errors.New("no answer")
}

// newTestMonitor returns a monitor that does not run yet.
func newTestMonitor(t *testing.T, fault func(*testCluster)) (*Monitor, *testCluster) {
	c, tasks := &testCluster{leaderChanged: make(chan struct{})}, task.NewGroup()
	c.heal()
	fault(c)
	t.Cleanup(func() { tasks.Stop(); tasks.Wait() })
	return NewMonitor(Config{
		Logger: hclog.NewNullLogger(), Tasks: tasks, Fetch: c.fetch,
		Scale:         func(d time.Duration) time.Duration { return d },
		LeaderChanged: func() <-chan struct{} { return c.leaderChanged },
		Local: func() Local {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.Local
		},
	}), c
}

// pass advances the clock of the bubble.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestVerdicts(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		fault            func(*testCluster)
		after            time.Duration
		want             fsm.HealthCause
		stranded, common bool
	}{
		"a slow election": {
			fault: func(c *testCluster) { c.loseLeader(); c.other.Leader = "" }, after: 14 * time.Second,
		},
		"an endless election": {
			fault: func(c *testCluster) { c.loseLeader(); c.other.Leader = "" }, after: 15 * time.Second,
			want: fsm.CauseNoLeader,
		},
		"the other follower has not missed the dead leader yet": {
			fault: func(c *testCluster) { c.loseLeader(); c.other.LastContact = recentContact }, after: 10 * time.Second,
		},
		"the term of a new leader is being stored": {
			fault: func(c *testCluster) { c.loseLeader(); c.Disk.Pending = time.Second }, after: 10 * time.Second,
		},
		"a cut link": {fault: (*testCluster).loseLeader, after: 2 * time.Second, want: fsm.CauseCutOff, stranded: true},
		"heartbeats arrive, but calls do not get through": {
			fault: func(c *testCluster) { c.leader, c.Status.StateAge = nil, 4*time.Second }, after: 2 * time.Second,
			want: fsm.CauseCutOff, stranded: true,
		},
		"removed while it was down": {
			fault: func(c *testCluster) { c.loseLeader(); c.other.Servers = nil }, after: time.Minute,
		},
		"alone": {
			fault: func(c *testCluster) { c.loseLeader(); c.other = nil }, after: 3 * time.Second, want: fsm.CauseNoQuorum,
		},
		"one slow disk": {fault: func(c *testCluster) { c.Disk = slowDisk }, after: time.Second, want: fsm.CauseDiskSlow},
		"one stalled disk": {
			fault: func(c *testCluster) { c.Disk.Pending = stalledWrite }, after: time.Second, want: fsm.CauseDiskSlow,
		},
		"a single slow append": {fault: func(c *testCluster) { c.Disk.Last = 2 * time.Second }, after: time.Minute},
		"a disk that was slow long ago": {
			fault: func(c *testCluster) { c.Disk = slowDisk; c.Disk.Age = time.Minute }, after: time.Minute,
		},
		"all disks are slow": {
			fault: func(c *testCluster) {
				c.Disk, c.leader.Disk, c.other.Disk, c.Status.StateAge = slowDisk, slowDisk, slowDisk, 6*time.Second
			},
			after: time.Minute,
		},
		"a slow disk that the majority needs": {
			fault: func(c *testCluster) { c.Disk, c.other = slowDisk, nil }, after: time.Minute,
		},
		"a slow disk beside a voter that cannot audit": {
			fault: func(c *testCluster) { c.Disk, c.other.Problem = slowDisk, noAudit }, after: time.Second,
			want: fsm.CauseDiskSlow,
		},
		"a slow disk on the only node that can audit": {
			fault: func(c *testCluster) { c.Disk, c.leader.Problem, c.other.Problem = slowDisk, noAudit, noAudit },
			after: time.Minute,
		},
		"a slow disk beside an earlier release": {
			fault: func(c *testCluster) { c.Disk, c.other.Disk = slowDisk, raftlog.Latency{} }, after: time.Minute,
		},
		"the other disks are full": {
			fault: func(c *testCluster) { c.LastIndex, c.leader.Problem, c.other.Problem = 1, diskFailed, diskFailed },
			after: 2 * time.Second, want: fsm.CauseNoQuorum, stranded: true, common: true,
		},
		"the other disks stall": {
			fault: func(c *testCluster) {
				c.LastIndex, c.leader.Problem, c.other.Problem = 1, diskFailed, diskFailed
				c.leader.Disk.Pending, c.other.Disk.Pending = raftlog.WriteDeadline, raftlog.WriteDeadline
			},
			after: 2 * time.Second, want: fsm.CauseNoQuorum, common: true,
		},
		"all disks stall briefly": {fault: (*testCluster).stallAllDisks, after: stallPatience - troubleInterval},
		"all disks stall":         {fault: (*testCluster).stallAllDisks, after: stallPatience, want: fsm.CauseNoQuorum},
		"stalled disks delay an election": {
			fault: func(c *testCluster) { c.loseLeader(); c.other.Leader, c.other.Disk.Pending = "", stalledWrite },
			after: time.Minute, want: fsm.CauseNoQuorum,
		},
		"far behind": {
			fault: func(c *testCluster) { c.Status.Lagging = true }, after: 5 * time.Second, want: fsm.CauseBehind,
		},
		"all followers are behind": {
			fault: func(c *testCluster) { c.Status.Lagging, c.other.Problem.Cause = true, fsm.CauseBehind },
			after: time.Minute,
		},
		"two nodes cannot audit": {
			fault: func(c *testCluster) { c.Status.Fault, c.other.Problem = noAudit, noAudit }, after: time.Minute,
		},
		"no node can audit": {
			fault: func(c *testCluster) { c.Status.Fault, c.leader.Problem, c.other.Problem = noAudit, noAudit, noAudit },
			after: time.Second, common: true,
		},
		"a start while no node can audit": {
			fault: func(c *testCluster) {
				c.Status.StateAge, c.leader.Problem, c.other.Problem = fsm.UnknownAge, noAudit, noAudit
			},
			after: time.Minute,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, c := newTestMonitor(t, tc.fault)
				m.cfg.Tasks.Go(m.Run)
				pass(tc.after)
				if v := m.Verdict(); v.Fault.Cause != tc.want || v.Stranded != tc.stranded || v.CommonOutage != tc.common {
					t.Errorf("got %+v, want the fault %q, stranded %t, common %t", v, tc.want, tc.stranded, tc.common)
				}
				c.change((*testCluster).heal)
				pass(2 * troubleInterval)
				if v := m.Verdict(); v != (Verdict{}) {
					t.Errorf("after the repair: got %+v, want no fault", v)
				}
			})
		})
	}
}

func TestAHealthyNodeAsksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := newTestMonitor(t, func(*testCluster) {})
		m.cfg.Tasks.Go(m.Run)
		if pass(time.Minute); c.fetches != 0 {
			t.Errorf("got %d calls, want none", c.fetches)
		}
	})
}

func TestAStallOfTheProcessProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newTestMonitor(t, (*testCluster).loseLeader)
		m.examine()
		pass(time.Minute)
		m.examine()
		if p := m.Refusal(t.Context()); p.Exists() {
			t.Errorf("got %+v, want no refusal", p)
		}
	})
}

func TestRefusalsEndBeforeTheNextExamination(t *testing.T) {
	for name, tc := range map[string]struct{ fault, repair func(*testCluster) }{
		"a leader appears":  {(*testCluster).loseLeader, func(c *testCluster) { close(c.leaderChanged) }},
		"the voters return": {func(c *testCluster) { c.loseLeader(); c.other = nil }, (*testCluster).heal},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, c := newTestMonitor(t, tc.fault)
			for range 5 {
				m.examine()
				pass(time.Second)
			}
			before := m.Refusal(t.Context())
			c.change(tc.repair)
			if after := m.Refusal(t.Context()); !before.Exists() || after.Exists() {
				t.Errorf("%s: got %+v and then %+v, want a refusal and then none", name, before, after)
			}
		})
	}
}

func TestASharedStallIsReportedWithoutAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := newTestMonitor(t, (*testCluster).stallAllDisks)
		m.cfg.Tasks.Go(m.Run)
		pass(stallPatience)
		c.change(func(c *testCluster) { c.leader.Problem, c.other.Problem = diskFailed, diskFailed })
		pass(troubleInterval)
		if v := m.Verdict(); v.Health.Cause != fsm.CauseNoQuorum || v.Stranded || !m.SharesDiskFault() {
			t.Errorf("got %+v after the deadline of the writes, want a shared fault that strands no request", v)
		}
	})
}

func TestADiskStaysSlowBetweenTwoWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := newTestMonitor(t, func(c *testCluster) { c.Disk.Pending = 7 * time.Second })
		m.cfg.Tasks.Go(m.Run)
		pass(time.Second)
		c.change(func(c *testCluster) { c.Disk.Last, c.Disk.Pending = 8*time.Second, 0 })
		if pass(troubleInterval); m.Verdict().Fault.Cause != fsm.CauseDiskSlow {
			t.Errorf("got %+v, want a slow disk", m.Verdict())
		}
	})
}

func TestASlowDiskIsHealthyOnlyAfterProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := newTestMonitor(t, func(c *testCluster) { c.Disk = slowDisk })
		m.cfg.Tasks.Go(m.Run)
		pass(time.Second)
		c.change(func(c *testCluster) { c.other = nil })
		pass(time.Second)
		for step := range probationSteps {
			if v := m.Verdict(); v.Fault.Exists() || v.Tolerated.Cause != fsm.CauseDiskSlow {
				t.Fatalf("after %d steps: got %+v, want a slow disk without refusals", step, v)
			}
			c.change(func(c *testCluster) { c.Status.Applied++ })
			pass(slowDisk.Last)
		}
		if v := m.Verdict(); v.Health.Exists() {
			t.Errorf("got %+v, want a healthy node", v)
		}
		c.change(func(c *testCluster) { c.OverdueWrites++ })
		if pass(troubleInterval); m.Verdict().Health.Cause != fsm.CauseDiskSlow {
			t.Errorf("with an overdue write: got %+v, want a slow disk", m.Verdict())
		}
	})
}
