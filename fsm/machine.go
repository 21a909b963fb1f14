// Package fsm is Grove's deterministic state machine. A Machine holds the tokens, everything that
// decides their permissions (policies, roles, mounts, sessions), and the leases of tokens.
//
// Contract: the state machine is a value. It uses no I/O, clock, randomness, goroutine, channel,
// mutex, context or logger. The owner of a Machine holds a lock around it: one writer (Apply) or
// many readers. Equal logs give equal states: every replica yields byte-equal snapshot rows,
// whether it replayed the log or restored a snapshot (P8).
//
// Machine.Check verifies these invariants. P1 to P8 are the guarantees in docs/concepts.md.
//   - A command is one step: check that the caller is alive, charge one use of a limited caller,
//     check that the authorisation epoch is current, then apply the effect (P1, P2).
//   - When a token dies, all its descendants die at the same log index, reclaimed or not (P3, P4).
//   - A proposal, named by its session and sequence number, is applied at most once. Sending it
//     again returns the same result (P5).
//   - A client's request with an idempotency key is applied at most once in 24 hours. Its answer is
//     stored in the same step (P5).
//   - The leases of a token die with it, and stay in the state until they are revoked outside of
//     Grove (P3, P7).
//   - The indexes by hash, accessor, parent, path and deadline agree with the tokens (P7).
//
// # Authorization
//
// The node that receives a request decides at an epoch, and Apply asks whether a policy of the
// caller, or the role or mount that shaped the command, has changed since. Changes of anything else
// do not matter: otherwise an administrator's changes would delay all other writes. The
// memory of changes is bounded; a decision older than it is stale.
//
// # Log entries
//
// An entry holds commands of many nodes, grouped by session, under one time stamp. The envelope is
// binary, so that the leader copies groups without parsing them; the bodies are deterministic CBOR.
// All bodies are decoded before the first is applied, so a bad one changes nothing. See AppendEntry
// and AppendGroup for the layout.
//
// A command that modifies another one (an idempotency key, a batch token as caller, a wrapped
// answer, an audited request) contains it with its own kind and bytes. Optional fields in every
// command would change all formats, and a kind for each combination would multiply them.
//
// # Bounds
//
// Every command has a bound on its work, for any size of the state, because no request is served
// while an entry is applied. Larger work continues in later entries, and the leader creates entries
// while any is pending; to readers it is complete from the first entry on. The exception is
// RevokeByFilter, and PutLock for descendants: without a usable Preselection, they read every token
// once. Their writes are bounded like all others.
//
// # Memory budget
//
// One budget bounds the memory of the whole state. memoryAreas counts it, and applyEffect refuses
// the commands that would enlarge a full state; see grower. The counts are estimates from lengths
// and never read the allocator, so every replica decides alike.
//
// # Reclaiming
//
// Each entry unlinks a bounded number of dead tokens, in an order that depends on the logical state
// only. Clean-up by each replica alone would give different states at one index, and the end of a
// token could not create rows, such as the revocation of its leases. Reclaiming is invisible: the
// hash of a dead token can be taken again at once.
//
// While there are audit devices, dead tokens are reclaimed only after their deaths were recorded;
// package engine/audit has the reasons. The first command that reports recorded deaths begins this,
// so that older logs replay unchanged.
//
// # Engines
//
// Login methods and lease engines run outside, on the state of one index. Transact carries the
// versions of their reads, their writes, and one effect. If a version has changed, the result is
// stale and the engine runs again. So password hashing and LDAP never run in Apply, and "one use of
// a secret ID less" and "a new token" happen together or not at all. A lock for each mount would
// let one slow directory delay all its users; one version for each mount would starve busy mounts.
//
// A mount is identified by its UUID, and its path says where it is now: storage and failed logins
// belong to the UUID, tokens to the path. Failed logins are counted here and not in the storage of
// the mount, because a count that is read and written outside would be stale under exactly the load
// that it is meant to stop.
//
// # Idempotency keys
//
// Every decision of Apply is remembered, refusals included, because a limited caller was charged
// for it. Stale and unavailable results are not. When the store is full, new keys are refused:
// forgetting old ones early would repeat a write silently. Answers die with their caller, with two
// exceptions for deaths that its own request caused: the answers of a caller that spent its last
// use remain until its deadline, and a caller that revoked itself leaves that one result.
//
// All secrets derive from the caller's token ID, the only secret that comes with each request and
// is in no log, snapshot or memory:
//
//	PRK = HKDF-Extract(purpose ‖ salt, caller ID)
//
// From it come the stored form of the key, the digest of the request, the key that encrypts the
// stored answer, and, with a random nonce from the record, the ID of a new token. The purpose
// matters: under the salt alone, PRK is the caller's stored hash. So does the nonce: without it,
// the same key would produce the same token ID again after 24 h and revive a dead token. A key of
// the cluster instead would have to survive rotations and restores on other clusters.
//
// # Restores
//
// MergeClusterState lists the parts that a restored snapshot replaces. The versions of stored
// entries are log indexes. If the snapshot comes from a longer log, they are lowered to the present
// index; raising the index instead would make replicas skip the entries in between. Batch tokens
// issued between the snapshot and the restore are dead, as all other tokens of that time are.
package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// reclaimStep is the number of dead tokens that one log entry removes. Each costs about a
// microsecond, so the largest step takes no longer than one or two disk syncs.
const reclaimStep = 4096

