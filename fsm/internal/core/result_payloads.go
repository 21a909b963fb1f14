package core

import (
	"encoding/base64"
	"fmt"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
)

// The commands below return one of four payloads, for which the plain fields of a Result have no
// room. Each payload has a constructor and an accessor here. Only package undo has another use for
// Result.Report. The encodings are in the state and on the wire between releases: never change one.
//
//	command                   payload            Result.Report
//	RevokeByFilter, Offboard  RevocationReport   CBOR
//	UseToken, SpendBudget     budget.Chain       Chain.Encode in base64, without padding
//	ImportKeys                []ImportOutcome    one byte for each
//	WriteSecret               custom metadata    binding ‖ sealed value

// RevocationResult is the inverse of Result.RevocationReport.
func RevocationResult(report *RevocationReport) Result {
	encoded, err := encMode.Marshal(report)
	if err != nil {
		panic(fmt.Sprintf("a report that cannot be encoded: %v", err))
	}
	return Result{Count: report.Matched, Report: string(encoded)}
}

// RevocationReport decodes the report of an applied RevokeByFilter or Offboard. A holder's revocation
// or lock has one only with FiltersMerged.
func (r *Result) RevocationReport() (report RevocationReport, err error) {
	err = DecMode.Unmarshal([]byte(r.Report), &report)
	return report, err
}

func budgetsResult(chain budget.Chain) Result {
	return Result{Report: base64.RawStdEncoding.EncodeToString(chain.Encode())}
}

// Budgets returns the budgets of the caller after a UseToken or a SpendBudget, nil if it has none.
func (r *Result) Budgets() budget.Chain {
	if r.Report == "" {
		return nil
	}
	data, err := base64.RawStdEncoding.DecodeString(r.Report)
	if err != nil {
		return nil
	}
	return budget.DecodeChain(data)
}

// ImportOutcome is what an import has done with one key. The numbers are on disk: never reuse one.
type ImportOutcome byte

// The outcomes. Only KeyImported changes the state.
const (
	KeyImported ImportOutcome = 1
	KeyExists   ImportOutcome = 2 // it is alive
	KeyEnded    ImportOutcome = 3 // it was imported before, and has been revoked or has expired since
	KeyExpired  ImportOutcome = 4 // its expiry is in the past
)

// ImportResult is the inverse of Result.ImportOutcomes.
func ImportResult(outcomes []ImportOutcome) Result { return Result{Report: string(outcomes)} }

// ImportOutcomes returns the outcome for each key that an ImportKeys has handled, in their order.
func (r *Result) ImportOutcomes() []ImportOutcome { return []ImportOutcome(r.Report) }

// SecretResult is the inverse of Result.WrittenSecret. Report holds only the custom metadata of the
// secret, because the number and the times of the version fit into plain fields.
func SecretResult(written, custom *kv.Version) Result {
	r := Result{Count: written.Number, Report: custom.Binding + custom.Sealed}
	if written.Deletion != 0 {
		r.Granted = written.Deletion.Sub(written.Created)
	}
	return r
}

// WrittenSecret returns the number and the times of the version that a WriteSecret has added, and the
// custom metadata of the secret, whose Sealed is empty if there is none.
func (r *Result) WrittenSecret() (written, custom kv.Version) {
	written = kv.Version{Number: r.Count, Created: r.At}
	if r.Granted != 0 {
		written.Deletion = r.At.Add(r.Granted)
	}
	if len(r.Report) > kv.BindingBytes {
		custom.Binding, custom.Sealed = r.Report[:kv.BindingBytes], r.Report[kv.BindingBytes:]
	}
	return written, custom
}

// RevocationReport describes a revocation. The CBOR keys are on disk: never reuse one.
type RevocationReport struct {
	Matched  uint64            `cbor:"1,keyasint"` // tokens that were selected directly
	Tokens   uint64            `cbor:"2,keyasint"` // including their descendants
	ByPath   map[string]uint64 `cbor:"3,keyasint"`
	ByPolicy map[string]uint64 `cbor:"4,keyasint"`
	// Truncated reports that ByPath or ByPolicy has only the most frequent names.
	Truncated bool `cbor:"5,keyasint,omitempty"`
	// Leases counts the leases by the path of their mount.
	Leases map[string]uint64 `cbor:"6,keyasint"`
	// LeasesUncounted reports that the cluster has too many leases to count them in Apply.
	LeasesUncounted bool          `cbor:"7,keyasint,omitempty"`
	Sample          []ListedToken `cbor:"8,keyasint,omitempty"` // oldest first
	IncludesCaller  bool          `cbor:"9,keyasint,omitempty"`
	RootTokens      uint64        `cbor:"10,keyasint,omitempty"`
	// Certificates counts the certificates that end with the tokens and leases, unless
	// LeasesUncounted is set.
	Certificates uint64 `cbor:"11,keyasint,omitempty"`
	// FiltersMerged reports that the revocation has also ended old batch tokens that do not match, because
	// it exceeded MaxRevokedFilterCost. Since BatchFilterVersion.
	FiltersMerged bool `cbor:"12,keyasint,omitempty"`
}

// MaxReportSample bounds RevocationReport.Sample. A change needs a new ClusterVersion.
const MaxReportSample = 10

// ListedToken is a token with its place in the forest. The CBOR keys are on disk: never reuse one.
type ListedToken struct {
	Record   token.Record   `cbor:"1,keyasint"`
	Parent   token.Accessor `cbor:"2,keyasint,omitempty"`
	Children uint64         `cbor:"3,keyasint,omitempty"`
	LastUsed token.Instant  `cbor:"4,keyasint,omitempty"`
	Locks    []string       `cbor:"5,keyasint,omitempty"` // names
	// EarlierEnd is the deadline of an ancestor if it precedes that of the token, and otherwise 0.
	EarlierEnd token.Instant `cbor:"6,keyasint,omitempty"`
}
