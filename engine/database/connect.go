package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/phase"
)

// database is a decrypted connection, loaded for one request.
type database struct {
	d       *backend
	name    string
	key     string // key in pools
	plugin  Plugin
	outside *remote.Outside
	config  *config
	*account
	// worker marks background work on the leader. It uses a separate pool, because client requests
	// may exhaust the main one.
	worker bool
}

// load loads the named connection.
func (d *backend) load(rq *engine.Request, name string) (*database, error) {
	c, a, err := loadConfig(rq, name)
	if err != nil {
		return nil, err
	}
	return d.open(rq, name, c, a)
}

func (d *backend) open(rq *engine.Request, name string, c *config, a *account) (*database, error) {
	p, err := d.pluginOf(rq, name, c)
	if err != nil {
		return nil, err
	}
	return &database{
		d: d, name: name, key: rq.Mount.UUID + "/" + name, plugin: p, outside: rq.Outside, config: c, account: a,
	}, nil
}

// loadForWorker is like load, for background work on the leader.
func (d *backend) loadForWorker(rq *engine.Request, name string) (*database, error) {
	db, err := d.load(rq, name)
	if err == nil {
		db.worker = true
	}
	return db, err
}

// do calls f with a pool that uses the account's current password.
func (db *database) do(ctx context.Context, f func(Database) error) error {
	password, err := db.currentPassword(ctx)
	if err != nil {
		return err
	}
	return db.withPassword(ctx, password, "", f)
}

// withPassword calls f with a pool that uses password. purpose selects a separate pool. All calls
// to a stored connection go through this method.
func (db *database) withPassword(ctx context.Context, password, purpose string, f func(Database) error) error {
	c, err := db.connection(db.outside, db.plugin, password)
	if err != nil {
		return err
	}
	if db.worker {
		purpose += "/worker"
		if n := db.workerConnections(c); n > 0 {
			c.Values[connectionsField] = int64(n)
		}
	}
	return db.await(ctx, func() error {
		return db.d.pools.use(db.key+purpose, db.plugin, []any{db.config.Plugin, db.config.Resets, generationOf(db.plugin)}, c, f)
	})
}

const connectionsField = "max_open_connections"

// openConnections returns the size of a pool: 0 if the plugin has no setting for it, and a negative number for no limit.
func (db *database) openConnections(c *Connection) int {
	if _, hasField := db.plugin.Fields().Kinds()[connectionsField]; !hasField {
		return 0
	}
	return int(cmp.Or(c.Integer(connectionsField), DefaultConnections))
}

// workerConnections returns the size of the pool for background work, or 0 if the plugin has no setting for it.
func (db *database) workerConnections(c *Connection) int {
	if open := db.openConnections(c); open >= 0 {
		return min(open, MaxDrops)
	}
	return MaxDrops
}

// currentPassword returns the account's password. During an unfinished root rotation, it tries a
// login to choose between the old and the new one. After a restore, it chooses among the candidates.
func (db *database) currentPassword(ctx context.Context) (string, error) {
	if len(db.Candidates) > 0 {
		err := db.await(ctx, func() error { return db.chooseCandidate(ctx, db.outside, db.plugin) })
		return db.Password, err
	}
	if db.Next == "" {
		return db.Password, nil
	}
	err := db.withPassword(ctx, db.Next, "/next", func(x Database) error { return x.Ping(ctx) })
	switch {
	case hasLoggedIn(err):
		return db.Next, nil
	case isInvalid(err):
		return db.Password, nil
	}
	return "", err // either password may be valid
}

// hasLoggedIn interprets the result of Ping.
func hasLoggedIn(err error) bool { return err == nil || errors.Is(err, ErrReadOnly) }

// verifiedPassword is like currentPassword, but also requires a new login with the result. A
// refusal of the new password does not prove that the old one is valid: the server may refuse all
// logins. Nor does a replica, which may lag, or a pooled connection, which outlives a change of the password.
func (db *database) verifiedPassword(ctx context.Context) (string, error) {
	password, err := db.currentPassword(ctx)
	if err != nil {
		return "", err
	}
	a := *db.account
	a.Password = password
	return password, db.await(ctx, func() error { return a.verify(ctx, db.outside, db.plugin, true) })
}

// await runs a call that waits for the database. The leader's background work passes no gate, because its workers
// have their own limits and must not wait for clients.
func (db *database) await(ctx context.Context, call func() error) error {
	if db.worker {
		defer phase.Begin(ctx, phase.Outside).End()
		return call()
	}
	to := gateOf(db.key+" "+db.databaseID(db.config), db.name)
	if c, err := db.connection(db.outside, db.plugin, ""); err == nil {
		to.Places = db.openConnections(c)
	}
	return db.outside.Call(ctx, to, call)
}

func gateOf(key, name string) remote.Target {
	return remote.Target{Key: key, Name: fmt.Sprintf("database %q", name)}
}