// markStep is the number of tokens of a revocation by filter that one log entry marks. Such tokens
// are scattered over memory, and after the freeze of a dry run each can cost the copy of a page.
const markStep = 512

// sweepStep is the number of expired idempotency records that one log entry removes. It is larger
// than the number that one entry can add.
const sweepStep = 1024

// Identity is set by Initialize and never changes afterwards.
type Identity struct {
	ClusterID   string
	ClusterName string
	Salt        token.Salt
}

// Machine is the replicated state. New makes an empty one; only Apply changes it. A Machine is not
// safe for concurrent use: its owner holds the lock.
//
// Each area of the state has its own type, which an accessor such as Leases returns. Their exported
// methods only read, and need the same lock. The areas point to each other, so a Machine must not
// be copied.
type Machine struct {
	meta         metadata
	tokens       Tokens
	rules        Rules
	mounts       MountTable
	cubbyholes   CubbyholeStore
	leases       Leases
	dedup        Deduplication
	membership   Membership
	maintenance  Maintenance
	keys         keyState
	audit        auditState
	budget       MemoryBudget
	decodeBuffer decodeBuffer
}

// metadata holds the identity of the cluster and the machine's position in its log.
type metadata struct {
	identity Identity
	index    uint64        // of the last entry
	at       token.Instant // the latest time of an entry
	// version is the cluster version. The behaviour of apply may depend on it; see ClusterVersion.
	version uint32
	events  entryEvents // of the last entry; not part of the state
}

// now implements Machine.Now.
func (md *metadata) now(local token.Instant) token.Instant { return max(md.at, local) }

// markLimit returns how many tokens an entry marks, given the number that the entry itself has
// revoked by filter. A large revocation leaves the marking to later entries, because requests have
// already waited for its scan.
func (md *metadata) markLimit(revoked int) int {
	switch {
	case md.version < 3:
		return reclaimStep
	case revoked > markStep:
		return 0
	}
	return markStep
}

// New returns the empty machine that every log starts from.
func New() *Machine {
	m := &Machine{rules: newRules(), maintenance: newMaintenance(), keys: newKeyState(), audit: auditState{table: &audit.Table{}}}
	meta, tokens := &m.meta, &m.tokens
	m.tokens = Tokens{meta: meta, audit: &m.audit}
	m.mounts = newMountTable(meta, &m.rules)
	m.cubbyholes = CubbyholeStore{wrapped: map[token.Hash]int{}, meta: meta, tokens: tokens}
	m.leases = Leases{meta: meta, tokens: tokens, mounts: &m.mounts}
	m.leases.table.OnChange = m.leases.addEvent
	m.dedup = Deduplication{sessions: map[SessionID]*session{}, answers: idempotency.New(), meta: meta, tokens: tokens}
	m.membership = newMembership(meta)
	m.setForest(forest.New())
	return m
}

// setForest gives m its tokens. The idempotency records, cubbyhole and leases of a token are
// dropped when the forest removes the token.
func (m *Machine) setForest(f *forest.Forest) {
	m.tokens.forest = f
	f.OnRemove(func(h token.Hash) {
		m.dedup.answers.CallerRemoved(h)
		m.cubbyholes.removeToken(h)
		m.leases.table.OwnerRemoved(h)
	})
}

// applyContext describes the log entry that a command came in.
type applyContext struct {
	index uint64
	at    token.Instant
	// caller is the live token that sent the request; 0 for the system.
	caller forest.Ref
}

