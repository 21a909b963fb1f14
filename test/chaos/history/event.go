package history

import "time"

// Event is one fault. It lasts from just before the injection until the affected nodes have
// recovered, which means that they answer and know a leader.
type Event struct {
	Kind string `json:"kind"` // "kill", "pause", "partition", …
	// Nodes are the nodes that the fault hit.
	Nodes []int `json:"nodes,omitempty"` // indices into Header.Nodes
	// Leader is set if one of them led when the fault began.
	Leader bool `json:"leader,omitempty"`
	// Cut are the nodes that may answer with errors meanwhile, because they are down, paused or
	// without a majority. If two of three nodes are killed, Cut contains all three.
	Cut    []int         `json:"cut,omitempty"`
	From   time.Duration `json:"from"`
	To     time.Duration `json:"to"`
	Detail string        `json:"detail,omitempty"`
	// Injected and Healed are the ends of the injection and of the healing; 0 if they are not recorded.
	Injected time.Duration `json:"injected,omitempty"`
	Healed   time.Duration `json:"healed,omitempty"`
	// Healing is the start of the healing, until which the fault has its full effect.
	Healing time.Duration `json:"healing,omitempty"`
	// Spell is set for a sickness, which lasts while other faults happen.
	Spell bool `json:"spell,omitempty"`
	// Shift is how far the clocks of a majority are ahead meanwhile; negative: behind.
	Shift time.Duration `json:"shift,omitempty"`
	// Slow are the nodes of Cut that have a majority together with a sick node. They must serve within Patience.
	Slow     []int         `json:"slow,omitempty"`
	Patience time.Duration `json:"patience,omitempty"`
	// Voters are the nodes that voted when the fault began, in a layout with zones.
	Voters []int `json:"voters,omitempty"`
}

// IdlePhase is a time in which the clients send no requests.
type IdlePhase struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
	// Quiesced is set if the log stood still for longer than a leader waits before it quiesces.
	Quiesced bool `json:"quiesced,omitempty"`
}

// Row is one live token that the audit found after all faults were healed.
type Row struct {
	Node     int    `json:"node"` // the node that was queried
	Token    Token  `json:"token"`
	Accessor string `json:"accessor"`
	Left     int32  `json:"left,omitempty"`
	Orphan   bool   `json:"orphan,omitempty"`
}

// Audit is the state of all nodes at the end of a run.
type Audit struct {
	// At is the start of the audit. All operations had returned before.
	At time.Duration `json:"at"`
	// Listed is the time when the last node had listed its tokens. Tokens may expire between At and
	// Listed.
	Listed time.Duration `json:"listed,omitempty"`
	// Live has the accessors of all live tokens for each node, without the root token.
	Live [][]string `json:"live"`
	// Strangers are live tokens that the run did not create.
	Strangers []string `json:"strangers,omitempty"`
	Rows      []Row    `json:"rows"`
	// Users are the accounts in the outside system of the plugin, after the time that their revocations may need.
	Users []OutsideUser `json:"users,omitempty"`
}

// OutsideUser is an account that the plugin has made.
type OutsideUser struct {
	Name string `json:"name"`
	// Item is the ID of its OutsideUsers, and Request tells the requests of that item apart.
	Item    uint64 `json:"item"`
	Request int    `json:"request"`
	// Leased reports a live lease, and Listed an unanswered intent.
	Leased bool `json:"leased,omitempty"`
	Listed bool `json:"listed,omitempty"`
}

// Header describes the run.
type Header struct {
	Target   string        `json:"target"`
	Seed     uint64        `json:"seed"`
	Nodes    []string      `json:"nodes"`
	Duration time.Duration `json:"duration"`
	// Skew is the maximum difference between the times by which two nodes judge deadlines in this run.
	Skew time.Duration `json:"skew"`
	// StaleAge is the max_stale_age of the nodes.
	StaleAge time.Duration `json:"stale_age"`
	// Spells is set if the run has sick spells and probes.
	Spells bool `json:"spells,omitempty"`
	// Layout places the nodes. A run with zones has probes too.
	Layout Layout `json:"layout,omitzero"`
}

// History is the record of a run. Operations are ordered by their return.
type History struct {
	Header     Header
	Operations []Operation
	Events     []Event
	Probes     []Probe
	IdlePhases []IdlePhase
	Usage      []Usage
	Audit      *Audit // nil if the run ended before the audit
}
