package health

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// starve lets this node lag for want of processor time, beside voters that have enough.
func (c *testCluster) starve() {
	c.Processors, c.Status.StateAge = Processors{Wait: 80 * time.Millisecond, Used: 0.1}, 4*time.Second
	c.leader.ProcessorWait, c.other.ProcessorWait = time.Millisecond, time.Millisecond
}

func TestAStarvedNodeIsUnhealthyUntilItHasProcessorTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, c := newTestMonitor(t, (*testCluster).starve)
		m.cfg.Tasks.Go(m.Run)
		for _, step := range []struct {
			name   string
			change func(*testCluster)
			want   fsm.HealthCause
		}{
			{"it lags", func(*testCluster) {}, fsm.CauseBehind},
			{"one read is lucky", func(c *testCluster) { c.Status.StateAge = time.Second }, fsm.CauseBehind},
			{"it misses the answers", func(c *testCluster) { c.leader, c.other = nil, nil }, fsm.CauseBehind},
			{"it gets processor time", (*testCluster).heal, ""},
			{"it has little, but does not lag", func(c *testCluster) { c.starve(); c.Status.StateAge = time.Second }, ""},
		} {
			c.change(step.change)
			pass(2 * idleInterval)
			if v := m.Verdict(); v.Health.Cause != step.want || v.Tolerated != v.Health || v.Fault.Exists() {
				t.Errorf("%s: got %+v, want the cause %q without refusals", step.name, v, step.want)
			}
		}
	})
}

func TestWhatIsNoStarvation(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testCluster){
		"a lag with enough processors": func(c *testCluster) { c.Processors.Wait = starvedWait - 1 },
		"a node at its full speed":     func(c *testCluster) { c.Processors.Used = 1 },
		"a start":                      func(c *testCluster) { c.Status.StateAge = fsm.UnknownAge },
		"a single node":                func(c *testCluster) { c.Status.Servers = c.Status.Servers[:1] },
		"only an idle voter is faster": func(c *testCluster) { c.leader.ProcessorWait = starvedWait },
		"the quorum needs it":          func(c *testCluster) { c.other = nil },
		"a faster node cannot serve":   func(c *testCluster) { c.other.Problem = noAudit },
		"beside an earlier release":    func(c *testCluster) { c.leader.ProcessorWait, c.other.ProcessorWait = 0, 0 },
	} {
		synctest.Test(t, func(t *testing.T) {
			m, _ := newTestMonitor(t, func(c *testCluster) { c.starve(); change(c) })
			m.cfg.Tasks.Go(m.Run)
			if pass(time.Minute); m.Verdict().Tolerated.Exists() {
				t.Errorf("%s: got %+v, want no starvation", name, m.Verdict())
			}
		})
	}
}
