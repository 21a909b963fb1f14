package fsm

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// Index returns the last log index that was applied or passed.
func (m *Machine) Index() uint64 { return m.index }

// Epoch returns the authorisation epoch. Every change of a policy, role, mount or audit device
// increments it.
func (m *Machine) Epoch() uint64 { return m.epoch }

// Initialized reports whether the cluster was initialized.
func (m *Machine) Initialized() bool { return m.identity.ClusterID != "" }

// Identity returns the identity that Initialize has set.
func (m *Machine) Identity() Identity { return m.identity }

// Now returns the time for a read: the machine's time, or the local wall-clock time if that is
// later. A slow local clock therefore never revives a token.
func (m *Machine) Now(local token.Instant) token.Instant { return max(m.at, local) }

// Lookup returns the live token with hash h.
func (m *Machine) Lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return m.live(m.forest.Find(h), now)
}

// Limited reports whether the token with hash h was created with a limited number of uses.
func (m *Machine) Limited(h token.Hash) bool {
	ref := m.forest.Find(h)
	return ref != 0 && m.forest.Token(ref).Limited()
}

// LookupAccessor returns the live token with accessor a.
func (m *Machine) LookupAccessor(a token.Accessor, now token.Instant) (token.Record, bool) {
	return m.live(m.forest.FindAccessor(a), now)
}

func (m *Machine) live(ref forest.Ref, now token.Instant) (token.Record, bool) {
	if ref == 0 || !m.forest.Alive(ref, m.Now(now)) {
		return token.Record{}, false
	}
	return m.forest.Record(ref), true
}

// LeaseID returns the ID of the lease of a token that was issued at path.
func LeaseID(path string, h token.Hash) string { return path + "/h" + h.String() }

// ParseLeaseID is the inverse of LeaseID. It returns false if id is not the lease of a token.
func ParseLeaseID(id string) (path string, h token.Hash, ok bool) {
	path, last := id, ""
	if i := strings.LastIndexByte(id, '/'); i >= 0 {
		path, last = id[:i], id[i+1:]
	}
	if len(last) != 1+2*len(h) || last[0] != 'h' {
		return "", h, false
	}
	h, err := token.ParseHash(last[1:])
	return path, h, err == nil
}

// TokenCount returns the number of live tokens. It takes time for each dead token that is not
// reclaimed; servers call TokenCountWithin.
func (m *Machine) TokenCount(now token.Instant) uint64 { return m.forest.CountAlive(m.Now(now)) }

// TokenCountWithin returns the number of live tokens, or false if more than most dead tokens are
// not reclaimed. In that case, count them in a Frozen, which does not block other requests.
func (m *Machine) TokenCountWithin(now token.Instant, most int) (uint64, bool) {
	return m.forest.CountAliveWithin(m.Now(now), most)
}

// Policy returns a stored policy. The root policy is not stored.
func (m *Machine) Policy(name string) (policy.Policy, bool) {
	p, ok := m.policies[name]
	return p, ok
}

// PolicyNames returns the names of all stored policies, sorted.
func (m *Machine) PolicyNames() []string { return slices.Sorted(maps.Keys(m.policies)) }

// Role returns a token role.
func (m *Machine) Role(name string) (role.Role, bool) {
	r, ok := m.roles[name]
	return r, ok
}

// RoleNames returns the names of all token roles, sorted.
func (m *Machine) RoleNames() []string { return slices.Sorted(maps.Keys(m.roles)) }

// Mount returns the mount at path, which ends in a slash.
func (m *Machine) Mount(path string) (mount.Mount, bool) {
	mt, ok := m.mounts[path]
	return mt, ok
}

// Mounts returns all mounts, sorted by path.
func (m *Machine) Mounts() []mount.Mount { return sortedValues(m.mounts) }

// Audit returns the table of audit devices, never nil. A change replaces the Table.
func (m *Machine) Audit() *audit.Table { return m.audit }

// Member returns the announced addresses of a node.
func (m *Machine) Member(id string) (Member, bool) {
	mb, ok := m.members[id]
	return mb, ok
}

// Members returns all announced nodes, sorted by ID.
func (m *Machine) Members() []Member { return sortedValues(m.members) }

// NextDeadline returns the earliest deadline of all tokens, 0 if there is none.
func (m *Machine) NextDeadline() token.Instant { return m.forest.NextDeadline() }

// ReclaimPending reports whether the next log entry has clean-up work: dead tokens, their leases or
// their idempotency records. Tokens whose deaths are not audited wait for PurgeDead and do not
// count.
func (m *Machine) ReclaimPending() bool {
	return m.forest.Pending() && !m.defersPurge() || m.forest.PrefixRevocationPending() || m.leases.Pending() || m.answers.Pending()
}

