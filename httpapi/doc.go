// Package httpapi serves Vault's token API on a replicated state machine. It does not know how
// commands are replicated; it uses the interfaces Store and Cluster.
//
// # Layout
//
// This package routes requests and runs the checks around every handler. Start reading at
// pipeline.serve, and go on to pipeline.admitAndHandle, which makes one attempt. A pipeline holds the
// state that handlers do not see, and a request.Context the rest.
//
// Each family of routes is a sub-package, and no family imports another:
//
//	tokenapi        auth/token/, cubbyhole/, API keys and token budgets
//	sysapi          policies, leases, wrapping, audit devices, the mount table and the keyring
//	mounts          requests to mounted auth methods and secrets engines, and the steps of a login
//	kvapi           KV mounts, and the encryption of their values
//	identityapi     entities, groups and aliases
//	ownerapi        the search for entities, their holdings, offboarding and pruning
//	mfaapi          identity/mfa
//	oauthapi        OAuth2 and identity tokens
//	searchapi       lists of tokens, bulk revocation, locks, notices and events
//	usageapi        the usage of tokens
//	gatewayapi      authorization checks, and the gateways that ask for them
//	explainapi      the policy tester, and why a holder is refused
//	quotaapi        sys/quotas, and the enforcement of rate limits
//	migrationapi    the adoption of tokens and identities from an old server
//	clusterapi      health, membership, seals, snapshots and metrics
//	helpapi         the OpenAPI document and ?help=1
//	sealedapi       the answers of a node that waits for its key service
//	combinedapi     many requests in one exchange; it lies below internal
//	switchapi       the table of switches; it lies below internal
//	diagnoseapi     the checks of `grove operator diagnose`; it lies below internal
//	slowapi         the list of slow requests; it lies below internal
//	debugapi        the log, running requests, the configuration and debug bundles; it lies below internal
//	pluginapi       the catalog of external plugins; it lies below internal
//	hostingapi      the owners of the mounts of plugins, and their unanswered requests; it lies below internal
//	undoapi         the undo of one request; it lies below internal
//	journalapi      the list of destructive requests; it lies below internal
//	recoveryapi     policies, roles and mounts from the archive; it lies below internal
//	namespaceapi    namespaces, their locks and their limits; it lies below internal
//	incidentapi     the credentials that descend from a stolen source; it lies below internal
//	approvalapi     offers, and the requests for them with their approvals; it lies below internal
//	customerapi     plans, customers and their monthly usage; it lies below internal
//	reviewapi       who can reach a path, or has a policy; it lies below internal
//	certificateapi  the search and the revocation of certificates; it lies below internal
//
// The families share these packages, the last ten of which lie below internal:
//
//	request       Route, the gates, and the Context that handlers receive; its comment lists the parts of a request
//	field, wire   request decoding and response encoding
//	apierror      error responses
//	apidoc        the description of all routes, from which help and docs/reference are generated
//	idempotency   keys and stored data of requests with an Idempotency-Key
//	tokencrypto   generation and hashing of token IDs, and per-token encryption
//	passcode      verification of the second factor of a login
//	acl, limit    policy evaluation, and the limits of concurrency and memory
//	metric        the metrics registry; package history keeps recent figures for the charts
//	mountview     the route of a path below a mount, and the mounts that a caller may see
//	enginecall    the call of an engine, and the renewals that ask one
//	authority     what depends on a certificate authority, across mounts
//	policycheck   the question of an authorization check
//	ldapaccount   the entities of one LDAP account
//	moment        the fields that name a moment of the archive
//	paging        the field "limit", and the rows of one page
//	revocation    the report of a bulk revocation, and its dry run
//	holderwalk    the walk over all that can have policies
//	tokenrow      a token in a list
//	nodestatus    the bodies of the status routes
//
// The packages ui, extauthz, keyimport, person and client are clients of the API. Package apitest is a
// server over a cluster in memory, for tests.
//
// # Contract
//
// A handler builds one command or query and renders the response. Its route declares whether it
// reads or writes; the read barrier, charging and retries follow from that. To charge a use-limited
// token is to consume one of its uses.
//
//   - No family can reach the state machine or the Store. A handler reads through the view that its route
//     declares, of one scope or of the cluster, and proposes through its request. testdata/scopes.txt lists
//     the declarations.
//   - The checks in this package only refuse early. Apply decides, atomically with the effect.
//   - A local refusal counts only after a read barrier, because the replica may lag. The same
//     holds for a write that appears to be a no-op.
//   - Only operations that declare Local skip the barrier at a listener with stale_reads; see
//     local_answers.go.
//   - Every request of a use-limited token is charged at most once. The table of gates tells which
//     refusals are free; those of a handler are not.
//   - No response contains the text of an internal error. Every wait ends within 30 s, except for
//     streams, reads that wait for a secret, and calls to other systems, which end at the deadline
//     of the request.
//
// # Authorization
//
// A write is authorized on the local replica. Its command carries the epoch of that decision, and
// the handler runs again if a relevant policy, role or mount has changed since. A read barrier
// before each write would double its latency.
//
// # Admission
//
// The entrance of a route says how its requests are admitted, such as by policy or by login; see
// pipeline.serve. All entrances use the one table of gates in package request. A request with a
// caller has these stages:
//
//	node      its health, and the role of its cluster; features add their checks in stages.go
//	decode    method, path, headers, body; a large body passes the gates first
//	slot      the only thing that a request holds before the gates
//	repeat    a stored response for its Idempotency-Key ends the request
//	gates     token, namespace, wrapping, address, binding, audience, entity, lock, clock, policy, rate, budget
//	turns     a log index, a slot for a large list, a turn for costly work
//	audit     the request record
//	wait      Operation.Await
//	handle    charge, handler, wrapping
//	audit     the response record
//
// A request holds no slot while it waits for an index, for a list slot or in Operation.Await. After
// these waits, and after the wait for a turn, it passes the gates again. A stream calls
// Gatekeeper.Readmit before each write.
//
// # Overload
//
// A limited number of requests run at once. The others wait in one queue per client address, and
// the queues are served round-robin. Queues per token would let an attacker create any number of
// them, because tokens are not verified yet. Refusing immediately costs more than queueing, because
// refused clients retry at once. A request holds no slot while its body is read or its response is
// written, so a slow client occupies only its connection.
//
// docs/overload.md lists the configurable limits. These are fixed:
//
//	resource                              bound                                  beyond it
//	body before the admission             64 KiB                                 the refusal
//	memory of decoded JSON                400 bytes a value, of max_body_memory  503
//	strings, lists and objects in a body  1 MiB, 10,000 elements                 400
//	concurrent logins                     max_requests, counted separately       as other requests
//	costly jobs of engines                one for each processor, for 20 s       503
//	addresses with a login rate           16,384                                 evicts the oldest
//	requests to one external server       256 in flight                          waits, up to the deadline
//	compiled ACLs                         a sixteenth of the memory, to 256 MiB  evicts the least recently used
//	streams of an HTTP/2 connection       250                                    the client waits
//
// Status routes such as sys/health are never queued, so load balancers reach an overloaded node.
//
// # Requests with an Idempotency-Key
//
// The pipeline first looks for a stored response on the local replica. It returns one only after a
// read barrier, so that a revoked token gets no replay. If the replica lags, apply detects the key.
// A replay is not authorized again, since the original request was, but the gates that precede the
// policy gate still apply.
// The handler cannot run again, because its role, policies or target may be gone. All parts of the
// response other than the command's result are therefore fixed before the proposal and stored
// encrypted, and one function renders both the original and the replay.
//
// A use-limited token's read with a key runs before the charge, so that the charge can store the
// response. Charging first would let one use pay for a day of fresh reads.
//
// # Response wrapping
//
// A response is rendered and encrypted before its effect, and stored by the same command. An effect
// without a retrievable response is thus impossible, and no rollback is needed. Reads, and
// responses that depend on the result, are wrapped by a second command, whose failure loses no
// secret.
//
// # Audit devices
//
// A request uses the audit table of the state that authorized it. Changing the table makes all
// earlier decisions stale, including logins, so every request is audited once enabling a device has
// returned. The request record is written before the command, or before the charge of a refused
// request.
//
// # HTTP and performance
//
// Only net/http parses HTTP. A custom HTTP/1.1 server yields 19 % more lookups and 10 % more writes
// on three nodes, but needs 800 lines that parse untrusted input. fasthttp lacks HTTP/2, and its
// limits and errors differ from those that clients expect.
//
// An admitted request finishes even if its client disconnects; see initContext. checkAbandoned
// keeps a write or a charged request from starting if its client has already given it up.
//
// Lookups and new tokens are encoded without reflection, and IDs are hashed with pooled states.
// Tests compare both with the standard library. Lists of all tokens or leases read a frozen copy of
// the state. Holding the lock would delay all other requests by over a second at a million tokens,
// and listing in chunks could show a token whose parent is already revoked.
package httpapi
