// Package migrate copies what the API of a Vault, OpenBao or Grove server reveals into Grove, and
// proves the result.
//
// Contract: nothing is stored at the old server, and no object is deleted in Grove. A run compares
// each object on both sides and writes the difference, unless Grove has changed or deleted the object since
// an earlier run. Therefore a second run brings only the old server's changes, and a run continues where a
// killed one has ended. Every field of the old server either reads back the same from Grove, or the report
// names it. The only state of a migration is the inventory in Grove, with its fingerprints.
//
// A pass visits every object once. A dry run is one pass that writes nothing, and a verification is a
// dry run for which every pending write is a difference. A real run verifies after it has written.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/migrate/internal/rehearsal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
)

// workers is the number of objects that are copied at once.
const workers = 16

// Config describes one run.
type Config struct {
	Old, New *client.Client
	// DryRun only compares, and reports what a run would do.
	DryRun bool
	// Verify implies DryRun, and reports what a run would do as differences.
	Verify bool
	// Overwrite replaces the objects that Grove has changed, and brings back those that were deleted there.
	Overwrite bool
	// KeepExisting leaves all objects that Grove has, even those that only the old server has changed.
	KeepExisting bool
	// CopyUncertain lets KeepExisting create the objects that a killed run was just creating.
	CopyUncertain bool
	// Accept lists the kinds of differences that the operator accepts.
	Accept []DifferenceKind
	// Progress, if set, is called after each object. The calls do not overlap.
	Progress func(verb string, kind Kind, done, total int)

	isRepeated bool // an earlier run may have seen this namespace in Grove
}

// outcome is what happens to an object. An object with several parts has their largest outcome.
type outcome int

const (
	unchanged outcome = iota
	updated
	created
)

// migration is the state of a pass.
type migration struct {
	Config
	*findings
	ctx   context.Context
	abort context.CancelCauseFunc

	cluster      *client.Client // Grove's root namespace
	isChild      bool           // the run of its parent has compared the servers
	children     []string       // the paths of the old server's child namespaces
	references   references
	stage        *client.Client // the server for rehearsals
	oldIsGrove   bool
	oldIsOpenBao bool
	oldVersion   string                                   // of its token method, such as v1.15.6+builtin.vault
	source       string                                   // names the old server and its namespace in the inventory
	inventory    map[string]bool                          // by name, whether a run has seen the object in Grove
	earlierTexts map[string]bool                          // that runs have copied, by textName
	uncertain    []string                                 // the objects that a killed run was just creating
	idSuffix     string                                   // of the old server's identities; see suffixedID
	methods      []mount                                  // the login methods that come along
	accessors    map[string]string                        // from old to new; "" in a dry run for a method that Grove lacks
	policyRules  func() (map[string][]policy.Rule, error) // see readRules; set by listPolicies
	ownText      func() string                            // see findOwnText; set by listPolicies
	slashRule    func() (slashRule, error)                // set by listPolicies
	catalog      []map[string]any                         // Grove's plugins
	plugins      map[string]pluginMount                   // by path; see choosePlugin
	policies     []string                                 // the paths of the policies to copy

	countsMu  sync.Mutex
	counts    map[Kind]*Count
	updates   []string
	made      map[string]bool                 // the objects that this pass has created, or would create
	differing map[string][byBoth + 1][]string // the fields by author, of the objects that are being visited
	standIns  map[string]standIn              // by the names of the policies that are not copied; fixed after copyPolicies
	answers   map[string]object               // of the old server, for the objects that are being visited
	kept      map[string][]string             // by object, the fields that stay as Grove has them
	// widerPolicies has, by name, the kept object through which a policy may allow more. It is fixed after copyPolicies.
	widerPolicies map[string]string
	keepsTemplate bool              // one of them is Grove's own text, and has a template for a name or metadata
	widerRoles    []widerRole       // set by copyPolicies
	keptValues    func() keptValues // set by copyPolicies
}

