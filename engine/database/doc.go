// Package database is the lease engine for database users. It creates a user for each request and
// drops it when the lease ends. It also rotates the passwords of static users.
//
// # Contract
//
// A Plugin contains all code specific to one type of database. The engine chooses names and
// passwords before it creates a user. Requests under one configuration share their connections.
//
// Storage:
//
//	config/NAME           a connection
//	role/NAME             a role of dynamic users
//	static/NAME           a static role
//	former/NAME/NUMBER    a connection that was deleted or changed while it had leases
//
// Invariants: passwords and connections are encrypted. A new password is stored before it is set.
//
// To add a kind of database, write engine/database/NAME with func New() database.Plugin, add it to
// engine/registry, and run the tests of test/databasetest on a real server. The package postgresql
// is the example.
//
// # External plugins
//
// A connection may instead name a plugin of the catalog; externalPlugin adapts it to Plugin. Every node runs
// its own process of it. The engine still names each user first. If the plugin returns another name, the lease
// gets that one before the client does. A crash in between leaves a user whose password nobody has.
//
// # Passwords
//
// A password changes in three steps: the new one is stored next to the old one, set in the
// database, and stored as the valid one. After a crash in between, the next attempt sets it again
// (static roles) or tries both (the account of the connection). The new password counts as valid
// once a login with it has succeeded, not because the old one was refused: a server may refuse
// every login for a while.
//
// The leader rotates static passwords when they are due, at most sixteen at once, the longest
// overdue first. A failed one waits for a minute, so a database that is down does not delay others.
// Reading a static password never waits for a rotation. After a failover or a restart of the database,
// the leader sets the present password again, because the server may not have received it.
//
// Names and passwords contain nothing that needs quoting, and statements of operators are filled in
// as text.
//
// # Load
//
// At most 128 requests wait for one connection, and further ones are refused: a database that never
// answers would otherwise occupy all requests of the node. Testing a new configuration has a queue
// of its own, so that the address of a dead database can be corrected. Creating credentials and
// rotate-root first check that the database answers; otherwise each attempt would leave an intent
// and a revocation, or two possible passwords.
//
// Revocations and rotations on the leader have connections of their own, because waiting clients
// may hold all others. The leader therefore opens up to twice max_open_connections.
//
// # Deleted connections
//
// A deleted or changed connection is kept until the last lease made with it has ended. Refusing the
// deletion would break tools that delete roles and connections first. Storing the connection in
// each lease would not follow changes of the account's password. A revocation drops the user at
// every address that the connection has had since the creation, until an operator forgets one.
// The latest address must lead to a writable server. At the others, a replica only has to lack the user.
package database