// sortedValues returns the values of a map in the order of its keys.
func sortedValues[V any](src map[string]V) []V {
	vs := make([]V, 0, len(src))
	for _, k := range slices.Sorted(maps.Keys(src)) {
		vs = append(vs, src[k])
	}
	return vs
}

// Metrics are figures for monitoring.
type Metrics struct {
	// live leases, and some that died with their token
	Leases      int
	Revocations lease.RevocationCounts // of leases
	Restores    uint64                 // restored snapshots
}

// Metrics returns the current figures in constant time.
func (m *Machine) Metrics() Metrics {
	t := m.leases.RevocationCounts()
	return Metrics{Leases: m.leases.Len() - t.Pending - t.Retrying - t.Parked, Revocations: t, Restores: m.maintenance.lastRestore.StoreEpoch}
}

// MaxBranches is the largest number of branches in a TreeStats.
const MaxBranches = 10_000

// TreeStats counts the live tokens of all trees, or with a path of the trees that revoking this
// prefix would revoke. It describes at most limit of their largest branches.
func (f *Frozen) TreeStats(path string, limit int, now token.Instant) forest.TreeStats {
	c := f.forest.LiveView(max(f.header.At, now))
	var tops []forest.Ref
	if path == "" {
		for ref := range c.Tokens {
			if c.Parent(ref) == 0 {
				tops = append(tops, ref)
			}
		}
		return c.TreeStats(tops, limit)
	}
	for p, refs := range c.Paths(path) {
		if p == path || strings.HasPrefix(p, path+"/") {
			for ref := range refs {
				tops = append(tops, ref)
			}
		}
	}
	return c.TreeStats(tops, limit)
}

// TokenTreeStats is TreeStats for the tree of one token. It returns false if the token is not
// alive.
func (f *Frozen) TokenTreeStats(top token.Hash, limit int, now token.Instant) (forest.TreeStats, bool) {
	c := f.forest.LiveView(max(f.header.At, now))
	for ref := range c.Tokens {
		if c.Hash(ref) == top {
			return c.TreeStats([]forest.Ref{ref}, limit), true
		}
	}
	return forest.TreeStats{}, false
}

// TokenCount returns the number of live tokens.
func (f *Frozen) TokenCount(now token.Instant) (n uint64) {
	for range f.forest.LiveView(max(f.header.At, now)).Tokens {
		n++
	}
	return n
}

// Accessors returns the accessors of all live tokens, sorted. Like all long lists, it reads a
// Frozen, because the machine's lock would block all other requests.
func (f *Frozen) Accessors(now token.Instant) []token.Accessor {
	c := f.forest.LiveView(max(f.header.At, now))
	n := int(f.header.Forest.Tokens)
	as := make([]token.Accessor, 0, n)
	// one string for all: a million small ones would burden the garbage collector
	var all strings.Builder
	all.Grow(n * token.AccessorLength)
	for ref := range c.Tokens {
		begin := all.Len()
		c.WriteAccessor(&all, ref)
		as = append(as, token.Accessor(all.String()[begin:]))
	}
	slices.Sort(as)
	return as
}

// Leases returns the names directly below a prefix that is empty or ends in a slash, sorted:
// leases, and, with a trailing slash, path segments with leases below them.
func (f *Frozen) Leases(prefix string, now token.Instant) []string {
	now = max(f.header.At, now)
	c := f.forest.LiveView(now)
	keys := f.leaseNames(c, prefix, now)
	segments := map[string]bool{}
	for path, refs := range c.Paths(strings.TrimSuffix(prefix, "/")) {
		rest, ok := strings.CutPrefix(path+"/", prefix)
		segment, _, deeper := strings.Cut(rest, "/")
		if !ok || segments[segment] && deeper {
			continue
		}
		for ref := range refs {
			if c.Deadline(ref) == 0 {
				continue
			}
			if deeper {
				segments[segment] = true
				keys = append(keys, segment+"/")
				break
			}
			keys = append(keys, "h"+c.Hash(ref).String())
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// leaseNames returns the part of Leases that does not belong to tokens.
func (f *Frozen) leaseNames(c *forest.LiveView, prefix string, now token.Instant) []string {
	leases := f.mounts.leases.leases
	var owners map[token.Hash]bool // whether each owner is alive; filled on first use
	return leases.Names(prefix, func(l *lease.Lease) bool {
		if !leases.Holds(l, now) {
			return false
		}
		if owners == nil {
			owners = leases.Owners()
			for ref := range c.Tokens {
				if _, ok := owners[c.Hash(ref)]; ok {
					owners[c.Hash(ref)] = true
				}
			}
		}
		return owners[l.Owner]
	})
}