// phases lists the steps of a pass. Each phase is verified before the next one is copied. Logins become
// possible only after the identities and enforcements that restrict them. Quotas come last,
// because they may slow all requests down.
var phases = [][]func(*migration) error{
	{
		(*migration).checkServers, (*migration).readCatalog, (*migration).listPolicies, (*migration).copyLoginMethods,
		(*migration).compareSeals, (*migration).findNeighbors, (*migration).findIDSuffix, (*migration).copyPolicies,
		(*migration).copyTokenRoles, (*migration).copyIdentities, (*migration).copyLoginEntries, (*migration).copyKV,
		(*migration).copyPasswordPolicies, (*migration).copyNamespaces, (*migration).listRemainder,
		(*migration).checkNamedGroups, (*migration).checkOwnAliases, (*migration).checkAncestors,
	},
	{(*migration).copyQuotas},
}

// Run copies all objects, also those of the namespaces below. The refusal of one object is a failure
// in the report. A server that cannot be reached, or a list that cannot be read, ends the run with an error.
func Run(ctx context.Context, c Config) (*Report, error) {
	c.Old.KeepConnections(workers)
	c.New.KeepConnections(workers)
	return run(ctx, c, false)
}

func run(ctx context.Context, c Config, isChild bool) (_ *Report, err error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	found := newFindings()
	passes := []*migration{newPass(ctx, abort, c, found)}
	if !passes[0].DryRun {
		verification := c
		verification.Verify = true
		passes = append(passes, newPass(ctx, abort, verification, found))
	}
	var children map[string]*Report
	for i, steps := range phases {
		if i == len(phases)-1 { // before the quotas
			if children, err = passes[0].copyChildren(ctx, c); err != nil {
				return nil, err
			}
		}
		for _, m := range passes {
			m.isChild = isChild
			for _, step := range steps {
				if err := step(m); err != nil || ctx.Err() != nil {
					return nil, cmp.Or(context.Cause(ctx), err)
				}
			}
		}
	}
	r := passes[0].report()
	if !r.DryRun {
		err = UpdateInventory(ctx, c, r)
	}
	for _, path := range slices.Sorted(maps.Keys(children)) {
		r.include(path, children[path])
	}
	return r, err
}

func newPass(ctx context.Context, abort context.CancelCauseFunc, c Config, found *findings) *migration {
	c.DryRun = c.DryRun || c.Verify
	m := &migration{
		Config: c, findings: found, ctx: ctx, abort: abort, cluster: inNamespace(c.New, ""),
		accessors: map[string]string{}, counts: map[Kind]*Count{}, differing: map[string][byBoth + 1][]string{},
		standIns: map[string]standIn{}, made: map[string]bool{}, ownText: func() string { return "" },
		plugins: map[string]pluginMount{}, answers: map[string]object{}, kept: map[string][]string{},
		widerPolicies: map[string]string{},
	}
	for _, kind := range kinds {
		m.counts[kind] = &Count{Kind: kind}
	}
	return m
}

// checkServers verifies that the target is a Grove that allows a migration, and not the old server.
func (m *migration) checkServers() error {
	if m.isChild {
		return m.startRehearsals()
	}
	const needed = "the target must be Grove 0.6.0 or later on all servers, with a token that has sudo"
	status, err := m.call(m.cluster, "GET", "sys/grove/migration/adoption", nil, nil)
	if err != nil {
		return fmt.Errorf("%s: %w", needed, err)
	}
	if object(status.Data()).integer("cluster_version") < fsm.MigrationVersion {
		return errors.New(needed)
	}
	target, err := m.call(m.cluster, "GET", "sys/seal-status", nil, nil)
	if err != nil {
		return err
	}
	switch old, err := m.call(m.Old, "GET", "sys/seal-status", nil, nil); {
	case isRefusal(err): // a namespace may lack this route
	case err != nil:
		return err
	case object(old.Fields).text("cluster_id") != "" && old.Fields["cluster_id"] == target.Fields["cluster_id"]:
		return errors.New("-from and -address lead to the same cluster")
	}
	return m.startRehearsals()
}

