// Package engine defines login methods (Method) and secrets engines with leases (LeaseEngine) and
// without (SecretsEngine): the parts of Grove that talk to other systems or compute with secrets.
//
// # Contract
//
// An engine knows neither Raft nor routes. It declares paths below its mount, with a handler for
// each operation. A handler runs on the node that received the request, without a lock, until its
// context ends. It reads and writes the storage of its mount through a Tx and describes the effect
// in its Response. All of that happens in one replicated step. If something that the handler read
// has changed meanwhile, nothing happens and the handler runs again. Therefore a handler has no
// effects of its own, keeps nothing that matters between calls, and may run more than once for one
// request. A lease engine creates external resources only in Secret.Make.
//
// # Invariants
//
//   - An engine reaches the network and the node's files only through Request.Outside. A cache of
//     connections or fetched data has that value in its key, because mounts may differ in their rights.
//   - Secrets are stored as hashes or encrypted (Sealer), never in clear.
//   - Wrong credentials and unknown users get the same answer after the same work.
//
// # How to add a login method
//
//  1. Write engine/internal/NAME/NAME.go with func New() engine.Method. Copy engine/userpass, or
//     engine/approle if there are sub-paths, use counts and expiry.
//  2. Implement Typed and Described, and add the method to engine/registry. Routes, ACLs, parsing,
//     LIST, sys/auth, disabling, prefix revocation and the reference need nothing else. Each path
//     with a Schema gets a form in the web interface. Declare every stored key in layout.go, as the
//     storage.Layout of the MountType, and add a case to test/contract.
//  3. For the token parameters of a role or user, embed TokenParams in the stored type, add
//     TokenGroup to the Schema of the path, call Update in the write and Show in the read.
//     DeprecatedParams has the old spellings. Set Object.Policies in the layout, so that operators are
//     warned of missing policies.
//  4. A login returns Response.Login. Policies, TTLs, ID and accessor are filled in by httpapi.
//     Login.Alias identifies the user; Login.Data reaches Renew in the record of the token.
//  5. Call Request.Locked before any work, and return ErrForbidden if it is true. For wrong
//     credentials return Denied, and do the same work for an unknown user.
//  6. Delete a tree of storage with Tx.DeletePrefix, which conflicts with no other request, unlike
//     a listing. To take one use of something, load, decrement and save it, and return the Login:
//     Apply settles races.
//  7. Errors: Invalid (400), ErrNotFound and Missing (404), ErrForbidden (403), Unreachable (503).
//     Any other error is a 500, and its text goes to the log only.
//  8. Call JSON APIs through a remote.Pool, and give any other client library the Dialer of
//     Request.Outside. Make its calls inside Outside.Call, pass the context to each, and add no
//     timeout or semaphore. Bound all clients and caches that the method keeps. A test with enginetest.NoNetwork shows that the library uses the dialer.
//  9. Store secrets that are needed again with Request.Seal. Without a Sealer the request
//     fails, so no clear text reaches the log.
//  10. Test the handlers with engine/enginetest, the servers that they call with test/testservices,
//     equal refusals in httpapi/mounts/login_cases_test.go, and the API in test/api.
//
// # How to add a lease engine
//
// As above, with func New() engine.LeaseEngine and engine/webhook as the example. A handler answers
// with Response.Secret. Then, in this order:
//
//  1. The intent is replicated: mount, path, Secret.Internal (encrypted) and a deadline.
//  2. Secret.Make creates the resource, within the deadline of the request and in 90 s at most.
//  3. The lease is committed, unless the token died meanwhile. One use of a use-limited token is
//     charged here.
//  4. The client gets the answer.
//
// If Make or the commit fails, or the intent's deadline passes, the lease engine's Revoke is called
// on the leader until it succeeds or is parked. Without Make, one log entry creates the lease.
//
// The order matters:
//   - The intent comes before Make. Otherwise a node that dies between them leaves a database user
//     that is never revoked.
//   - Secret.Internal names the resource, so the engine chooses the name before it makes anything.
//   - The commit comes after Make. A lease that existed earlier could be revoked during Make:
//     Revoke would find nothing and succeed, and then the resource would appear. For the same
//     reason an intent outlives its token until Make has ended.
//   - The intent's deadline is later than Make's timeout. No order keeps the external system from
//     working past that timeout; engines limit such work with that system's own settings,
//     such as statement_timeout or VALID UNTIL.
//   - After a commit without an answer, the node abandons the lease: it may exist, but the secret
//     reached no client.
//   - A renewal first extends the resource, then the lease. A resource that lives too long is
//     removed with its lease; one that dies early is an outage.
//
// For an external change without a lease, such as a new password of the engine's account, store
// the intended value and answer with Response.Then, which runs once that is replicated. A later
// request must be able to continue from the first write. Work that is due without a request belongs
// in Periodic.
//
// # How to add an engine without leases
//
// As above, with func New() engine.SecretsEngine and enginetest.Notary as the example. Path tells
// how each path is admitted: see Public, Computes and EndsCredentials. The engine may implement
// Periodic. Any path may have the operation Patch, and may list in pages with PageFields and
// Request.ListPage. A restore does not remove the entries below storage.KeptPrefix.
// KV is not an engine of this package; package httpapi/kvapi gives the reasons.
//
// An engine that issues certificates keeps them in Request.Certificates, and not in its storage. They
// then expire by themselves, can end with their token, and appear in searches and notices.
//
// # Shared decisions
//
//   - A method does not see entities. It reports an alias and groups, and Apply finds the entity.
//   - Each processor hashes at most one password at a time, so that logins delay each
//     other and not the node.
//   - Each node limits its own rate of logins. The lockout, which guessing must not
//     evade, is replicated. It ends lockout_duration after the failure that caused it; later
//     failures do not extend it, or anyone could lock a user out forever.
//   - A refused login is checked again after a read barrier only if its input has changed. So a
//     wrong password costs one hash on a lagging replica, too.
//   - Stored entries have no deadline: a method checks times when it reads, and deletes
//     expired entries.
//
// # Certificates that must not log in
//
// Such a certificate has a marked serial number (LoginBar). The mark works without state, even in
// other clusters. An extension would need a registered OID, and inherited limits would have to
// outlive their token.
package engine
