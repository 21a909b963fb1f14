package request

import (
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
)

// MFAResult is the outcome of a login's second factor.
type MFAResult int

// The results.
const (
	MFARequired  MFAResult = iota // the client was asked for passcodes
	MFAAccepted                   // the passcodes were right
	MFAEnrolled                   // they were right, and confirmed a self-enrollment
	MFAWrong                      // a passcode was wrong
	MFAReplayed                   // a passcode had been used
	MFALockedOut                  // the entity had sent too many wrong passcodes
	MFAUnusable                   // a passcode was missing or malformed, or the entity has no secret
	numberOfMFAResults
)

// String returns the name of the result in metrics and audit records.
func (r MFAResult) String() string {
	return [numberOfMFAResults]string{
		"required", "accepted", "enrolled", "wrong", "replayed", "locked_out", "unusable",
	}[r]
}

// mfaCounts counts the results on one node.
type mfaCounts [numberOfMFAResults]atomic.Uint64

// MFA returns the state of multi-factor authentication on the local replica.
func (s ScopeReader) MFA() (t fsm.MFA) {
	s.View(func(v fsm.ScopeView) { t = v.MFA() })
	return t
}

// MFAResults yields how often each result has occurred on this node.
func (n *Node) MFAResults(yield func(MFAResult, uint64) bool) {
	for r := range numberOfMFAResults {
		if !yield(r, n.mfaCounts[r].Load()) {
			return
		}
	}
}

// RecordMFA counts the result of the request's second factor, and adds it to Outcome.MFA, which must
// be set.
func (rq *Context) RecordMFA(r MFAResult) {
	rq.Node.mfaCounts[r].Add(1)
	rq.Outcome.MFA.Result = r.String()
}