// startRehearsals also compares the TTLs of the servers, which a mount without its own ones shows.
func (m *migration) startRehearsals() error {
	const path = "sys/mounts/cubbyhole/tune"
	old, oldErr := m.readOptional(m.Old, path)
	present, err := m.readOptional(m.cluster, path)
	if err := cmp.Or(oldErr, err); err != nil {
		return err
	}
	if m.isChild {
		old = nil
	}
	for _, key := range old.pick("default_lease_ttl", "max_lease_ttl").differences(present) {
		m.differ(ServerTTL, key,
			fmt.Sprintf("The old server has %v seconds, and Grove has %v. Set it in Grove's configuration.",
				old[key], present[key]))
	}
	m.stage, err = rehearsal.Start(m.ctx, time.Duration(present.integer("max_lease_ttl"))*time.Second)
	return err
}

// copyEach copies the named objects of a kind in parallel, and counts the outcomes.
func (m *migration) copyEach(kind Kind, names []string, copyOne func(name string) (outcome, error)) {
	done, verb := 0, "Copying"
	if m.DryRun {
		verb = "Comparing"
	}
	m.inParallel(names, func(name string) {
		o, err := unchanged, error(nil)
		if m.staysDeleted(name) {
			err = m.explainDeletion(kind, name)
		} else {
			o, err = copyOne(name)
		}
		m.record(kind, name, o, err)
		m.countsMu.Lock()
		defer m.countsMu.Unlock()
		if done++; m.Progress != nil {
			m.Progress(verb, kind, done, len(names))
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

// describeFields names the differing fields of an object, without those that only follow from others.
func describeFields(kind Kind, fields []string) string {
	var implied []string
	words := map[string]string{}
	switch kind {
	case Policies:
		words["policy"] = "text"
		if slices.ContainsFunc(fields, func(field string) bool { return strings.HasPrefix(field, "capabilities ") }) {
			implied = []string{"policy"}
		}
	case Secrets:
		words["data"], words["current_version"] = "value", "current version"
		if !isSubset(fields, bookkeepingFields) {
			implied = bookkeepingFields
		}
		if slices.ContainsFunc(fields, func(field string) bool { return strings.HasPrefix(field, versionFieldPrefix) }) {
			implied = append([]string{"versions"}, implied...)
		}
	}
	var names []string
	for _, field := range fields {
		if !slices.Contains(implied, field) {
			names = append(names, cmp.Or(words[field], field))
		}
	}
	return strings.Join(sortedSet(names), ", ")
}

// record ends the visit of an object.
func (m *migration) record(kind Kind, name string, o outcome, err error) {
	m.countsMu.Lock()
	defer m.countsMu.Unlock()
	count, differing := m.counts[kind], m.differing[name]
	delete(m.differing, name)
	keepsFields := len(differing[byBoth]) > 0 || (m.KeepExisting && len(differing[byGrove]) > 0)
	lacksChange := keepsFields || (m.DryRun && o != unchanged)
	if old := m.answers[name]; old != nil && err == nil && !lacksChange {
		m.setFingerprint(name+sourceSuffix, fingerprint{}.with(sourceOf(kind, old)))
	}
	delete(m.answers, name)
	fieldsBy := func(by author) string { return describeFields(kind, differing[by]) }
	refusal, refused := errors.AsType[*objectError](err)
	switch {
	case refused && (refusal.kind == Kept || refusal.kind == Conflict):
		count.Unchanged++
		m.fail(name, refusal)
	case refused:
		count.Failed++
		m.fail(name, refusal)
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
	if fields := fieldsBy(byGrove); fields != "" {
		m.differ(Kept, name, "Grove keeps its own "+fields+".")
	}
	if fields := fieldsBy(byBoth); fields != "" {
		m.noteConflict(name, "Both servers have changed these objects, or no run has seen them equal. Grove keeps its own "+
			fields+". Make the old server's changes in Grove, or replace all of Grove's with -overwrite.")
	}
	switch {
	case !m.Verify || m.hasFailed(name):
	case o == created:
		m.differ(Missing, name, "Grove lacks these objects. Run grove migrate again.")
	case o == updated:
		m.differ(Outdated, name,
			"The servers differ in "+cmp.Or(fieldsBy(byOldServer), "parts that Grove lacks")+". Run grove migrate again.")
	}
}
