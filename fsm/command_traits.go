package fsm

import "github.com/tokengrove/grove/fsm/refusal"

// traits are the ways in which the machine treats a command differently from others. A command
// declares them with a method "traits"; without one, it has the zero traits.
//
// The other optional methods of a command are those of the interfaces authorized, versioned,
// staleChecker, conflictChecker, policyGranter, grower, preselector, wrapper, afterDecoder and
// fastCommand.
type traits struct {
	anyEpoch          bool // an outdated authorisation does not make it stale
	uncharged         bool // it is the first of two commands of a request; the second one is charged
	allowsLocked      bool // a locked caller may send it
	needsStoredCaller bool // a batch token cannot be its caller
	revokesOthers     bool // it may revoke tokens other than its caller
	relievesBudget    bool // it is a remedy for a full memory budget, as revokesOthers implies
	extra             ExtraRequests
	// layer is positive for a command that wraps another one, whose layer must be lower. This fixes
	// the order of wrappers and bounds their depth.
	layer uint8
}

// ExtraRequests is the number of requests beyond the first for which a command stands. Each costs its
// caller a use and a unit of its budgets. The command is stale if the caller has too few uses.
type ExtraRequests uint32

// The layers of the commands that wrap another one, from the inside out.
const (
	callerLayer   = 1 // Once or ByBatch
	responseLayer = 2 // Wrap
	requestLayer  = 3 // ForRequest
)

func traitsOf(c Command) traits {
	if t, ok := c.(interface{ traits() traits }); ok {
		return t.traits()
	}
	return traits{}
}

// RevokesOtherTokens reports whether c may revoke tokens other than its caller.
func RevokesOtherTokens(c Command) bool { return traitsOf(c).revokesOthers }

// authorized is implemented by commands that a token can send.
type authorized interface {
	caller() Caller
}

// callerOf returns the caller of c, the zero Caller for the system.
func callerOf(c Command) Caller {
	if a, ok := c.(authorized); ok {
		return a.caller()
	}
	return Caller{}
}

// versioned is implemented by commands that not every cluster version accepts.
type versioned interface {
	needs() requirement
}

// requirement is the cluster version that a command needs, with the reason of its refusal below
// that version. The version is the only argument of the refusal.
type requirement struct {
	version     uint32
	unsupported refusal.Reason
}

// staleChecker is implemented by commands that rely on more than the caller's policies.
type staleChecker interface {
	// stale reports whether state that the command was built from has changed after epoch.
	stale(m *Machine, epoch uint64) bool
}

// conflictChecker is implemented by commands that depend on state that the proposer has read.
type conflictChecker interface {
	// conflicts reports whether that state has changed.
	conflicts(m *Machine) bool
}

// policyGranter is implemented by commands whose response warns about policies that do not exist.
type policyGranter interface {
	grantedPolicies() []string
}

// grower is implemented by every command with which a client can enlarge the state without a small
// fixed bound. A new feature joins the budget with this method and area.memory.
type grower interface {
	// growth classifies the command. It runs only while the budget is full.
	growth(m *Machine) growth
}

// preselector is implemented by commands with a filter that a replica can prepare.
type preselector interface {
	preselection() PreselectionRequest
}

// wrapper is implemented by commands that contain another one.
type wrapper interface {
	// unwrap returns the inner command, nil if there is none.
	unwrap() Command
}

// afterDecoder is implemented by commands that wrap another one or need validation.
type afterDecoder interface {
	// afterDecode completes a decoded command. An error stops the replica.
	afterDecode() error
}
