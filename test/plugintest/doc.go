// Package plugintest builds Grove's test plugin, and looks into the outside system that it manages.
//
// The plugin is built on OpenBao's SDK. Its first argument selects its type: "secret" (the default), "auth",
// "database", or "database-single" for a database plugin that does not multiplex. It reports the version in
// the variable TESTPLUGIN_VERSION. If TESTPLUGIN_START is "exit", "hang" or "refuse", it fails to start.
// With "initialize" it reads its storage, and then reports that its initialization has failed.
//
// # The outside system
//
// It is a folder; see Outside. Every change of it needs the root password.
//
//	root         the root password
//	users/NAME   a User, as JSON
//	down         while this file exists, every access fails
//	held/ID      a request that waits, and goes on when the file is removed
//
// # Secrets engine
//
//	config         write directory and password; a read returns only the directory
//	creds/ROLE     read or write: a new user with a lease, with optional ttl and max_ttl. Renewals are counted
//	               in the User. Revoking a missing user is an error, as it is with LDAP, unless the mount has
//	               the option ignore_missing.
//	keys           a new user with a lease, which only the data of the last answer names. size, internal_size and
//	               renewed_size pad the answers, and raw makes the first one raw. A renewal replaces the user, and
//	               with last it is the only one.
//	rotate-root    changes the root password outside and then in storage, and undoes that if the storage refuses
//	once/NAME      a write stores value, and a read returns it once. Only a lock in the process guards it.
//	overwrite/KEY  writes rising numbers to data/KEY until three writes have failed, and returns their errors
//
// # Login method
//
//	users/NAME     write password, policies, groups and the usual token_ fields. The policy root is accepted.
//	login/NAME     needs password, and keeps it in the data for renewals, as RADIUS does. A renewal fails if the
//	               password, the policies or the client's address have changed. The tokens of the user
//	               "fixed" are not renewable.
//	public/ticket  a login that is a creation, with size bytes of internal data. Each renewal needs the ticket of the
//	               previous one, asks for more policies, and describes its request in data/ticket.
//
// # Both
//
//	data/KEY       create, read, update, patch, delete and list with after and limit; the field is value
//	echo           returns the request as the plugin sees it, and sets the header X-Echo. So do public/echo,
//	               which needs no token, and admin, which needs sudo.
//	process        returns pid, name, args, executable, directory, env, options, and the counts of rollback calls,
//	               invalidations and lookaheads
//	system         returns what the server says; the fields policy and wrap make it generate and wrap
//	answer/KIND    raw, redirect, wrapped, warning, invalid, denied, coded (418), internal
//	fault          only runs the fault
//	log            writes text to the standard error, count times
//
// # Faults
//
// creds, rotate-root, login and fault take the field fault, which strikes after the outside system has changed:
// "crash" exits, "freeze" stops the process with SIGSTOP, "hold" waits in the folder held, "hang" waits until
// the call is cancelled, and a duration such as "2s" waits that long.
//
// # Database plugin
//
// A connection has the fields directory, username (root) and password. With rename=true the plugin changes the
// names that it is given. A statement "fault:KIND" runs that fault, and the statement "fail" is refused with an
// error that quotes the passwords. Statements and the connection's other fields are recorded in the User.
package plugintest
