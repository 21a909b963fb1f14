package database

import (
	"cmp"
	"context"
	"math"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/token"
)

// rotationTimeout outlasts any attempt to rotate a password: remote.Rotation, and a statement that the server still
// runs. A rotation that is pending after this time was interrupted.
const rotationTimeout = time.Minute

// reset makes every node reconnect to the database.
func reset(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	c, err := engine.LoadOrNil(rq.Storage, configPrefix+name, &config{})
	if c == nil {
		return nil, cmp.Or(err, engine.Invalid("there is no connection %q", name))
	}
	c.Resets++
	return nil, rq.Storage.Save(configPrefix+name, c)
}

// rotateRoot gives the connection's account a password that only Grove knows. Both the old and the
// new password are stored until the change is confirmed.
func (d *backend) rotateRoot(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	if rq.Mount.Restored.Rehearsal {
		return nil, engine.ErrRehearsal
	}
	name := rq.Text("name")
	db, err := d.load(rq, name)
	if err != nil {
		return nil, err
	}
	if err := db.checkRootRotation(rq.Now); err != nil {
		return nil, err
	}
	began := time.Now()
	ctx, cancel := remote.Rotation.Since(ctx, began)
	defer cancel()
	// Detect an unavailable or overloaded database before storing a second candidate password.
	if db.Password, err = db.verifiedPassword(ctx); err != nil {
		return nil, err
	}
	if db.Next, err = db.config.newPassword(rq); err != nil {
		return nil, err
	}
	db.Candidates, db.config.Pending = nil, rq.Now
	return &engine.Response{Then: d.applyRootPassword(name, began)}, db.config.save(rq, name, db.account)
}

// checkRootRotation returns an error if the account's password cannot be rotated now.
func (db *database) checkRootRotation(now token.Instant) error {
	url := ""
	if v, err := db.decode(db.plugin.Fields().Kinds()); err == nil {
		url = v.Text("connection_url")
	}
	switch {
	case db.Username == "" || db.Password == "":
		return engine.Invalid("connection %q has no username and password that could be changed: "+
			"write these fields, and {{username}} and {{password}} in its connection_url", db.name)
	case url != "" && !strings.Contains(url, "{{password}}"):
		return engine.Invalid("connection_url has a password in it: " +
			"replace it with {{password}} and set the password field")
	case db.config.Pending > 0 && now < db.config.Pending.Add(rotationTimeout):
		return engine.Unreachable("the password of connection %q is already being changed: try again in a minute",
			db.name)
	}
	return checkQuotable("username", db.Username)
}

// applyRootPassword returns a handler that sets the password stored by rotateRoot.
func (d *backend) applyRootPassword(name string, began time.Time) engine.Handler {
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		ctx, cancel := remote.Rotation.Since(ctx, began)
		defer cancel()
		db, err := d.load(rq, name)
		if err != nil {
			return nil, err
		}
		if db.Next == "" {
			return nil, nil // already resolved concurrently
		}
		err = db.withPassword(ctx, db.Password, "", func(x Database) error {
			return x.SetPassword(ctx, db.Username, db.Next, db.config.Rotation)
		})
		if isInvalid(err) && CheckRotation(DecodeStatements(db.config.Rotation, nil)) != nil {
			return &engine.Response{Then: d.cancelRootRotation(name, db.Next, err)}, nil
		}
		if err != nil {
			return nil, err // recoverRootRotation will determine the valid password
		}
		// Statements can succeed without changing this account's password. Both passwords stay
		// stored until a login has shown which one is valid.
		switch password, err := db.verifiedPassword(ctx); {
		case err != nil:
			return nil, err
		case password != db.Next:
			return nil, engine.Invalid("the database refuses the new password of connection %q and still accepts the "+
				"old one: check root_rotation_statements", name)
		}
		return nil, db.finishRootRotation(rq, name, db.Next)
	}
}

// cancelRootRotation returns a handler that forgets a password that the database has never seen, so
// that the next attempt need not wait for rotationTimeout.
func (d *backend) cancelRootRotation(name, password string, refusal error) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		db, err := d.load(rq, name)
		if err == nil && db.Next == password {
			err = db.finishRootRotation(rq, name, db.Password)
		}
		return &engine.Response{Refusal: refusal}, err
	}
}

// finishRootRotation stores password as the account's only password.
func (db *database) finishRootRotation(rq *engine.Request, name, password string) error {
	db.Password, db.Next, db.Candidates, db.config.Pending = password, "", nil, 0
	return db.config.save(rq, name, db.account)
}

// recoverRootRotation determines the valid password after an interrupted root rotation. It handles
// at most one connection per call.
func (d *backend) recoverRootRotation(ctx context.Context, rq *engine.Request) error {
	for _, name := range rq.Storage.Names(configPrefix, "", math.MaxInt) {
		c := &config{}
		if err := peek(rq, configPrefix+name, c); err != nil {
			return err
		}
		if c.Pending == 0 || rq.Now < c.Pending.Add(rotationTimeout) {
			continue
		}
		db, err := d.loadForWorker(rq, name)
		if err != nil {
			return err
		}
		password, err := db.verifiedPassword(ctx)
		if err == nil {
			return db.finishRootRotation(rq, name, password)
		}
		db.config.Pending = rq.Now // retry after rotationTimeout
		return db.config.save(rq, name, db.account)
	}
	return nil
}
