package core

import "github.com/tokengrove/grove/fsm/refusal"

// Traits are the ways in which the machine treats a command differently from others. A command
// declares them with a method Traits; without one, it has the zero traits.
//
// The other optional methods of a command are those of the interfaces Scoped, Namespaced, Authorized, Versioned,
// StaleChecker, ConflictChecker, policyGranter, Grower, Preselector, Pricer, ResultPricer, Wrapper,
// AfterDecoder and FastCommand.
type Traits struct {
	// AnyEpoch applies the command even if its caller's authorisation is outdated.
	AnyEpoch bool
	// Uncharged marks the first of two commands of a request. Only the second one charges the caller.
	Uncharged bool
	// AllowsLocked accepts the command from a locked caller.
	AllowsLocked bool
	// NeedsStoredCaller means that the caller cannot be a batch token.
	NeedsStoredCaller bool
	// RevokesOthers means that the command may revoke tokens other than its caller.
	RevokesOthers bool
	// RelievesBudget marks a remedy for a full memory budget. RevokesOthers implies it.
	RelievesBudget bool
	// OperatesCluster marks a command that runs the cluster or records earlier requests. A standby
	// accepts such a command.
	OperatesCluster bool
	// CopiesTexts marks a FastCommand whose Apply copies every text that it keeps. The decoded command
	// may therefore share memory with its log entry.
	CopiesTexts bool
	// KeptIfNotFound makes a point-in-time restore apply the command's Outcome even if the command was
	// refused with NotFound.
	KeptIfNotFound bool
	// Prechecks marks a command whose Apply has no effect during Machine.Precheck, which therefore runs it.
	Prechecks bool
	// Extra is 0 unless the command stands for several requests.
	Extra ExtraRequests
	// Layer is positive for a command that wraps another one, whose layer must be lower. This fixes
	// the order of wrappers and bounds their depth.
	Layer uint8
}

// ExtraRequests is the number of requests beyond the first for which a command stands. Each costs its
// caller a use and a unit of its budgets. The command is stale if the caller has too few uses.
type ExtraRequests uint32

// ExtraRequestsVersion is the cluster version from which commands may have ExtraRequests.
const ExtraRequestsVersion = 7

// The layers of the commands that wrap another one, from the inside out.
const (
	callerLayer    = 1 // Once or ByBatch
	ResponseLayer  = 2 // Wrap
	namespaceLayer = 3 // InNamespace
	requestLayer   = 4 // ForRequest
)

// TraitsOf returns the traits that c declares.
func TraitsOf(c Command) Traits {
	if t, ok := c.(interface{ Traits() Traits }); ok {
		return t.Traits()
	}
	return Traits{}
}

// RevokesOtherTokens reports whether c may revoke tokens other than its caller.
func RevokesOtherTokens(c Command) bool { return TraitsOf(c).RevokesOthers }

// Authorized is implemented by commands that a token can send.
type Authorized interface {
	Sender() Caller
}

// CallerOf returns the caller of c, the zero Caller for the system.
func CallerOf(c Command) Caller {
	if a, ok := c.(Authorized); ok {
		return a.Sender()
	}
	return Caller{}
}

// Versioned is implemented by commands that not every cluster version accepts.
type Versioned interface {
	Needs() Requirement
}

// Requirement is the cluster version that a command needs, with the reason of its refusal below
// that version. The version is the only argument of the refusal.
type Requirement struct {
	version     uint32
	unsupported refusal.Reason
}

// Since returns the Requirement of a command that exists from version on. Below that version, the
// command is refused with the reason unsupported.
func Since(version uint32, unsupported refusal.Reason) Requirement {
	return Requirement{version, unsupported}
}

// StaleChecker is implemented by commands that rely on more than the caller's policies.
type StaleChecker interface {
	// Stale reports whether state that the command was built from has changed after epoch.
	Stale(m *Machine, epoch uint64) bool
}

// ConflictChecker is implemented by commands that depend on state that the proposer has read.
type ConflictChecker interface {
	// Conflicts reports whether that state has changed.
	Conflicts(m *Machine) bool
}

// policyGranter is implemented by commands whose response warns about policies that do not exist.
type policyGranter interface {
	grantedPolicies() []string
}

// Grower is implemented by every command with which a client can enlarge the state without a small
// fixed bound. A new feature joins the budget with this method and Area.Memory.
type Grower interface {
	// Growth classifies the command. It runs only while the budget or a namespace is full.
	Growth(m *Machine) Growth
}

// Preselector is implemented by commands with a filter that a replica can prepare.
type Preselector interface {
	Preselection() PreselectionRequest
}

// Pricer is implemented by commands that set their own cost; see CostOf.
type Pricer interface {
	Price() uint64
}

// ResultPricer is implemented by commands whose final cost follows from their result.
type ResultPricer interface {
	PriceOf(m *Machine, r Result) uint64
}

// Wrapper is implemented by commands that contain another one.
type Wrapper interface {
	// Wrapped returns the inner command, nil if there is none.
	Wrapped() Command
}

// Innermost returns c without its wrappers.
func Innermost(c Command) Command {
	for {
		w, ok := c.(Wrapper)
		if !ok || w.Wrapped() == nil {
			return c
		}
		c = w.Wrapped()
	}
}

// AfterDecoder is implemented by commands that wrap another one or need validation.
type AfterDecoder interface {
	// AfterDecode completes a decoded command. An error stops the replica.
	AfterDecode(InnerDecoder) error
}