// Apply applies the log entry at index and returns one Result per item, in the order of the groups.
// A refusal is a Result. An error means that this replica can no longer be trusted, and the node
// must stop: unknown version, kind or field, corrupt bytes, or an index that was applied before.
func (m *Machine) Apply(index uint64, entry []byte) ([]Result, error) {
	if index <= m.meta.index {
		return nil, fmt.Errorf("entry %d was applied already, the machine is at %d", index, m.meta.index)
	}
	e, err := DecodeEntry(entry)
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	commands, err := m.decodeBuffer.decodeEntry(e, entry)
	defer m.decodeBuffer.reset()
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	m.meta.events.reset()
	m.meta.index, m.meta.at = index, max(m.meta.at, e.At)
	m.dedup.answers.DropExpired(m.meta.at, sweepStep)
	m.tokens.receipts.DropExpired(m.meta.at, sweepStep)
	m.tokens.recent.dropExpired(m.meta.at)
	m.tokens.expireLocks()
	m.tokens.preselections.dropExpired(m.meta.at)
	sets := m.tokens.forest.SetRevocations()
	unmarked := sets.Len()
	results := make([]Result, 0, len(commands))
	for _, g := range e.Groups {
		results = m.applyGroup(g, commands[:len(g.Items)], results)
		commands = commands[len(g.Items):]
	}
	m.tokens.forest.ApplyPrefixRevocations(reclaimStep)
	sets.Apply(m.meta.markLimit(sets.Len() - unmarked))
	if !m.audit.defersPurge() {
		m.tokens.forest.Reclaim(reclaimStep)
	}
	m.leases.table.Reclaim(m.meta.at, leaseStep)
	return results, nil
}

// Advance records that an entry without commands (a Raft configuration) was passed.
func (m *Machine) Advance(index uint64) { m.meta.index = max(m.meta.index, index) }

// applyGroup applies the commands of one session, each at most once.
func (m *Machine) applyGroup(g Group, cs []Command, out []Result) []Result {
	if g.Session == (SessionID{}) {
		for _, c := range cs {
			out = append(out, m.applyCommand(c))
		}
		return out
	}
	s := m.dedup.sessions[g.Session]
	if s == nil {
		for range cs {
			out = append(out, Result{Code: NoSession, Message: "edge session is not open", Index: m.meta.index, At: m.meta.at})
		}
		return out
	}
	s.forget(g.Low, m.meta.at)
	for i, c := range cs {
		out = append(out, s.applyDeduplicated(g.Items[i].Seq, m, c))
	}
	return out
}

// applyCommand checks and charges the caller, applies the effect, and then revokes a caller that
// has no uses left.
func (m *Machine) applyCommand(c Command) Result {
	x := applyContext{index: m.meta.index, at: m.meta.at}
	charged, refusal := m.authorizeCaller(c, &x)
	var r Result
	if refusal != nil {
		r = *refusal
	} else {
		r = m.applyEffect(c, &x)
	}
	r.Index, r.At = m.meta.index, m.meta.at
	if charged != nil && !m.tokens.refund(x.caller, &r) {
		r.Caller = charged
		m.revokeIfUsedUp(x.caller, charged)
	}
	return r
}

// refund returns the use to the caller of an unavailable command: it was not applied, and will be
// sent again. At cluster version 0 the use is lost.
func (ts *Tokens) refund(caller forest.Ref, r *Result) bool {
	if ts.meta.version < 1 || r.Code != Unavailable {
		return false
	}
	ts.forest.Token(caller).Refund()
	return true
}

// revokeIfUsedUp revokes a token that was charged for the last time.
func (m *Machine) revokeIfUsedUp(ref forest.Ref, charged *token.Record) {
	if charged.UsesLeft > 0 {
		return
	}
	if m.dedup.answers.Len() > 0 && m.tokens.forest.Alive(ref, m.meta.at) {
		m.dedup.answers.KeepAfterDeath(charged.Hash, m.dedup.afterDeathOf(ref, charged))
	}
	m.tokens.endTree(ref, EventTokenUsedUp, "")
}

// authorizeCaller checks the caller of c and charges it if it has limited uses. It returns the
// charged record, or the refusal. A refused command charges nothing.
func (m *Machine) authorizeCaller(c Command, x *applyContext) (*token.Record, *Result) {
	caller := callerOf(c)
	if caller.Token.IsZero() {
		if readsChanged(m, c) {
			return nil, &Result{Stale: true}
		}
		return nil, nil
	}
	ref := m.tokens.forest.Find(caller.Token)
	if ref == 0 || !m.tokens.forest.Alive(ref, m.meta.at) {
		return nil, &Result{Code: Forbidden, Message: "permission denied"}
	}
	if m.decisionStale(c, caller.Epoch, func(changed func(string) bool) bool { return m.tokens.forest.Token(ref).AnyPolicy(changed) }) && !ignoresEpoch(c) {
		return nil, &Result{Stale: true}
	}
	if readsChanged(m, c) || isSuspended(c, m.tokens.locksOf(ref, m.meta.at)) {
		return nil, &Result{Stale: true}
	}
	x.caller = ref
	if !m.tokens.forest.Token(ref).Limited() || isUncharged(c) {
		return nil, nil
	}
	m.tokens.forest.Token(ref).Charge()
	m.tokens.charges++
	rec := m.tokens.forest.Record(ref)
	return &rec, nil
}

