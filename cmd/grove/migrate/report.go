package migrate

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// Kind is a class of objects in the report.
type Kind string

// The kinds of objects, in the order in which they are copied.
const (
	LoginMethods  Kind = "login methods"
	Policies      Kind = "policies"
	TokenRoles    Kind = "token roles"
	LoginEntries  Kind = "login settings, roles and users"
	Entities      Kind = "entities"
	Groups        Kind = "groups"
	SignIns       Kind = "OIDC clients and their settings"
	KVMounts      Kind = "KV mounts"
	Secrets       Kind = "secrets"
	Engines       Kind = "transit, PKI and SSH mounts"
	PluginEngines Kind = "secrets plugins"
	EngineEntries Kind = "their settings, roles and keys"
	Namespaces    Kind = "namespaces"
	Quotas        Kind = "quotas"
)

var kinds = []Kind{
	LoginMethods, Policies, TokenRoles, LoginEntries, Entities, Groups, SignIns, KVMounts, Secrets, Engines,
	PluginEngines, EngineEntries, Namespaces, Quotas,
}

// DifferenceKind is the name by which an operator accepts differences.
type DifferenceKind string

// The kinds of differences.
const (
	Missing      DifferenceKind = "missing"       // Grove lacks an object that a run would copy
	Outdated     DifferenceKind = "outdated"      // Grove has an object in a form that a run would replace
	Kept         DifferenceKind = "kept"          // the run leaves a change or a deletion in Grove
	Conflict     DifferenceKind = "conflict"      // both servers have changed an object, and Grove keeps its own
	Deleted      DifferenceKind = "deleted"       // Grove has an object that was deleted at the old server
	Capabilities DifferenceKind = "capabilities"  // the servers give one policy different meanings
	UnknownField DifferenceKind = "unknown-field" // Grove has no place for a value
	ChangedField DifferenceKind = "changed-field" // Grove has another value, which no run replaces
	MountFlag    DifferenceKind = "mount-flag"    // a setting that is fixed when a mount is enabled
	AliasCase    DifferenceKind = "alias-case"    // one user of the old server can be two in Grove
	Warning      DifferenceKind = "warning"       // Grove warns of a write
	Restriction  DifferenceKind = "restriction"   // Grove cannot enforce it, so the object is not copied
	NotCopied    DifferenceKind = "not-copied"    // no step copies such objects
	ServerTTL    DifferenceKind = "server-ttl"    // the configurations of the servers have other TTLs
	OtherKey     DifferenceKind = "other-key"     // Grove uses the name of a transit key that cannot be copied
	Seal         DifferenceKind = "seal"          // only the old server encrypts its disk
	Slashes      DifferenceKind = "slashes"       // the old server may allow slashes in the values of templates
	// TemplatedDeny means that a deny with a template can match more paths in Grove.
	TemplatedDeny DifferenceKind = "templated-deny"
	// LiveCertificates means that the old server still decides about the revocation of certificates.
	LiveCertificates DifferenceKind = "live-certificates"
)

// DifferenceKinds lists all kinds.
var DifferenceKinds = []DifferenceKind{
	Missing, Outdated, Kept, Conflict, Deleted, Capabilities, UnknownField, ChangedField, MountFlag, AliasCase,
	Warning, Restriction, NotCopied, ServerTTL, OtherKey, LiveCertificates, Seal, Slashes, TemplatedDeny,
}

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

// Difference is a way in which the servers differ after the run.
type Difference struct {
	Kind     DifferenceKind `json:"kind"`
	Accepted bool           `json:"accepted"`
	Finding
}

// Report is the result of a run, or the plan of a dry run.
type Report struct {
	DryRun      bool         `json:"dry_run"`
	Counts      []Count      `json:"counts"`
	Updates     []string     `json:"updates"`       // objects that Grove had in another form
	OnlyInGrove []string     `json:"only_in_grove"` // objects that no run has found at the old server
	Manual      []Finding    `json:"manual"`        // cannot come along
	Advice      []Finding    `json:"advice"`        // warnings that hold for the old server too
	Unchecked   []Finding    `json:"unchecked"`     // comparisons that the old server did not allow
	Differences []Difference `json:"differences"`
	Failures    []Finding    `json:"failures"` // a server has refused them, or they conflict

	inventory, fingerprints inventoryChange
}

