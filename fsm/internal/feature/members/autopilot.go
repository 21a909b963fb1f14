package members

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Autopilot configures the leader's automatic management of servers. It is replicated, so that
// every leader uses the same settings. Names and defaults are those of Vault.
type Autopilot struct {
	// CleanupDeadServers removes dead servers from the Raft configuration.
	CleanupDeadServers bool `cbor:"1,keyasint,omitempty"`
	// LastContactThreshold is the longest time without contact for a healthy server.
	LastContactThreshold time.Duration `cbor:"2,keyasint"`
	// DeadServerLastContactThreshold is the time without contact after which a server is dead.
	DeadServerLastContactThreshold time.Duration `cbor:"3,keyasint"`
	// MaxTrailingLogs is the largest number of log entries that a healthy server may be behind.
	MaxTrailingLogs uint64 `cbor:"4,keyasint"`
	// MinQuorum is the number of voters that a clean-up always leaves.
	MinQuorum uint64 `cbor:"5,keyasint,omitempty"`
	// ServerStabilizationTime is the time for which a new server must be healthy before it becomes
	// a voter.
	ServerStabilizationTime time.Duration `cbor:"6,keyasint"`
}

// leastMinQuorum is the smallest MinQuorum that CleanupDeadServers allows.
const leastMinQuorum = 3

// DefaultAutopilot returns the settings that apply until PutAutopilot changes them.
func DefaultAutopilot() Autopilot {
	return Autopilot{
		LastContactThreshold: 10 * time.Second, DeadServerLastContactThreshold: 24 * time.Hour,
		MaxTrailingLogs: 1000, ServerStabilizationTime: 10 * time.Second,
	}
}

func (a *Autopilot) check() error {
	switch {
	case a.LastContactThreshold <= 0 || a.DeadServerLastContactThreshold <= 0:
		return refusal.New(refusal.AutopilotThreshold)
	case a.ServerStabilizationTime < 0:
		return refusal.New(refusal.AutopilotStabilizationTime)
	case a.CleanupDeadServers && a.MinQuorum < leastMinQuorum:
		return refusal.New(refusal.AutopilotMinQuorum, leastMinQuorum, a.CleanupDeadServers, a.MinQuorum)
	}
	return nil
}

// Autopilot returns the autopilot configuration.
func (ms *Membership) Autopilot() Autopilot { return ms.autopilot }

// PutAutopilot changes the autopilot configuration. Nil fields stay as they are.
type PutAutopilot struct {
	Caller                         core.Caller    `cbor:"1,keyasint,omitzero"`
	CleanupDeadServers             *bool          `cbor:"2,keyasint,omitempty"`
	LastContactThreshold           *time.Duration `cbor:"3,keyasint,omitempty"`
	DeadServerLastContactThreshold *time.Duration `cbor:"4,keyasint,omitempty"`
	MaxTrailingLogs                *uint64        `cbor:"5,keyasint,omitempty"`
	MinQuorum                      *uint64        `cbor:"6,keyasint,omitempty"`
	ServerStabilizationTime        *time.Duration `cbor:"7,keyasint,omitempty"`
}

func (*PutAutopilot) Kind() core.Kind                      { return KindPutAutopilot }
func (*PutAutopilot) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*PutAutopilot) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }
func (c *PutAutopilot) Sender() core.Caller                { return c.Caller }

// Apply changes nothing if the resulting configuration is invalid.
func (c *PutAutopilot) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	a := Of(m).autopilot
	core.SetIfPresent(&a.CleanupDeadServers, c.CleanupDeadServers)
	core.SetIfPresent(&a.LastContactThreshold, c.LastContactThreshold)
	core.SetIfPresent(&a.DeadServerLastContactThreshold, c.DeadServerLastContactThreshold)
	core.SetIfPresent(&a.MaxTrailingLogs, c.MaxTrailingLogs)
	core.SetIfPresent(&a.MinQuorum, c.MinQuorum)
	core.SetIfPresent(&a.ServerStabilizationTime, c.ServerStabilizationTime)
	if err := a.check(); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	Of(m).autopilot, Of(m).autopilotSet = a, true
	return core.Result{}
}

// restoreAutopilot sets the autopilot configuration from its only row.
func (ms *Membership) restoreAutopilot(a Autopilot) error {
	if ms.autopilotSet {
		return fmt.Errorf("a second configuration of the autopilot")
	}
	ms.autopilot, ms.autopilotSet = a, true
	return nil
}
