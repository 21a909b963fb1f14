package database

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/token"
)

// staticRole is an existing database user whose password Grove rotates.
type staticRole struct {
	DB       string        `json:"db_name"`
	Username string        `json:"username"`
	Period   time.Duration `json:"period"`
	Rotation []string      `json:"rotation,omitempty"`
	Password []byte        `json:"password,omitempty"` // the last confirmed password, encrypted
	Rotated  token.Instant `json:"rotated,omitempty"`  // when Password was set
	// Next is the new password of an unfinished rotation, last attempted at Pending. The database
	// may already have it. It is set again until the database confirms or refuses it.
	Next    []byte        `json:"next,omitempty"` // encrypted
	Pending token.Instant `json:"pending,omitempty"`
	Error   string        `json:"error,omitempty"` // why the last attempt failed
	// Outdated reports that a restore has brought Password back, and could not tell whether it is current.
	Outdated bool `json:"outdated,omitempty"`
	// Instances are the last servers at which Password was set; see Identified and findLostPasswords.
	Instances []string `json:"instances,omitempty"`
	// Created is set only for a role that was created in a restored copy; see isInherited.
	Created token.Instant `json:"created,omitempty"`
}

// minPeriod is the minimum rotation_period.
const minPeriod = 5 * time.Second

// nextRotation returns the time of the next rotation or retry. An outdated password
// is rotated immediately. Snapshots of another cluster are exempt, because a
// rotation would lock out that cluster's clients.
func (s *staticRole) nextRotation(r engine.Restore) token.Instant {
	switch {
	case s.Next != nil || s.Error != "":
		return s.Pending.Add(rotationTimeout)
	case s.Outdated && !r.Foreign:
		return r.At
	}
	return s.Rotated.Add(s.Period)
}

// isInherited reports whether another cluster may still rotate the password, and hand it out.
func (s *staticRole) isInherited(r engine.Restore) bool { return r.Copy && s.Created <= r.Inherited }

// waitsForTakeover reports whether no rotation may start by itself. One that a request has begun since the
// restore goes on, because the database may already have its password.
func (s *staticRole) waitsForTakeover(r engine.Restore) bool {
	return s.isInherited(r) && (s.Next == nil || s.Pending <= r.At)
}

// isRepeating reports whether the unfinished rotation only sets the present password again.
func (s *staticRole) isRepeating() bool { return s.Next != nil && bytes.Equal(s.Next, s.Password) }

// fromSnapshot reports whether the password was restored, and may not be the current one.
func (s *staticRole) fromSnapshot(r engine.Restore) bool {
	return s.Outdated || r.Foreign && s.Rotated < r.At
}

func loadStatic(rq *engine.Request, name string) (*staticRole, error) {
	s := &staticRole{}
	ok, err := rq.Storage.Load(staticPrefix+name, s)
	if err == nil && !ok {
		err = engine.Invalid("unknown role: %s", name)
	}
	return s, err
}

func readStatic(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	s, err := engine.LoadOrNil(rq.Storage, staticPrefix+rq.Text("name"), &staticRole{})
	if s == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{
		"db_name": s.DB, "username": s.Username, "rotation_period": int64(s.Period / time.Second),
		"rotation_statements": engine.OrEmpty(s.Rotation), "credential_type": "password",
	}
	if s.Rotated > 0 {
		data["last_vault_rotation"] = rq.Time(s.Rotated).Format(time.RFC3339Nano)
	}
	return &engine.Response{Data: data}, nil
}

// writeStatic creates or updates a static role. It sets the password of a new role immediately.
func (d *backend) writeStatic(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	s := &staticRole{}
	exists, err := rq.Storage.Load(staticPrefix+name, s)
	if err != nil {
		return nil, err
	}
	before := *s
	engine.Set(rq.Values, "db_name", &s.DB)
	engine.Set(rq.Values, "username", &s.Username)
	engine.Set(rq.Values, "rotation_period", &s.Period)
	engine.Set(rq.Values, "rotation_statements", &s.Rotation)
	if err := s.check(rq); err != nil {
		return nil, err
	}
	if exists && (before.DB != s.DB || before.Username != s.Username) {
		return nil, engine.Invalid("username and db_name of a static role cannot be changed: " +
			"delete the role and create a new one")
	}
	db, err := d.load(rq, s.DB)
	if err != nil {
		return nil, err
	}
	if err := db.checkRoleAllowed(name, s.DB); err != nil {
		return nil, err
	}
	if err := d.checkStatements(db.config, "rotation_statements", s.Rotation); err != nil {
		return nil, err
	}
	if !exists {
		if err := db.checkUnshared(rq, s.Username); err != nil {
			return nil, err
		}
		if rq.Mount.Restored.Copy {
			s.Created = rq.Now
		}
	}
	if s.Password != nil {
		return nil, rq.Storage.Save(staticPrefix+name, s)
	}
	return &engine.Response{Then: d.applyStaticPassword(name)}, s.beginRotation(rq, name)
}

func (s *staticRole) check(rq *engine.Request) error {
	switch {
	case s.DB == "":
		return engine.Invalid("db_name is missing: set it to the name of a connection, as in %sconfig/NAME",
			rq.Mount.Path)
	case rq.Text("rotation_schedule") != "":
		return engine.Invalid("rotation_schedule is not supported: use rotation_period")
	case s.Period < minPeriod:
		return engine.Invalid("rotation_period %s is too short: %s or more is allowed", s.Period, minPeriod)
	}
	return cmp.Or(checkCredentialType(rq), checkQuotable("username", s.Username))
}

