package fsm

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
)

// memoryArea is a part of the state whose memory is counted.
type memoryArea struct {
	name  string // as the API and the metrics show it
	bytes func(m *Machine) int
}

// memoryAreas lists everything that counts against the memory budget. Each count takes constant
// time and depends only on the logical state, so it is equal after a replay and after a restore.
//
// The results of sessions are left out: they belong to requests in progress, and the limits of
// those bound them. Members, keys, schedules and recent revocations are few and small.
var memoryAreas = []memoryArea{
	{"tokens", func(m *Machine) int { return m.tokens.forest.Footprint() }},
	{"leases", func(m *Machine) int { return m.leases.table.Footprint() }},
	{"cubbyholes", func(m *Machine) int { return footprint.Text(m.cubbyholes.size()) }},
	{"idempotency_keys", func(m *Machine) int { return footprint.Text(m.dedup.answers.Bytes()) }},
	{"receipts", func(m *Machine) int { return m.tokens.receipts.Footprint() }},
	{"mounts", func(m *Machine) int { return m.mounts.byPath.Weight() + m.mounts.disabled.Weight() }},
	{"mount_storage", func(m *Machine) int { return m.mounts.stores.Weight() }},
	{"failed_logins", func(m *Machine) int { return m.mounts.lockouts.failures.Footprint() }},
	{"policies", func(m *Machine) int { return m.rules.policies.Weight() }},
	{"roles", func(m *Machine) int { return m.rules.roles.Weight() }},
	{"settings", func(m *Machine) int { return m.rules.settings.Footprint() }},
	{"locks", func(m *Machine) int { return len(m.tokens.locks) * lockBytes }},
	{"notices", func(m *Machine) int { return m.tokens.notices.footprint() }},
	{"revoked_paths", func(m *Machine) int { return m.keys.revokedPaths.Footprint() }},
	{"audit_devices", func(m *Machine) int { return m.audit.bytes }},
}

// MemoryUsed returns the estimated memory of the state in bytes.
func (m *Machine) MemoryUsed() (n int64) {
	for _, a := range memoryAreas {
		n += int64(a.bytes(m))
	}
	return n
}

// MemoryByArea returns the parts of MemoryUsed by the name of their area.
func (m *Machine) MemoryByArea() map[string]int64 {
	areas := make(map[string]int64, len(memoryAreas))
	for _, a := range memoryAreas {
		areas[a.name] = int64(a.bytes(m))
	}
	return areas
}

// Estimated memory of stored objects without their texts. An object with a name includes the record
// of its last change.
const (
	policyBytes = 320
	ruleBytes   = 96
	roleBytes   = 576
	mountBytes  = 768
	deviceBytes = 256
	headerBytes = 32
	// Locks are few, and their texts are short: lockBytes includes a typical compiled filter.
	lockBytes       = 4096
	noticeBytes     = 2048 // including the last error
	sentExpiryBytes = footprint.TreeEntry + 32
)

func policyFootprint(p policy.Policy) int {
	n := policyBytes + footprint.Texts(p.Name, p.Name, p.Text)
	for i := range p.Rules {
		r := &p.Rules[i]
		n += ruleBytes + footprint.Texts(r.Path) + footprint.Lists(r.RequiredParameters) +
			footprint.Map(r.AllowedParameters, footprint.Lists) + footprint.Map(r.DeniedParameters, footprint.Lists)
	}
	return n
}

func roleFootprint(r role.Role) int {
	return roleBytes + footprint.Texts(r.Name, r.Name, r.PathSuffix, r.TokenType) + footprint.Lists(
		r.AllowedPolicies, r.DisallowedPolicies, r.AllowedPoliciesGlob, r.DisallowedPoliciesGlob,
		r.AllowedEntityAliases, r.TokenBoundCIDRs, r.BoundCIDRs)
}

func mountFootprint(mt mount.Mount) int {
	t := &mt.Tuning
	return mountBytes + footprint.Texts(mt.Path, mt.Path, mt.Type, mt.Accessor, mt.UUID, mt.Description, t.IdentityTokenKey) +
		footprint.Map(t.Options, footprint.Texts) +
		footprint.Lists(t.AuditRequestKeys, t.AuditResponseKeys, t.PassthroughHeaders, t.AllowedHeaders, t.DelegatedAccessors)
}

func storageFootprint(s storage.Store) int {
	return s.Len()*footprint.TreeEntry + footprint.Text(s.Bytes())
}

func auditFootprint(t *audit.Table) (n int) {
	for _, d := range t.Devices {
		n += deviceBytes + footprint.Texts(d.Path, d.Type, d.Description) + footprint.Map(d.Options, footprint.Texts)
	}
	for _, h := range t.Headers {
		n += headerBytes + footprint.Texts(h.Name)
	}
	return n
}

// footprint inspects each of the few notices.
func (ns Notices) footprint() (n int) {
	for _, notice := range ns.All {
		n += noticeBytes + footprint.Text(len(notice.Filter)+len(notice.Receiver)) + notice.sent.Len()*sentExpiryBytes
	}
	return n
}

// putCounted stores a value in a table whose weights are the footprints of its values.
func putCounted[V any](table *ordered.Map[V], key string, v V, size func(V) int) {
	*table = table.Put(key, v, size(v))
}

func checkCounted[V any](name string, table ordered.Map[V], size func(V) int) error {
	n := 0
	for _, v := range table.All {
		n += size(v)
	}
	if n != table.Weight() {
		return fmt.Errorf("%s have %d bytes, counted %d", name, n, table.Weight())
	}
	return nil
}

// checkMemory verifies the counts of the tables in this package. The leaves verify their own.
func (m *Machine) checkMemory() error {
	if n := auditFootprint(m.audit.table); n != m.audit.bytes {
		return fmt.Errorf("audit devices have %d bytes, counted %d", n, m.audit.bytes)
	}
	return cmp.Or(
		checkCounted("policies", m.rules.policies, policyFootprint),
		checkCounted("roles", m.rules.roles, roleFootprint),
		checkCounted("mounts", m.mounts.byPath, mountFootprint),
		checkCounted("disabled mounts", m.mounts.disabled, mountFootprint),
		checkCounted("stored entries", m.mounts.stores, storageFootprint),
	)
}
