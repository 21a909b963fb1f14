// Package policyusage finds in audit files which rules of a policy were used.
//
// Contract: package acl makes all decisions, with the present policies and entities. The narrower policy allows
// nothing that the present one refuses, alone or together with other policies.
package policyusage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// Reader decodes the data at a path of the API, and reports whether it exists.
type Reader func(path string, into any) (found bool, err error)

// Query names a policy.
type Query struct {
	Name  string
	Draft *policy.Policy // may be nil
	Nodes []string       // the members of the cluster
	Now   time.Time
	Read  Reader
	// Namespace has the policy, and Read reads there. Its path ends in a slash. The zero value is the root namespace.
	Namespace audit.Namespace
}

// Usage is the result of Analyze.
type Usage struct {
	Requests int `json:"requests"` // of holders
	auditlog.Period
	// Unexplained counts the requests that were allowed then, and that the present policies and entities do not allow.
	Unexplained int    `json:"unexplained"`
	Rules       []Rule `json:"rules"`
	Narrower    string `json:"narrower_policy"`
	Draft       *Draft `json:"draft,omitempty"`

	// Inconclusive reports that the files are damaged, lack records or a whole node, or have no request of a holder.
	Inconclusive bool           `json:"inconclusive"`
	Gaps         []auditlog.Gap `json:"gaps"`
	Warnings     []string       `json:"warnings"`
}

// Rule tells how one rule was used. The requests of a deny are those that it has refused.
type Rule struct {
	Path     string   `json:"path"`
	Used     []string `json:"used"`
	Unused   []string `json:"unused"`
	Requests int      `json:"requests"`
	auditlog.Period
	Examples []string `json:"examples"` // the first paths in alphabetical order

	used policy.Capability
	last int // the number of the last request that counts
}

// Draft lists the allowed requests that a draft would or might refuse.
type Draft struct {
	Refused   int       `json:"refused"`
	Uncertain int       `json:"uncertain"`
	Refusals  []Refusal `json:"refusals"`
}

// Refusal counts equal requests.
type Refusal struct {
	Operation string `json:"operation"`
	Path      string `json:"path"`
	Certain   bool   `json:"certain"`
	Reason    string `json:"reason"`
	Requests  int    `json:"requests"`
	Caller    string `json:"caller"` // of the last request
	auditlog.Period
}

const maxExamples = 5

// Analyze reads the files once.
func Analyze(ctx context.Context, files *auditlog.Files, q Query) (*Usage, error) {
	a, err := newAnalysis(q)
	if err != nil {
		return nil, err
	}
	sum, err := files.Scan(ctx, auditlog.Visitor{Record: a.visit})
	if err == nil {
		err = sum.RequireRecords()
	}
	if err = cmp.Or(err, a.cluster.err); err != nil {
		return nil, err
	}
	u := &a.usage
	u.Gaps, u.Warnings = sum.Gaps(q.Nodes, time.Time{}, q.Now), append([]string{}, auditlog.Problems(sum.Files)...)
	if u.Unexplained > 0 {
		u.Warnings = append(u.Warnings, fmt.Sprintf("the present policies and entities no longer allow %d of the "+
			"recorded requests, so no draft is tested with those", u.Unexplained))
	}
	u.checkCoverage()
	u.Inconclusive = u.Inconclusive || sum.LacksRecords()
	used := make([]policy.Capability, len(u.Rules))
	for i := range u.Rules {
		r, rule := &u.Rules[i], &a.reviewed.Rules[i]
		r.Path, r.Examples, used[i] = acl.PatternText(rule), append([]string{}, r.Examples...), r.used
		r.Used, r.Unused = acl.CapabilityNames(r.used), acl.CapabilityNames(rule.Capabilities&^r.used)
	}
	if q.Draft != nil {
		u.Draft = a.sortedDraft()
	}
	if u.Narrower, err = render(narrow(a.reviewed, used, a.conditional)); err != nil {
		u.Narrower, u.Warnings = a.reviewed.Text, append(u.Warnings, "the policy is not narrowed: "+err.Error())
	}
	return u, nil
}

// checkCoverage warns if rules may seem unused only because records are missing.
func (u *Usage) checkCoverage() {
	if u.Inconclusive = u.Requests == 0; u.Inconclusive {
		u.Warnings = append(u.Warnings, "the files have no request of a holder, so all rules seem unused")
	}
	for _, g := range u.Gaps {
		if g.Reason == auditlog.NoRecords || g.Reason == auditlog.Missing {
			u.Inconclusive = u.Inconclusive || g.Reason == auditlog.NoRecords
			u.Warnings = append(u.Warnings, fmt.Sprintf("rules that were used on %s may seem unused: %s", g.Node, g.Reason))
		}
	}
	u.Warnings = slices.Compact(u.Warnings)
}

func (a *analysis) sortedDraft() *Draft {
	d := a.verdicts
	d.Refusals = []Refusal{}
	for _, r := range a.refusals {
		d.Refusals = append(d.Refusals, *r)
	}
	slices.SortFunc(d.Refusals, func(a, b Refusal) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), strings.Compare(a.Operation, b.Operation),
			strings.Compare(a.Reason, b.Reason))
	})
	return &d
}
