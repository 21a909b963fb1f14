// Package httpapi serves Vault's token API on a replicated state machine. It does not know how
// commands are replicated; it uses the interfaces Store and Cluster.
//
// # Layout
//
// This package routes requests and runs the checks around every handler. Start reading at
// pipeline.serve. The sub-packages are:
//
//	tokenapi     handlers for auth/token/ and cubbyhole/
//	sysapi       handlers for policies, leases, wrapping, audit devices, mounts and keys
//	clusterapi   handlers for health, membership, snapshots and metrics
//	helpapi      handlers for the OpenAPI document and ?help=1
//	apidoc       the description of all routes, from which those and docs/reference are generated
//	mounts       requests to mounted auth methods and secrets engines
//	kvapi        handlers for KV mounts, and the encryption of their values
//	mfaapi       handlers for identity/mfa and sys/mfa/validate
//	quotaapi     handlers for sys/quotas, and the enforcement of rate limits
//	passcode     verification of the second factor of a login
//	request      Route, and the Context that handlers receive
//	field, wire  request decoding and response encoding
//	apierror     error responses
//	idempotency  keys and stored data of requests with an Idempotency-Key
//	tokencrypto  generation and hashing of token IDs, and per-token encryption
//	acl, limit   policy evaluation and admission control
//	metric       the metrics registry
//	apitest      a server over a cluster in memory, for tests
//
// # Contract
//
// A handler builds one command or query and renders the response. Its route declares whether it
// reads or writes; the read barrier, charging and retries follow from that. To charge a limited
// token is to consume one of its uses.
//
//   - The checks in this package only refuse early. Apply decides, atomically with the effect.
//   - A local refusal counts only after a read barrier, because the replica may lag. The same
//     holds for a write that appears to be a no-op.
//   - Every request of a limited token is charged exactly once, even if it is refused.
//   - No response contains the text of an internal error, and every wait ends within 30 s.
//
// # Authorization
//
// A write is authorized on the local replica. Its command carries the epoch of that decision, and
// the handler runs again if a relevant policy, role or mount has changed since. A read barrier
// before each write would double its latency.
//
// # Admission
//
// A limited number of requests run at once. The others wait in one queue per client address, and
// the queues are served round-robin. Queues per token would let an attacker create any number of
// them, because tokens are not verified yet. Refusing immediately costs more than queueing, because
// refused clients retry at once. A request holds no slot while its body is read or its response is
// written, so a slow client occupies only its connection.
//
// docs/configuration.md lists the configurable limits. These are fixed:
//
//	resource                              bound                                  beyond it
//	body before the token is known        64 KiB                                 403
//	memory of decoded JSON                400 bytes a value, of max_body_memory  503
//	strings, lists and objects in a body  1 MiB, 10,000 elements                 400
//	concurrent logins                     max_requests, counted separately       as other requests
//	passwords hashed at once              one for each processor, for 20 s       503
//	addresses with a login rate           16,384                                 evicts the oldest
//	requests to one external server       32, for 10 s                           503
//	compiled ACLs                         10,000 lists of policies               cache is emptied
//	streams of an HTTP/2 connection       250                                    the client waits
//
// Status routes such as sys/health are never queued, so load balancers reach an overloaded node.
//
// # Requests with an Idempotency-Key
//
// The pipeline first looks for a stored response on the local replica. It returns one only after a
// read barrier, so that a revoked token gets no replay. If the replica lags, apply detects the key.
// A replay is not authorized again, since the original request was, but bound CIDRs still apply.
// The handler cannot run again, because its role, policies or target may be gone. All parts of the
// response other than the command's result are therefore fixed before the proposal and stored
// encrypted, and one function renders both the original and the replay.
//
// A limited token's read with a key runs before the charge, so that the charge can store the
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
// An admitted request finishes even if its client disconnects; see newContext.
//
// Lookups and new tokens are encoded without reflection, and IDs are hashed with pooled states.
// Tests compare both with the standard library. Lists of all tokens or leases read a frozen copy of
// the state. Holding the lock would delay all other requests by over a second at a million tokens,
// and listing in chunks could show a token whose parent is already revoked.
package httpapi
