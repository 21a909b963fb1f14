package core_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/kv"
)

// TestPayloadsKeepTheirBytes: nodes of two releases exchange results, and store them for repeats.
func TestPayloadsKeepTheirBytes(t *testing.T) {
	report := core.RevocationReport{Matched: 1, Tokens: 2, ByPath: map[string]uint64{"a": 2}}
	chain := budget.Chain{{ID: 1, Limits: budget.Limits{Requests: 9, Tokens: 3}, Spent: 2, Tokens: 1}}
	outcomes := []core.ImportOutcome{core.KeyImported, core.KeyExpired}
	binding := strings.Repeat("b", kv.BindingBytes)
	versions := [2]kv.Version{{Number: 3, Deletion: 5}, {Binding: binding, Sealed: "sealed"}}
	for _, tc := range []struct {
		result  core.Result
		bytes   string
		payload any
		decode  func(r *core.Result) any
	}{
		{core.RevocationResult(&report), "\xa5\x01\x01\x02\x02\x03\xa1aa\x02\x04\xf6\x06\xf6", report, func(r *core.Result) any {
			decoded, _ := r.RevocationReport()
			return decoded
		}},
		{core.BudgetsResult(chain), "AQkDAAIAAQ", chain, func(r *core.Result) any { return r.Budgets() }},
		{core.ImportResult(outcomes), "\x01\x04", outcomes, func(r *core.Result) any { return r.ImportOutcomes() }},
		{core.SecretResult(&versions[0], &versions[1]), binding + "sealed", versions, func(r *core.Result) any {
			written, custom := r.WrittenSecret()
			return [2]kv.Version{written, custom}
		}},
	} {
		if tc.result.Report != tc.bytes {
			t.Errorf("%T: got the bytes %q, want %q", tc.payload, tc.result.Report, tc.bytes)
		}
		if got := tc.decode(&tc.result); !reflect.DeepEqual(got, tc.payload) {
			t.Errorf("decoded %+v, want %+v", got, tc.payload)
		}
	}
}
