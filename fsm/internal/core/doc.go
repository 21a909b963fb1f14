// Package core applies the log to tokens, and to all state that decides about their requests:
// policies, roles, mounts, entities, locks, budgets and sessions. The contract of package fsm holds
// for it too. It knows no feature: a Registry adds the commands, areas and hooks of the features.
//
// # Refusals
//
// Sessions and idempotency records store results, so refusals are part of the state hash. They are
// stored as a reason with arguments, and package refusal has the texts, which any release may reword.
// A new refusal needs its number and its text there.
//
// # Authorization
//
// The node that receives a request authorizes it at an epoch. Apply then checks whether an input of
// that decision has changed since: a policy of the caller, its entity, one of its groups, or the
// role or mount that shaped the command. Other changes do not matter, or else an administrator's
// changes would delay all other writes. The log of changes is bounded, and a decision that is older
// than that log is stale.
//
// # Log entries
//
// An entry holds commands of many nodes, grouped by session, under one time stamp. The envelope is
// binary, so that the leader copies groups without parsing them; the bodies are deterministic CBOR.
// All bodies are decoded before the first is applied, so a bad one changes nothing. See AppendEntry
// and AppendGroup for the layout.
//
// A command that modifies another one (an idempotency key, a batch token as caller, a wrapped
// answer, an audited request) is a wrapper: it contains the other command with that command's own
// kind and bytes. Optional fields in every command would change all formats instead, and a kind for
// each combination would multiply the kinds.
//
// # Bounds
//
// Every command has a bound on its work, for any size of the state, because no request is served
// while an entry is applied. Larger work continues in later entries, and the leader creates entries
// while any work is pending. Readers see the complete effect from the first entry on. The exceptions
// are RevokeByFilter, Offboard, and PutLock for descendants: without a usable Preselection, they
// read every token once. Their writes are bounded like all others. Raising the cluster version to
// IdentityVersion reads every token, too, and rewrites the children of logins.
//
// # Areas
//
// One table of areas drives snapshots, checks, restores and the memory budget, so none of them can
// forget new state (area.go).
//
// The usage of a namespace is derived, and not stored (namespace_accounting.go). A persistent
// (copy-on-write) table is compared with its version at the last entry, and a mutable table reports
// its changes, so no command can forget to count. Check compares the result with a new count.
//
// # Memory budget
//
// One budget bounds the memory of the whole state. Each area counts its part, and applyEffect
// refuses the commands that would enlarge a full state; see Grower. The counts are estimates from
// lengths and never read the allocator, so every replica decides alike. A node can ask its
// replica whether a limit would refuse a command, before it proposes that command; see precheck.go.
//
// # Reclaiming
//
// Each entry unlinks a bounded number of dead tokens, in an order that depends on the logical state
// only. If each replica cleaned up by itself, the replicas would have different states at one index,
// and the end of a token could not create rows, such as the revocation of its leases. Clients cannot
// observe reclaiming: the hash of a dead token can be taken again at once.
//
// While there are audit devices, dead tokens are reclaimed only after their deaths were recorded;
// package engine/audit has the reasons. This rule begins with the first PurgeDead of a log, so that
// older logs replay unchanged.
//
// # Engines
//
// Login methods and lease engines run outside of Apply, on the state of one index. Transact carries
// the versions of their reads, their writes, and one effect. If a version has changed, the result is
// stale and the engine runs again. So password hashing and LDAP never run in Apply, and a login
// consumes a use of its secret ID and creates its token together or not at all. A lock for each
// mount would let one slow directory delay all its users; one version for each mount would starve
// busy mounts.
//
// A mount is identified by its UUID, and its path says where it is now: storage and failed logins
// belong to the UUID, tokens to the path.
//
// # Idempotency keys
//
// Every result of Apply is remembered, refusals included, because a use-limited caller was charged
// for it. Stale and retryable results are not. When the store is full, new keys are refused:
// forgetting old ones early would repeat a write silently. Answers end with their caller, unless the
// caller's own request has ended it. The answers of a caller that spent its last use remain until
// its deadline, and a caller that revoked itself leaves the result of that one request.
//
// All secrets derive from the caller's token ID, the only secret that comes with each request and
// is in no log, snapshot or memory:
//
//	PRK = HKDF-Extract(purpose ‖ salt, caller ID)
//
// The stored form of the idempotency key, the digest of the request and the key that encrypts the
// stored answer derive from PRK. The ID of a new token derives from PRK and a random nonce from the
// record. Without the purpose, PRK would be the caller's stored hash. Without the nonce, the same
// idempotency key would produce the same token ID again after 24 h and revive a dead token. A key of
// the cluster is not used instead, because it would have to survive rotations and restores on other
// clusters.
//
// # Locks and filters
//
// A lock of descendants selects its trees once, by immutable fields. A request then tests one bit
// instead of any number of ancestors.
//
// The filter fields "owner" and "group" read the current entities, so locks follow merges and
// memberships without rewriting tokens. A change of these entities or groups voids a preselection,
// so that replicas with and without one agree (token_filters.go).
//
// # Entities
//
// A child stores its entity. Cluster version 5 adds the entity to all children in one pass. With
// several steps, some tokens of a disabled entity would go on working between them.
//
// Offboarding records the entity like a revoked path, so enabling the entity again revives no batch
// token (offboardings.go).
//
// # Batch tokens of other clusters
//
// The associated data of its encryption binds a batch token to its cluster, at no cost in size, and
// a state lists the clusters that it has come from (batch_issuers.go). Clones therefore cannot issue
// tokens for each other. A new data key at each restore would separate them too. But a later
// snapshot of the original cluster would lack that key, so the clone could not restore that snapshot
// without losing the key of its own open leases.
package core
