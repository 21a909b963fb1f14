// Package explorer searches for ways in which the holder of a credential can exceed its limits.
//
// A seed yields a script: random steps of holders, mixed with steps of an administrator. The script
// runs against the real HTTP handler in this process, over one state machine and with a clock of
// its own. Every third step uses a listener with stale_reads.
//
// Contract: the model is an upper bound. It follows from the manual and the guarantees, and shares
// no code with the product. The server may refuse what the model allows, but it may never admit
// what the model refuses. Three lower bounds keep a server that refuses everything from passing: a
// correct login yields a token with the rights of its role, the step of a holder stops no token
// outside of its reach, and a run fails if it has never seen an entrance admit and refuse.
//
//	rights.go, model.go   what a credential may do at most; start reading here
//	setup.go              the mounts, accounts, groups and roles with which each script starts
//	step_*.go             the steps, each with its effect on the model
//	entrances.go          the ways to present a credential, and the checks after each step
//	binding.go            the client certificates of the holders, and a thief who lacks their key
//	plugin.go             the login method and the secrets engine that plugins serve
//	script.go             generating, playing and shrinking scripts
//
// # Steps
//
// scripts/explore plays 10,000 scripts of 30 steps, and `scripts/check -e2e` plays the first 40
// seeds.
//
// Holders log in with every method, and create, narrow, bind, exchange, wrap, rotate, renew, lock
// and revoke tokens. They also repeat requests, change a password, list and move secrets, encrypt
// and decrypt, issue keys to customers, and obtain and revoke X.509 and SSH certificates. People
// ask for an offer, approve and deny such requests, and collect their tokens. They also sign in to
// a client and consent to a resource. The client redeems the codes, and AppRoles exchange the consents.
//
// In between, an administrator locks, disables, deletes and offboards, changes policies, groups,
// plans and the offer, adds keys to customers, rotates keys and issuers, and restores a backup or a
// moment of the archive. The administrator also undoes a mistaken revocation, and recovers a policy
// or a login method.
//
// Every second step sends its checks and token operations as parts of combined requests, charged
// checks included. A part stands between two lookups of the root token, unless its response is
// wrapped.
//
// # Checks
//
// The model says what each credential may do at most, how long it lives, and what it may spend.
// After each step, the explorer checks:
//   - Every token: whether it works, and ten of its rights.
//   - The credential that has acted, those whose state in the model has changed, and one more in
//     turn: the API, waits, pages, checks, a gateway, Envoy, transit, a plugin's mount with a fake
//     owner, introspection, userinfo, OAuth2, events, repeats and unwrapping. If such a credential is
//     bound, all these entrances and an exchange must refuse it without a certificate or with another key.
//   - The credential that has acted: what sys/grove/why tells it about itself and about another
//     token.
//   - Every customer: that its usage has all admitted requests, and that its tokens show its name.
//   - Every ciphertext: that it decrypts.
//   - Every access request with an approval: that it yields no token once it has ended, or a party
//     has lost its login or its right.
//   - Every authorization code: that it yields no token once it has ended, or its login has stopped.
//   - Every certificate: that OCSP and cert/SERIAL call it good until it is revoked or its token
//     ends, and never again.
//   - With -thorough, every credential: all of these, for each right that the entrance can ask for.
//
// These checks spend no uses and no budgets; steps of their own do that. A run prints how often
// each action and entrance admitted and refused, and fails on a zero.
//
// # Reading a failure
//
// A failure is shrunk to the steps that it needs. "t8" is the token that step 8 has obtained, "w8"
// a wrapping token, "j8" a JWT, "c8" a certificate, "r8" an access request and "a8" an authorization code.
// `scripts/explore -seed N` repeats it.
//
//	3  log in as bob at auth/github  => 200 t3
//	4  t3 writes auth/token/create-orphan {}  => 200 t4
//	5  the administrator disables the entity of bob at auth/github
//	   rights: admitted although its holder is disabled; the credential is t4
//
// # Extending the explorer
//
// Write the model from the manual and not from the code, and never loosen it to make a run pass.
//
// `scripts/explore -planted` takes protections out of the product, one at a time, and requires that
// the explorer finds each. The bugs are in test/explorer/planted_bugs_test.go, and enter the build
// like those of test/chaos. A new way to obtain or use a credential needs a step or an entrance,
// and a new rule of the model needs a planted bug.
//
// # Limits
//
// The explorer has one node, so lag and failovers are left to chaos runs. It does not play OIDC in
// a browser, entity_alias, merges of entities, imported keys, leases, count quotas, the rates of
// plans, offers with two approvals or upgraded clusters. It undoes only the revocations of single
// trees, and recovers neither secrets nor roles. Its step "switch sites" demotes the machine and
// promotes a standby, but no real archive connects the two.
//
// # Thefts
//
// The files theft_*.go play a second kind of script, in which an operator contains and ends a stolen
// login. Its model, theft_model.go, is exact: all credentials but the thief's must keep working.
//
// `scripts/explore -theft` plays these scripts. Holders obtain every kind of credential through
// many hops, rotate each other's keys, read secrets, and end the tokens in between. An operator
// then contains a random source, spares a branch, ends the rest and releases the source, while the
// holders go on. No credential of the thief may work at any entrance, all others must, and the
// report from the audit records must have exactly the secrets that the thief has read. Beyond the
// bounds of an origin (docs/creators.md), the server may list a descendant as undecided instead.
// These scripts have no restores, and -planted includes their bugs.
//
// # Namespaces
//
// The files team_*.go play a third kind, in which a busy namespace sends every route beside a quiet
// one that has equal names. It needs no model: the quiet namespace must get the same answers from a
// second node without the busy one.
//
// `scripts/explore -teams` plays these scripts, for P25. The quiet namespace is a sibling of the
// busy one, its parent, or root. The busy one sends the quiet one's accessors, lease IDs, entity
// IDs and mount accessors, and names that are crafted to reach it. The second node gets the same
// clock, index and random numbers, and must answer with the same bytes. No answer to the busy
// namespace may show anything of the other. When root deletes the busy namespace, both nodes must
// hold equally many rows of each kind.
//
// The requests are the examples of the reference, so a new route needs no step. TestTeamsMatrix
// sends each of them to the quiet namespace, to root and to the busy namespace itself, also those
// that only root serves. A route that rightly shows the namespaces below its own belongs in
// showsDescendants, and rows that outlast a deletion in outlastDeletion, both in team_check.go. No
// engine has a network there, so the routes that need an outside service are refused. `-teams
// -planted` has a bug for each class of OpenBao's advisories about namespaces.
package explorer
