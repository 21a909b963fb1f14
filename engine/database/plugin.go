package database

import (
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// Plugin is the driver for one type of database. One value serves all connections of that type and
// is safe for concurrent use.
type Plugin interface {
	// Fields returns the plugin-specific configuration fields, such as "connection_url".
	Fields() engine.Group
	// UsernameLength returns the maximum length of a username in bytes.
	UsernameLength() int
	// Open validates the configuration and reports problems with engine.Invalid. It need not
	// connect: the methods of Database do that, each under its own context.
	Open(c *Connection) (Database, error)
}

// LongUsernames is implemented by a Plugin whose servers differ in the length of usernames, and
// refuse a name that is too long. UsernameLength then applies only to the default names.
type LongUsernames interface {
	// MaxUsernameLength returns the maximum length of a name from a username_template in bytes.
	MaxUsernameLength() int
}

// SettingsChecker is implemented by a Plugin that refuses more in a written connection than in a stored one, which
// must keep working.
type SettingsChecker interface {
	// CheckSettings reports contradictory settings with engine.Invalid.
	CheckSettings(c *Connection) error
}

// CreationOnly is implemented by a Plugin that has no other statements than those of the creation. A write with
// others is refused.
type CreationOnly interface {
	// OnlyCreates marks the plugin.
	OnlyCreates()
}

// DefaultConnections is the default of the field "max_open_connections". If a Plugin has that field, it also
// limits the concurrent revocations.
const DefaultConnections = 4

// Connection holds the settings for connecting to a database.
type Connection struct {
	// Username and Password are the current credentials of the account that manages users.
	Username, Password string
	// Values holds the other configuration fields, including those of Plugin.Fields.
	engine.Values
	// Outside supplies the connections, as in engine.Request.
	Outside *remote.Outside `json:"-"`
}

// Database is a handle to a database. Its methods are safe for concurrent use and return when ctx
// ends. They fail with engine.Unreachable if the database does not respond and with engine.Invalid
// if it refuses. Errors never contain passwords.
type Database interface {
	Users
	// Ping checks that the account can log in. ErrReadOnly implies that it can.
	Ping(ctx context.Context) error
	// Close releases the connections. No other method is called during or after Close.
	Close() error
}

// Users manages the users of a database. statements are those of the role as they were
// written; see DecodeStatements and Fill. If they are blank, the plugin uses its defaults.
type Users interface {
	// Create creates a user that can log in until u.Expires.
	Create(ctx context.Context, u User, statements []string) error
	// Renew changes the expiry time of a user.
	Renew(ctx context.Context, name string, until time.Time, statements []string) error
	// Drop locks a user out, ends its sessions, and then removes it and its privileges. It succeeds if
	// the database shows that the user does not exist. It returns a Notice if the user stays locked out.
	Drop(ctx context.Context, name string, statements []string) error
	// SetPassword changes the password of an existing user.
	SetPassword(ctx context.Context, name, password string, statements []string) error
}

// HostUsers is implemented by a Database in which a user has one account for each client host.
type HostUsers interface {
	// Hosts returns the hosts for which statements create a user, or nil if their text does not tell.
	Hosts(creation []string) []string
	// DropAt is like Drop. It falls back on hosts if it may not list the accounts.
	DropAt(ctx context.Context, name string, hosts Hosts, statements []string) error
}

// Hosts says where to look for the accounts of a user.
type Hosts struct {
	Names   []string
	Certain bool // they are those of the creation, and no guess
}

// Identified is implemented by a Database that notices when another server answers at its address.
type Identified interface {
	// Instance identifies the server that takes changes now. The result is another one after a failover,
	// and after a restart that can lose passwords. It is empty if the server does not tell.
	Instance(ctx context.Context) string
}

// Replicated is implemented by a Database whose servers replicate users. Its other methods change nothing at a
// read-only server, and fail with ErrReadOnly if they reach no other.
type Replicated interface {
	// EndAtReplica ends the sessions of a user at a server that may be read-only, and writes nothing. It reports
	// whether the user has neither a login nor a session there.
	EndAtReplica(ctx context.Context, name string) (ended bool, err error)
}

// Orphaning is implemented by a Database whose sessions outlive a dropped user, and no longer tell its name.
// Sessions at a replica must therefore end before the drop arrives there.
type Orphaning interface {
	Replicated
	// LockOut takes a user's login away at the first server that answers, or fails with ErrReadOnly.
	LockOut(ctx context.Context, name string) error
}

// ErrReadOnly reports that the account has logged in, but only at read-only servers.
var ErrReadOnly = engine.Unreachable("the database is read-only: connection_url must lead to the primary")

// LocalUsers is implemented by a Database whose servers do not replicate users. After a failover, the server
// at the address lacks a user that still logs in at its home.
type LocalUsers interface {
	// Home is like Ping, and describes the server that would create a user now.
	Home(ctx context.Context) (Home, error)
	// DropFrom is like Drop. It fails with ErrHomeMissing unless it has reached the home, or has evidence
	// that the home has restarted.
	DropFrom(ctx context.Context, name string, home Home) error
	// Instances returns the Home.Instance of the server and of its peers. It fails unless it reaches them all.
	Instances(ctx context.Context) ([]string, error)
}

// Home is the server that has created a user. It is empty in the leases of earlier releases.
type Home struct {
	Instance string `json:"instance"`
	Servers  int    `json:"servers,omitempty"` // counts the home, its primary and its replicas; 0: unknown
}

// HomeIDLength is the length of a Home.Instance, which tells it from the number of an earlier address.
const HomeIDLength = 40

// ErrHomeMissing reports that a user may still exist at a server that DropFrom has not reached.
var ErrHomeMissing = engine.Unreachable("a server that may have the user is not at the connection's " +
	"address, and Grove has not reached it among the replicas")

// RightsChecker is implemented by a Database that can check the rights of its account.
type RightsChecker interface {
	// MissingRights has one sentence for each right that revocations need and the account lacks. It leaves
	// out what it cannot find out.
	MissingRights(ctx context.Context) []string
}

// RotationChecker is implemented by a Database whose account needs a right for each static user.
type RotationChecker interface {
	// MissingRotationRight is like MissingRights for the built-in rotation of one user. It returns "" for none.
	MissingRotationRight(ctx context.Context, name string) string
}

// Notice is the result of a Drop that ends the lease, but leaves something to an operator. It names the user.
type Notice string

// Error implements error.
func (n Notice) Error() string { return string(n) }

// User describes a user to create.
type User struct {
	Name, Password string
	Expires        time.Time

	issuance *issuance // for external plugins
}
