package arch

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"
)

// sharedResult is a result of a scope's view through which code could assign to the state.
type sharedResult struct {
	reason string
	copied string // the case of BenchmarkCopy in fsm/internal/view
}

// The times in nanoseconds, on one core of the same machine:
//
//	go test -run xxx -bench 'Copy$' ./fsm/internal/view
//	go test -run xxx -bench 'Handler/lookup-self' ./httpapi
var copyTimes = map[string]int{
	"accounts": 750, "audit": 140, "filter": 36_000, "groups": 300, "leases": 2100, "mount": 160, "namespaces": 9800,
	"table": 6200,
}

const requestTime = 7600

var sharedResults = map[string]sharedResult{
	"Scope.Audit":      {"every request reads the devices", "audit"},
	"Scope.Namespaces": {"every request reads the tree; only the root namespace gets no copy", "namespaces"},

	"MountTable.Get":        {"every request to a mount reads its tuning", "mount"},
	"MountTable.Containing": {"every request to a mount reads its tuning", "mount"},
	"MountPaths.Get":        {"MountTable.Get calls it", "mount"},
	"Identities.Groups":     {"each request with a templated policy reads all groups of its entity", "groups"},
	"Leases.Scan":           {"a list visits each row, and keeps few", "leases"},
	"FrozenScope.Accounts":  {"a list visits each customer, and keeps few", "accounts"},
	"Tokens.LockFilter":     {"only parsing can copy a filter; only the root namespace has one", "filter"},

	// These results are whole tables, which their users read after the view has ended.
	"Rules.PolicyTable":      {"only the root namespace gets no copy", "table"},
	"Rules.RoleTable":        {"only the root namespace gets no copy", "table"},
	"MountTable.ByPath":      {"the mounts", "table"},
	"MountTable.Storage":     {"the storage of a mount", "table"},
	"Scope.AuthorityStores":  {"the storage of mounts", "table"},
	"CubbyholeStore.Get":     {"the storage of a token", "table"},
	"Certificates.View":      {"the certificates; only the root namespace gets any", "table"},
	"Scope.MFA":              {"the methods, enforcements and secrets", "table"},
	"Scope.Plugins":          {"the catalog", "table"},
	"Scope.Rotations":        {"the rotated keys; only the root namespace gets any", "table"},
	"FrozenScope.Identities": {"the groups", "table"},
	"FrozenScope.Search":     {"the tables that a search reads", "table"},
}

// builtResults lists the methods that decode or assemble their result for each call, and so need no copy.
// TestAssigningToResultsChangesNothing in package view overwrites the results of those of a Scope.
var builtResults = []string{
	"FrozenScope.CeilingTokens", "FrozenScope.Descendants", "FrozenScope.TokenCounts", "FrozenScope.TokensWithLogin",
	"FrozenScope.TokensWithoutProof",
	"Offers.Get", "Tickets.Find", "Tickets.Request", "Tickets.Requests",
	"Identities.Entity", "Identities.EntityByAlias", "Identities.EntityByAliasID", "Identities.EntityByName",
	"Identities.Find", "Identities.OfToken", "Identities.Preview",
	"Rates.Config",
	"Scope.BatchRecord", "Scope.ContainmentOfAccount", "Scope.Lookup", "Scope.LookupAccessor", "Scope.LookupBelow",
	"Scope.LookupCaller", "Scope.Owner", "Scope.ProvenOwner", "Scope.QuotaExcess", "Scope.UnknownOwners", "Scope.Usage",
	"Scope.UsageOf",
	"TokenBudgets.Chain", "TokenBudgets.CheckCustomerKey", "TokenBudgets.OwnChain",
	"Tokens.Chain", "Tokens.ContainmentsOf", "Tokens.LimitSources", "Tokens.Lineage", "Tokens.Locks", "Tokens.OwnTokens",
	"Tokens.PendingDeaths", "Tokens.Root", "Tokens.UnsettledChildren",
}

// TestViewsReturnCopies: a method of a scope that returns a reference copies it, or a
// benchmark shows that the copy would cost over 1% of a request.
func TestViewsReturnCopies(t *testing.T) {
	inView := func(f *file) bool { return f.dir() == viewLayer && !f.isTest() }
	functions := typedFunctions(t, coreImporter(t), builtPackages(t, inView)[viewLayer])
	var uncopied []string
	for _, fn := range functions {
		if name := scopeMethodName(fn); name != "" && returnsReference(fn) && !callsCopy(fn) {
			uncopied = append(uncopied, name)
		}
	}
	slices.Sort(uncopied)
	for _, name := range uncopied {
		if _, shared := sharedResults[name]; shared == slices.Contains(builtResults, name) {
			t.Errorf("%s may return a part of the state: call copyOf, or list it in sharedResults or builtResults", name)
		}
	}
	for _, name := range slices.AppendSeq(slices.Clone(builtResults), maps.Keys(sharedResults)) {
		if !slices.Contains(uncopied, name) {
			t.Errorf("%s needs no entry", name)
		}
	}
	for name, shared := range sharedResults {
		if cost := copyTimes[shared.copied]; cost*100 <= requestTime {
			t.Errorf("%s: a copy takes %d of a request's %d ns, so return one", name, cost, requestTime)
		}
	}
}

// scopeMethodName returns a name such as "Tokens.Chain" for an exported method of a scope or of its readers.
func scopeMethodName(fn *typedFunc) string {
	receiver := fn.Signature().Recv()
	if receiver == nil || !fn.Exported() {
		return ""
	}
	_, name, _ := strings.Cut(qualifiedName(receiver.Type()), viewLayer+".")
	if slices.Contains([]string{"Cluster", "FrozenCluster", "Past", "LeaseQuotas", "Maintenance", "Membership"}, name) {
		return ""
	}
	return name + "." + fn.Name()
}

// returnsReference reports whether a caller can get from fn a pointer to a struct with exported fields, or a struct
// with a reference in such a field. The readers of package view are judged by their own methods.
func returnsReference(fn *typedFunc) (found bool) {
	r := reach{seen: map[string]bool{}, visit: func(t types.Type, _ string) bool {
		name := qualifiedName(t)
		_, isBasic := t.Underlying().(*types.Basic)
		if isBasic || !strings.HasPrefix(name, module+"/") || strings.HasPrefix(name, module+"/"+viewLayer+".") {
			return strings.HasPrefix(name, "iter.")
		}
		found = found || slices.ContainsFunc(fieldsOf(t), func(f *types.Var) bool {
			return f.Exported() && (isPointer(t) || isReference(f.Type()))
		})
		return true
	}}
	r.fromCall(fn.Signature(), "")
	return found
}

func callsCopy(fn *typedFunc) bool {
	for n := range ast.Preorder(fn.decl) {
		if call, ok := n.(*ast.CallExpr); ok {
			name := types.ExprString(call.Fun)
			if strings.HasPrefix(name, "copyOf") || name == "policyIn" || name == "roleIn" {
				return true
			}
		}
	}
	return false
}
