package policyusage

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// analysis is the state of Analyze.
type analysis struct {
	reviewed, draft *policy.Policy
	home            audit.Namespace
	cluster         *cluster
	conditional     []policy.Rule
	replays         map[replayKey]*acl.Replay

	usage    Usage
	verdicts Draft
	refusals map[[3]string]*Refusal // by operation, path and reason
}

type replayKey struct {
	policies string
	anyCase  int
}

const maxReplays = 256

func newAnalysis(q Query) (*analysis, error) {
	a := &analysis{cluster: newCluster(q.Read), replays: map[replayKey]*acl.Replay{}, refusals: map[[3]string]*Refusal{}}
	a.home = audit.Namespace{ID: cmp.Or(q.Namespace.ID, string(namespace.Root)), Path: q.Namespace.Path}
	if a.reviewed = a.cluster.policy(q.Name); a.reviewed == nil {
		return nil, cmp.Or(a.cluster.err, fmt.Errorf("no policy named: %s", q.Name))
	}
	if a.draft, a.usage.Rules = a.reviewed, make([]Rule, len(a.reviewed.Rules)); q.Draft != nil {
		a.draft = new(*q.Draft)
		acl.Activate(a.draft, a.reviewed.Templates != nil && a.reviewed.Templates.AllowSlashes)
	}
	a.conditional = a.cluster.conditionalRules()
	return a, a.cluster.err
}

func (a *analysis) visit(r *auditlog.Record) error {
	mayName := func(text []byte) bool {
		return bytes.Contains(text, []byte(a.reviewed.Name)) || bytes.IndexByte(text, '\\') >= 0
	}
	if !r.IsResponse() || r.Repeated || !r.HasCaller || !mayName(r.Policies) && !mayName(r.Limits) {
		return nil
	}
	e, err := auditlog.Decode(r.Text)
	if err != nil {
		return err
	}
	lists := a.listsWithPolicy(e.Auth)
	if len(lists) == 0 || !namespace.ID(a.home.ID).Owns(e.Auth.Origin.Last().Path) { // names repeat across namespaces
		return nil
	}
	a.usage.Requests++
	a.usage.Include(r.Time)
	e.Request.Path = strings.TrimPrefix(e.Request.Namespace.Path, a.home.Path) + e.Request.Path
	allowed := e.Auth.PolicyResults != nil && e.Auth.PolicyResults.Allowed
	for _, q := range questionsOf(e) {
		a.addQuestion(&q, lists, allowed, r.Time)
	}
	if allowed && auditlog.Outcome(e).Status < http.StatusBadRequest {
		a.addConsulted(e, r.Time)
	}
	return a.cluster.err
}

// listsWithPolicy returns the lists of policies that must allow a request, if they have the reviewed one:
// that of the token, and those of the ancestors that limit it.
func (a *analysis) listsWithPolicy(caller *audit.Auth) [][]string {
	lists := [][]string{caller.Policies}
	if caller.Limits != nil {
		for _, names := range caller.Limits.Ancestors {
			lists = append(lists, append(strings.Split(names, ","), caller.IdentityPolicies...))
		}
	}
	return slices.DeleteFunc(lists, func(names []string) bool { return !slices.Contains(names, a.reviewed.Name) })
}

func (a *analysis) replay(names []string, anyCase int) *acl.Replay {
	key := replayKey{strings.Join(names, "\x00"), anyCase}
	if a.replays[key] == nil {
		var others []policy.Policy
		for _, name := range names {
			if p := a.cluster.policy(name); p != nil && p != a.reviewed {
				others = append(others, *p)
			}
		}
		if len(a.replays) == maxReplays {
			clear(a.replays)
		}
		a.replays[key] = acl.NewReplay(a.reviewed, a.draft, others, anyCase)
	}
	return a.replays[key]
}

func (a *analysis) addQuestion(q *question, lists [][]string, allowed bool, at time.Time) {
	id := identity{a.cluster, q.caller}
	worst, reason, unexplained := acl.Allows, "", false
	for _, names := range lists {
		for _, form := range q.forms {
			replay := a.replay(names, form.anyCase)
			granted := replay.Grants(id, &form.Recorded)
			passed := allowed || granted && q.amongOthers
			count := func(rule int, used policy.Capability) {
				if passed != (used == policy.Deny) {
					a.addUse(rule, used, q.path, at)
				}
			}
			switch replay.Uses(id, &form.Recorded, count); {
			case !passed:
			case !granted: // perhaps an entity has changed, which must not cost the others their template
				unexplained = true
				replay.Templates(&form.Recorded, count)
			default:
				if verdict, why := replay.Judge(id, &form.Recorded); verdict > worst {
					worst, reason = verdict, why
				}
			}
		}
	}
	if unexplained {
		a.usage.Unexplained++
	}
	if worst != acl.Allows {
		a.addRefusal(Refusal{Operation: q.operation, Path: q.path, Certain: worst == acl.Refuses, Reason: reason},
			q.caller, at)
	}
}

// addConsulted keeps the rules that the handler of a request may have consulted.
func (a *analysis) addConsulted(e *audit.Entry, at time.Time) {
	differs := ""
	for _, area := range consultedAreas(e) {
		for i, r := range a.reviewed.Rules {
			if used := r.Capabilities & area.Capabilities; used != 0 && mayOverlap(&r, &area) {
				a.addUse(i, used, e.Request.Path, at)
			}
		}
		if !reflect.DeepEqual(rulesWithin(a.reviewed, &area), rulesWithin(a.draft, &area)) {
			differs = acl.PatternText(&area)
		}
	}
	if differs != "" {
		a.addRefusal(Refusal{
			Operation: e.Request.Operation, Path: e.Request.Path, Reason: "it also depends on the rules for " + differs,
		}, e.Auth, at)
	}
}

// rulesWithin returns the rules that grant or deny something in an area.
func rulesWithin(p *policy.Policy, area *policy.Rule) (rules []policy.Rule) {
	for _, r := range p.Rules {
		if r.Capabilities &= area.Capabilities | policy.Deny; r.Capabilities != 0 && mayOverlap(&r, area) {
			rules = append(rules, r)
		}
	}
	return rules
}

func (a *analysis) addUse(rule int, used policy.Capability, path string, at time.Time) {
	r := &a.usage.Rules[rule]
	if r.used |= used; r.last != a.usage.Requests {
		r.Requests, r.last = r.Requests+1, a.usage.Requests
	}
	r.Include(at)
	if i, found := slices.BinarySearch(r.Examples, path); !found && i < maxExamples {
		r.Examples = slices.Insert(r.Examples[:min(len(r.Examples), maxExamples-1)], i, path)
	}
}

func (a *analysis) addRefusal(r Refusal, caller *audit.Auth, at time.Time) {
	if r.Certain {
		a.verdicts.Refused++
	} else {
		a.verdicts.Uncertain++
	}
	key := [3]string{r.Operation, r.Path, r.Reason}
	if a.refusals[key] == nil {
		a.refusals[key] = &r
	}
	known := a.refusals[key]
	known.Requests++
	if known.Include(at); known.Last.Equal(at) {
		known.Caller = caller.DisplayName
	}
}
