package core

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// A join adds an existing key to a customer. A batch token is not stored, so it cannot join together
// with the key that has created it, and ends instead. An orphan does not name its creator, so a join
// ends all earlier orphans that the key may have made: those that share a policy with the key, and
// those that name any customer.

// The names under which revokedPaths records the joins. There is one name for each policy, so the
// number of entries does not grow with the number of keys.
const (
	joinPrefix = ":join"
	joinOfAny  = joinPrefix + "/any"
	// maxJoinPolicies bounds the entries of one join. Beyond it, the orphans of all policies end.
	maxJoinPolicies = 64
)

// joinOfPolicy returns the name under which the joins of keys with that policy are recorded. It uses
// a digest, because the name of a policy need not be a valid path.
func joinOfPolicy(name string) string {
	sum := sha256.Sum256([]byte(name))
	return joinPrefix + "/" + hex.EncodeToString(sum[:8])
}

func isJoin(e revokedpath.Entry) bool { return strings.HasPrefix(e.Prefix, joinPrefix) }

// RecordJoin ends the orphan batch tokens that the joining tokens may have made.
func (m *Machine) RecordJoin(joining []token.Record) {
	var policies []string
	for i := range joining {
		policies = append(policies, joining[i].Policies...)
	}
	slices.Sort(policies)
	prefixes := []string{joinPrefix}
	policies = slices.Compact(policies)
	if len(policies) <= maxJoinPolicies {
		prefixes = []string{joinOfAny}
		for _, name := range policies {
			prefixes = append(prefixes, joinOfPolicy(name))
		}
	}
	for _, prefix := range prefixes {
		m.RevokedPaths.revoke(revokedpath.Entry{Prefix: prefix, Version: m.StateVersion(), At: m.Meta.At}, m)
	}
}

// batchEndedByJoin reports whether a batch token has ended because its creator has joined a customer
// since. The token would otherwise evade the budget, the locks or the revocation of that customer.
// parent is the budget of the token's parent, if it has one.
func (m *Machine) batchEndedByJoin(b *BatchToken, parent token.BudgetID) bool {
	if b.Budget == 0 && parent != 0 {
		return true
	}
	if table := &m.Tokens.Budgets.Table; b.Budget != 0 && table.NumCustomers() > 0 {
		var buffer [budget.MaxDepth]budget.Budget
		if c := table.AppendChain(buffer[:0], b.Budget, 0).Customer(); c != nil {
			return b.Parent == "" || b.Meta[budget.CustomerKey] != table.Customer(c.ID).Name
		}
	}
	// Only an orphan of the token store without a budget can be affected. A budget shows that the creator
	// has not joined, and the token of a login was not made by a customer's key.
	if b.Parent != "" || b.Budget != 0 || !strings.HasPrefix(b.Path, TokenMount) {
		return false
	}
	if !m.RevokedPaths.Revokes(joinOfAny, b.Issued) {
		return false
	}
	if b.namesCustomer() {
		return true
	}
	return slices.ContainsFunc(b.Policies, func(name string) bool {
		// Nearly all tokens have the default policy, so it counts only if it is the token's sole
		// policy.
		counts := name != policy.Default || len(b.Policies) == 1
		return counts && m.RevokedPaths.Revokes(joinOfPolicy(name), b.Issued)
	})
}

// namesCustomer reports whether the metadata of the token or of its creator name a customer.
func (b *BatchToken) namesCustomer() bool {
	if b.Meta[budget.CustomerKey] != "" {
		return true
	}
	if b.Inherited != nil && b.Inherited.Meta[budget.CustomerKey] != "" {
		return true
	}
	return b.Login.Account.Apply(nil)[budget.CustomerKey] != ""
}

// OnlyJoins returns a table with the joins of p, and with the filters of holders, whose locks a merge keeps.
func (p *revokedPaths) OnlyJoins() (joins revokedPaths) {
	joins.filters.byHolder, joins.filters.byAge = p.filters.byHolder, p.filters.byAge
	for _, e := range p.All() {
		if isJoin(e) {
			joins.Add(e)
		}
	}
	return joins
}

// keepJoins copies the joins that have happened since the snapshot into the restored table.
func (p *revokedPaths) keepJoins(mg *RestoreMerge) {
	p.keep(slices.DeleteFunc(mg.Present.RevokedPaths.All(), func(e revokedpath.Entry) bool {
		return !isJoin(e) || !mg.SnapshotVersion.Before(e.Version)
	}), mg.Restored)
}