// beginRotation stores the next password, or keeps the one of an unfinished rotation.
func (s *staticRole) beginRotation(rq *engine.Request, name string) error {
	if rq.Mount.Restored.Rehearsal { // even a new role may name a user of the other cluster
		return engine.ErrRehearsal
	}
	needsNew := s.Outdated || s.Rotated.Add(s.Period) <= rq.Now
	if s.Next == nil || (s.isRepeating() && needsNew) {
		c := &config{}
		if _, err := rq.Storage.Load(configPrefix+s.DB, c); err != nil {
			return err
		}
		p, err := c.newPassword(rq)
		if err != nil {
			return err
		}
		if s.Next, err = rq.Seal(staticPrefix+name, []byte(p)); err != nil {
			return err
		}
	}
	s.Pending, s.Error = rq.Now, ""
	return rq.Storage.Save(staticPrefix+name, s)
}

// rotateRole changes the password now.
func (d *backend) rotateRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	s, err := loadStatic(rq, name)
	if err != nil {
		return nil, err
	}
	// Refuse overlapping attempts: the database could apply a delayed one after a later rotation.
	if s.Next != nil && s.Error == "" && rq.Now < s.Pending.Add(rotationTimeout) {
		return nil, engine.Unreachable("the password of role %q is already being changed: try again in a minute", name)
	}
	if s.isRepeating() {
		s.Next = nil
	}
	return &engine.Response{Then: d.applyStaticPassword(name)}, s.beginRotation(rq, name)
}

// applyStaticPassword returns a handler that completes beginRotation within a client's request.
func (d *backend) applyStaticPassword(name string) engine.Handler {
	began := time.Now()
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		ctx, cancel := remote.Rotation.Since(ctx, began)
		defer cancel()
		c := d.applyPasswords(ctx, rq, []string{name}, d.load)[0]
		switch {
		case c.err == nil:
			return &engine.Response{Then: func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
				return nil, c.save(rq)
			}}, nil
		case c.role.Password == nil && isInvalid(c.err):
			return &engine.Response{Then: c.discardRole}, nil
		case isInvalid(c.err):
			return &engine.Response{Then: func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
				return &engine.Response{Refusal: c.err}, c.save(rq)
			}}, nil
		}
		return nil, c.err
	}
}

// discardRole deletes a new role after the database has refused its first password.
func (c *rotation) discardRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	_, ok, err := c.reload(rq)
	if err == nil && ok {
		rq.Storage.Delete(staticPrefix + c.name)
	}
	return &engine.Response{Refusal: c.err}, err
}

// staticCreds returns the last confirmed password of a static role.
func staticCreds(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	s, err := loadStatic(rq, name)
	if err != nil {
		return nil, err
	}
	if s.Password == nil {
		return nil, engine.Unreachable("the password of role %q is not set yet, and Grove keeps retrying: %s",
			name, cmp.Or(s.Error, "the database has not confirmed the last attempt"))
	}
	password, err := rq.Open(staticPrefix+name, s.Password)
	if err != nil {
		return nil, err
	}
	rs := &engine.Response{Data: map[string]any{
		"username": s.Username, "password": string(password),
		"last_vault_rotation": rq.Time(s.Rotated).Format(time.RFC3339Nano),
		"rotation_period":     int64(s.Period / time.Second),
		"ttl":                 int64(max(0, s.Rotated.Add(s.Period).Sub(rq.Now)) / time.Second),
	}}
	if s.fromSnapshot(rq.Mount.Restored) {
		rs.Warnings = []string{
			"this password was restored from a snapshot and may be out of date: if it does not work, " +
				"write rotate-role/" + name,
		}
	}
	if s.Next != nil || s.Error != "" {
		rs.Warnings = []string{"this password is being changed: if it no longer works, read it again"}
		if s.Error != "" {
			rs.Warnings[0] += "; the last attempt failed: " + s.Error
		}
	}
	if s.waitsForTakeover(rq.Mount.Restored) {
		rs.Warnings = []string{"this cluster is a restored copy, so it does not rotate this password, and the " +
			"original may have changed it: to take over, " + engine.TakeoverAdvice}
	}
	return rs, nil
}

// checkUnshared rejects a username that another static role or a connection already uses on the
// same server. Each rotation would invalidate the other's password.
func (db *database) checkUnshared(rq *engine.Request, username string) error {
	server := db.serverID(db.config)
	sameServer := map[string]bool{} // connections to this server
	for _, name := range rq.Storage.List(configPrefix) {
		c := &config{}
		if err := peek(rq, configPrefix+name, c); err != nil {
			return err
		}
		a, err := c.account(rq, name)
		if err != nil {
			continue // encrypted with another cluster's key, and therefore unusable
		}
		sameServer[name] = a.serverID(c) == server
		if sameServer[name] && a.Username == username {
			return engine.Invalid("username %q is the account of connection %q: rotate-root/%s changes its password",
				username, name, name)
		}
	}
	for _, name := range rq.Storage.List(staticPrefix) {
		s := &staticRole{}
		if err := peek(rq, staticPrefix+name, s); err != nil {
			return err
		}
		if sameServer[s.DB] && s.Username == username {
			return engine.Invalid("static role %q already has username %q: "+
				"two roles would overwrite each other's password", name, username)
		}
	}
	return nil
}
