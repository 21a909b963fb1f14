package history

import "time"

// ProbeInterval is the time between two probes of a node's service, and between two of its health.
const ProbeInterval = 250 * time.Millisecond

// ProbeKind is the question that a probe asks.
type ProbeKind string

// The kinds of probe.
const (
	// ServiceProbe is a write followed by a consistent read.
	ServiceProbe ProbeKind = "service"
	// ReadProbe is a consistent read alone.
	ReadProbe ProbeKind = "read"
	// HealthProbe reads sys/health.
	HealthProbe ProbeKind = "health"
	// LocalHealthProbe reads sys/health at a local listener.
	LocalHealthProbe ProbeKind = "local-health"
	// ToleranceProbe reads the failure tolerance from the autopilot's state.
	ToleranceProbe ProbeKind = "tolerance"
)

// Probe is one observation of a node. Unlike an operation, it does not wait for the previous one, so the
// probes of a node that hangs are as many as those of any other.
type Probe struct {
	Kind      ProbeKind     `json:"kind"`
	Node      int           `json:"node"`
	Invoke    time.Duration `json:"invoke"`
	Return    time.Duration `json:"return"`
	Failure   string        `json:"failure,omitempty"` // "" after a success
	Tolerance int           `json:"tolerance,omitempty"`
	Voters    []int         `json:"voters,omitempty"` // in the answer with the tolerance
	Term      uint64        `json:"term,omitempty"`   // of the leader in that answer; 0 if it names none
}