// Changes returns the number of created and updated objects.
func (r *Report) Changes() (n int) {
	for _, c := range r.Counts {
		n += c.Created + c.Updated
	}
	return n
}

// Unaccepted returns the sorted kinds of the differences that the operator has not accepted.
func (r *Report) Unaccepted() (names []string) {
	for _, d := range r.Differences {
		if !d.Accepted {
			names = append(names, string(d.Kind))
		}
	}
	return slices.Compact(names)
}

// findings collects the findings of all passes of a run. It is safe for concurrent use.
type findings struct {
	mu                                        sync.Mutex
	manual, advice, unchecked, failures       objectsByText
	differences                               map[DifferenceKind]objectsByText
	atOldServer, inGrove, onlyInGrove, failed map[string]bool // by object
	texts                                     []string        // of the policies that come along; see textName
	conflicts                                 map[string]bool // by object

	fingerprints     map[string]fingerprint // by key
	unsaved, written map[string]bool        // the keys that Grove lacks, and those whose objects the run has written
}

type objectsByText map[string][]string

func newFindings() *findings {
	f := &findings{
		manual: objectsByText{}, advice: objectsByText{}, unchecked: objectsByText{}, failures: objectsByText{},
		differences: map[DifferenceKind]objectsByText{},
		atOldServer: map[string]bool{}, inGrove: map[string]bool{},
		onlyInGrove: map[string]bool{}, failed: map[string]bool{}, conflicts: map[string]bool{},
		fingerprints: map[string]fingerprint{}, unsaved: map[string]bool{}, written: map[string]bool{},
	}
	for _, kind := range DifferenceKinds {
		f.differences[kind] = objectsByText{}
	}
	return f
}

func (f *findings) add(to objectsByText, name, text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	to[text] = append(to[text], name)
}

// note reports something that cannot come along, and what to do about it.
func (f *findings) note(name, text string) { f.add(f.manual, name, text) }

// differ reports a difference.
func (f *findings) differ(kind DifferenceKind, name, text string) {
	f.add(f.differences[kind], name, text)
}

// fail reports an object that was not copied.
func (f *findings) fail(name string, e *objectError) {
	if e.kind != "" {
		f.differ(e.kind, name, e.text)
	} else {
		f.add(f.failures, name, e.text)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failed[name] = true
}

func (f *findings) hasFailed(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failed[name]
}

// noteConflict reports an object that both servers have changed.
func (f *findings) noteConflict(name, text string) {
	f.differ(Conflict, name, text)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.conflicts[name] = true
}

func (m *migration) report() *Report {
	own, change := m.compareInventory()
	r := &Report{
		DryRun: m.DryRun, Updates: sortedSet(m.updates), OnlyInGrove: own, inventory: m.withNamespace(change),
		Manual: m.manual.sorted(), Advice: m.advice.sorted(), Unchecked: m.unchecked.sorted(),
		Failures: m.failures.sorted(), fingerprints: m.fingerprintChange(change),
	}
	if !m.inRoot() {
		r.inventory[namespaceSourceFolder+m.source] = m.namespacePath()
	}
	for _, kind := range kinds {
		isUnused := *m.counts[kind] == Count{Kind: kind}
		isHidden := (kind == Namespaces && len(m.children) == 0) || (kind == SignIns && isUnused)
		if !isHidden {
			r.Counts = append(r.Counts, *m.counts[kind])
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(m.differences)) {
		for _, f := range m.differences[kind].sorted() {
			r.Differences = append(r.Differences, Difference{kind, kind == Kept || slices.Contains(m.Accept, kind), f})
		}
	}
	return r
}

func (byText objectsByText) sorted() (all []Finding) {
	for text, objects := range byText {
		all = append(all, Finding{text, sortedSet(objects)})
	}
	slices.SortFunc(all, func(a, b Finding) int { return cmp.Compare(a.Text, b.Text) })
	return all
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