// ignoresEpoch reports whether c is valid at any epoch: a denial, and the commit of a lease whose
// intent was decided at a valid epoch.
func ignoresEpoch(c Command) bool {
	switch c := c.(type) {
	case *UseToken:
		return c.AnyEpoch
	case *CommitLease:
		return true
	}
	return false
}

// isUncharged reports whether c is the first of the two commands of one request. The second one is
// charged.
func isUncharged(c Command) bool {
	switch c.(type) {
	case *BeginLease, *Prepare:
		return true
	}
	return false
}

// Index returns the last log index that was applied or passed.
func (m *Machine) Index() uint64 { return m.meta.index }

// Epoch returns the authorisation epoch. Every change of a policy, role, mount or audit device
// increments it.
func (m *Machine) Epoch() uint64 { return m.rules.epoch }

// Initialized reports whether the cluster was initialized.
func (m *Machine) Initialized() bool { return m.meta.identity.ClusterID != "" }

// Identity returns the identity that Initialize has set.
func (m *Machine) Identity() Identity { return m.meta.identity }

// Now returns the time for a read: the machine's time, or the local wall-clock time if that is
// later. A slow local clock therefore never revives a token.
func (m *Machine) Now(local token.Instant) token.Instant { return m.meta.now(local) }

// Lookup returns the live token with hash h.
func (m *Machine) Lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return m.tokens.lookup(h, now)
}

// LookupAccessor returns the live token with accessor a.
func (m *Machine) LookupAccessor(a token.Accessor, now token.Instant) (token.Record, bool) {
	return m.tokens.liveRecord(m.tokens.forest.FindAccessor(a), now)
}

// Audit returns the table of audit devices, never nil. A change replaces the Table.
func (m *Machine) Audit() *audit.Table { return m.audit.table }

// Keyring returns the sealed data keys, never nil. A change replaces the Ring.
func (m *Machine) Keyring() *keyring.Ring { return m.keys.ring }

// ClusterVersion returns the current cluster version, which every server supports.
func (m *Machine) ClusterVersion() uint32 { return m.meta.version }

// Tokens returns the service tokens.
func (m *Machine) Tokens() *Tokens { return &m.tokens }

// Rules returns the policies and token roles.
func (m *Machine) Rules() *Rules { return &m.rules }

// MountTable returns the mounts and their storage.
func (m *Machine) MountTable() *MountTable { return &m.mounts }

// Lockouts returns the failed logins.
func (m *Machine) Lockouts() *Lockouts { return &m.mounts.lockouts }

// CubbyholeStore returns the cubbyholes and wrapped responses.
func (m *Machine) CubbyholeStore() *CubbyholeStore { return &m.cubbyholes }

// Leases returns the leases and their revocations.
func (m *Machine) Leases() *Leases { return &m.leases }

// Deduplication returns the sessions and the answers for idempotency keys.
func (m *Machine) Deduplication() *Deduplication { return &m.dedup }

// Membership returns the members, join tokens, trusted authorities and autopilot configuration.
func (m *Machine) Membership() *Membership { return &m.membership }

// Maintenance returns the snapshot schedules, the last checkpoint and the last restore.
func (m *Machine) Maintenance() *Maintenance { return &m.maintenance }

// ReclaimPending reports whether the next log entry has clean-up work: dead tokens, their leases or
// their idempotency records. Tokens whose deaths are not audited wait for PurgeDead and do not
// count.
func (m *Machine) ReclaimPending() bool {
	return m.tokens.forest.Pending() && !m.audit.defersPurge() || m.tokens.forest.PrefixRevocationPending() ||
		m.tokens.forest.SetRevocations().Pending() || m.leases.table.Pending() || m.dedup.answers.Pending()
}

// Metrics are figures for monitoring.
type Metrics struct {
	// live leases, and some that died with their token
	Leases      int
	Revocations lease.RevocationCounts // of leases
	Restores    uint64                 // restored snapshots
	Created     uint64                 // service tokens that were ever created
	Charges     uint64                 // since the machine was made or restored
	// FullScans counts the revocations by filter and the locks of descendants for which the machine
	// read every token, in the same period. The others had a Preselection.
	FullScans uint64
}

// Metrics returns the current figures in constant time.
func (m *Machine) Metrics() Metrics {
	t := m.leases.table.RevocationCounts()
	return Metrics{
		Leases: m.leases.table.Len() - t.Pending - t.Retrying - t.Parked, Revocations: t, Restores: m.maintenance.lastRestore.StoreEpoch,
		Created: m.tokens.forest.Created(), Charges: m.tokens.charges, FullScans: m.tokens.preselections.fullScans,
	}
}
