package fsm

import (
	"encoding/base64"
	"fmt"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/kv"
)

// Four commands return more than the plain fields of a Result hold. Each has a constructor and an
// accessor here, and no other code reads or writes Result.Report. The encodings are in the state and
// on the wire between releases: never change one.
//
//	command                   payload            Result.Report
//	RevokeByFilter, Offboard  RevocationReport   CBOR
//	UseToken, SpendBudget     budget.Chain       Chain.Encode in base64, without padding
//	ImportKeys                []ImportOutcome    one byte for each
//	WriteSecret               custom metadata    binding ‖ sealed value

func revocationResult(report *RevocationReport) Result {
	encoded, err := encMode.Marshal(report)
	if err != nil {
		panic(fmt.Sprintf("a report that cannot be encoded: %v", err))
	}
	return Result{Count: report.Matched, Report: string(encoded)}
}

// RevocationReport decodes the report of an applied RevokeByFilter or Offboard.
func (r *Result) RevocationReport() (report RevocationReport, err error) {
	err = decMode.Unmarshal([]byte(r.Report), &report)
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

func importResult(outcomes []ImportOutcome) Result { return Result{Report: string(outcomes)} }

// ImportOutcomes returns the outcome for each key that an ImportKeys has handled, in their order.
func (r *Result) ImportOutcomes() []ImportOutcome { return []ImportOutcome(r.Report) }

// secretResult is the inverse of Result.WrittenSecret. Only the metadata of the secret need Report.
func secretResult(written, custom *kv.Version) Result {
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
