// Package migrate copies what the API of a Vault, OpenBao or Grove server reveals into Grove.
//
// Contract: the old server gets only GET requests, and nothing is deleted in Grove. A run keeps no
// state: it compares each object on both sides and writes the difference. Therefore a second run
// changes nothing, and a run continues where a killed one has ended.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// workers is the number of objects that are copied at once.
const workers = 16

// Config describes one run.
type Config struct {
	Old, New *client.Client
	// DryRun only compares, and reports what a run would do.
	DryRun bool
	// KeepExisting leaves objects that Grove has, even if they differ.
	KeepExisting bool
	// Progress, if set, is called after each object. The calls do not overlap.
	Progress func(kind Kind, done, total int)
}

// Kind is a class of objects in the report.
type Kind string

// The kinds of objects, in the order in which they are copied.
const (
	LoginMethods Kind = "login methods"
	Policies     Kind = "policies"
	TokenRoles   Kind = "token roles"
	LoginEntries Kind = "login settings, roles and users"
	Entities     Kind = "entities"
	Groups       Kind = "groups"
	KVMounts     Kind = "KV mounts"
	Secrets      Kind = "secrets"
	Quotas       Kind = "quotas"
)

var kinds = []Kind{LoginMethods, Policies, TokenRoles, LoginEntries, Entities, Groups, KVMounts, Secrets, Quotas}

// outcome is what happens to an object. An object with several parts has their largest outcome.
type outcome int

const (
	unchanged outcome = iota
	updated
	created
)

// Count holds the outcomes for one kind of objects.
type Count struct {
	Kind      Kind `json:"kind"`
	Created   int  `json:"created"`
	Updated   int  `json:"updated"`
	Unchanged int  `json:"unchanged"`
	Failed    int  `json:"failed"`
}

// Finding is something that an operator must know or do, with the objects that it concerns.
type Finding struct {
	Text    string   `json:"text"`
	Objects []string `json:"objects"`
}

// Report is the result of a run, or the plan of a dry run.
type Report struct {
	DryRun   bool      `json:"dry_run"`
	Counts   []Count   `json:"counts"`
	Updates  []string  `json:"updates"`  // objects that Grove had in another form
	Manual   []Finding `json:"manual"`   // cannot come along
	Failures []Finding `json:"failures"` // a server has refused them, or they conflict
}

// Changes returns the number of created and updated objects.
func (r *Report) Changes() (n int) {
	for _, c := range r.Counts {
		n += c.Created + c.Updated
	}
	return n
}

// migration is the state of a run.
type migration struct {
	Config
	ctx   context.Context
	abort context.CancelCauseFunc

	methods   []mount           // the login methods that come along
	accessors map[string]string // from old to new; "" in a dry run for a method that Grove lacks

	mu       sync.Mutex
	counts   map[Kind]*Count
	updates  []string
	manual   map[string][]string // objects by text
	failures map[string][]string
}

// Run copies all objects. The refusal of one object is a failure in the report. A server that cannot
// be reached, or a list that cannot be read, ends the run with an error.
func Run(ctx context.Context, c Config) (*Report, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	m := &migration{
		Config: c, ctx: ctx, abort: abort, accessors: map[string]string{},
		counts: map[Kind]*Count{}, manual: map[string][]string{}, failures: map[string][]string{},
	}
	for _, kind := range kinds {
		m.counts[kind] = &Count{Kind: kind}
	}
	c.Old.KeepConnections(workers)
	c.New.KeepConnections(workers)
	for _, step := range []func() error{
		m.checkServers, m.copyLoginMethods, m.copyPolicies, m.copyTokenRoles, m.copyLoginEntries, m.copyIdentities, m.copyKV,
		m.copyQuotas, m.listRemainder,
	} {
		if err := step(); err != nil || ctx.Err() != nil {
			return nil, cmp.Or(context.Cause(ctx), err)
		}
	}
	return m.report(), nil
}

// checkServers verifies that the target is a Grove that allows a migration, and not the old server.
func (m *migration) checkServers() error {
	if _, err := m.call(m.New, "GET", "sys/grove/migration/adoption", nil, nil); err != nil {
		return fmt.Errorf("the target must be Grove 0.4.0 or later, with a token that has sudo: %w", err)
	}
	old, oldErr := m.call(m.Old, "GET", "sys/seal-status", nil, nil)
	target, err := m.call(m.New, "GET", "sys/seal-status", nil, nil)
	if err := cmp.Or(oldErr, err); err != nil {
		return err
	}
	if id := object(old.Fields).text("cluster_id"); id != "" && id == target.Fields["cluster_id"] {
		return errors.New("-from and -address lead to the same cluster")
	}
	return nil
}

// copyEach copies the named objects of a kind in parallel, and counts the outcomes.
func (m *migration) copyEach(kind Kind, names []string, copyOne func(name string) (outcome, error)) {
	done := 0
	m.inParallel(names, func(name string) {
		o, err := copyOne(name)
		m.record(kind, name, o, err)
		m.mu.Lock()
		defer m.mu.Unlock()
		if done++; m.Progress != nil {
			m.Progress(kind, done, len(names))
		}
	})
}

func (m *migration) inParallel(names []string, do func(name string)) {
	var running sync.WaitGroup
	for first := range workers {
		running.Go(func() {
			for i := first; i < len(names) && m.ctx.Err() == nil; i += workers {
				do(names[i])
			}
		})
	}
	running.Wait()
}

func (m *migration) record(kind Kind, name string, o outcome, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	count := m.counts[kind]
	refusal, refused := errors.AsType[*objectError](err)
	switch {
	case refused:
		count.Failed++
		m.failures[refusal.text] = append(m.failures[refusal.text], name)
	case err != nil:
		m.abort(fmt.Errorf("copying %s: %w", name, err))
	case o == created:
		count.Created++
	case o == updated:
		count.Updated++
		m.updates = append(m.updates, name)
	default:
		count.Unchanged++
	}
}

// note reports something that cannot come along, and what to do about it.
func (m *migration) note(name, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.manual[text] = append(m.manual[text], name)
}

func (m *migration) report() *Report {
	r := &Report{DryRun: m.DryRun, Updates: slices.Sorted(slices.Values(m.updates)), Manual: findings(m.manual), Failures: findings(m.failures)}
	for _, kind := range kinds {
		r.Counts = append(r.Counts, *m.counts[kind])
	}
	return r
}

func findings(byText map[string][]string) (all []Finding) {
	for text, objects := range byText {
		slices.Sort(objects)
		all = append(all, Finding{text, slices.Compact(objects)})
	}
	slices.SortFunc(all, func(a, b Finding) int { return cmp.Compare(a.Text, b.Text) })
	return all
}
