package database

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// rotationBatch is the maximum number of passwords rotated concurrently.
const rotationBatch = 16

// Due implements engine.Periodic. It rotates a batch of static passwords that are due. If there are
// none, it recovers interrupted root rotations, prunes retired connections, and looks for lost passwords.
func (d *backend) Due(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	if rq.Mount.Restored.Rehearsal {
		return nil, pruneRetired(rq)
	}
	due, err := dueRoles(rq)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range due {
		s, err := loadStatic(rq, name)
		if err != nil {
			return nil, err
		}
		switch err := s.beginRotation(rq, name); {
		case err == nil:
			names = append(names, name)
		case !isInvalid(err):
			return nil, err
		default: // a missing or unusable password policy must not block other roles
			s.Pending, s.Error = rq.Now, err.Error()
			if err := rq.Storage.Save(staticPrefix+name, s); err != nil {
				return nil, err
			}
		}
	}
	if len(names) == 0 {
		if err := d.recoverRootRotation(ctx, rq); err != nil || rq.Storage.Written() {
			return nil, err
		}
		return &engine.Response{Then: d.findLostPasswords}, pruneRetired(rq)
	}
	return &engine.Response{Then: func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		return &engine.Response{Then: saveEach(d.applyPasswords(ctx, rq, names, d.loadForWorker), nil)}, nil
	}}, nil
}

// dueRoles returns the next batch of static roles to rotate. The longest overdue come first, so
// retries against a dead database do not starve the roles of other databases.
func dueRoles(rq *engine.Request) (names []string, err error) {
	type row struct {
		name string
		due  token.Instant
	}
	var rows []row
	for _, name := range rq.Storage.Names(staticPrefix, "", math.MaxInt) {
		s := &staticRole{}
		if err := peek(rq, staticPrefix+name, s); err != nil {
			return nil, err
		}
		if at := s.nextRotation(rq.Mount.Restored); at <= rq.Now && !s.waitsForTakeover(rq.Mount.Restored) {
			rows = append(rows, row{name, at})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.due, b.due) })
	for _, r := range rows[:min(len(rows), rotationBatch)] {
		names = append(names, r.name)
	}
	return names, nil
}

// saveEach stores the result of each rotation in a separate transaction, so that a conflict or
// error in one does not lose the others.
func saveEach(rotations []*rotation, errs []error) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		if len(rotations) == 0 {
			return nil, errors.Join(errs...)
		}
		err := rotations[0].save(rq)
		return &engine.Response{Then: saveEach(rotations[1:], append(errs[:len(errs):len(errs)], err))}, nil
	}
}

// peek is like Tx.Load, but a concurrent change of key does not cause a conflict.
func peek(rq *engine.Request, key string, v any) error {
	b, ok := rq.Storage.Peek(key)
	if !ok {
		return nil
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("decoding storage entry %q: %w", key, err)
	}
	return nil
}

// rotation is one attempt to set the password of a static role.
type rotation struct {
	role     *staticRole // as loaded before the attempt
	name     string
	password string
	instance string // the server before the attempt, so that a failover during it is noticed
	db       *database
	err      error
}

// applyPasswords concurrently sets the pending passwords of the named static roles in their
// databases. load selects the pools for clients or those for background work.
func (d *backend) applyPasswords(ctx context.Context, rq *engine.Request, names []string, load loadFunc) []*rotation {
	var all []*rotation
	for _, name := range names {
		c := &rotation{name: name}
		if c.role, c.err = loadStatic(rq, name); c.err == nil && c.role.Next != nil {
			c.err = c.prepare(rq, load)
		}
		all = append(all, c)
	}
	var running sync.WaitGroup
	for _, c := range all {
		if c.err == nil && c.role.Next != nil {
			running.Go(func() {
				c.err = c.db.do(ctx, func(x Database) error {
					c.instance = instanceOf(ctx, x)
					return x.SetPassword(ctx, c.role.Username, c.password, c.role.Rotation)
				})
			})
		}
	}
	running.Wait()
	return all
}

type loadFunc func(rq *engine.Request, name string) (*database, error)

func (c *rotation) prepare(rq *engine.Request, load loadFunc) error {
	plain, err := rq.Open(staticPrefix+c.name, c.role.Next)
	if err != nil {
		return err
	}
	c.password = string(plain)
	c.db, err = load(rq, c.role.DB)
	return err
}

// save stores the result of the rotation. It reads only the role, so other writes cannot conflict
// with it. It does nothing if the role was deleted or another attempt has finished the rotation.
func (c *rotation) save(rq *engine.Request) error {
	stored, ok, err := c.reload(rq)
	if err != nil || !ok {
		return err
	}
	if c.err != nil {
		stored.Error = c.err.Error()
		if isInvalid(c.err) && !stored.isRepeating() {
			stored.Next = nil // the database's rules for passwords would refuse the same one for ever
		}
		return rq.Storage.Save(staticPrefix+c.name, stored)
	}
	if !stored.isRepeating() {
		stored.Password, stored.Rotated = stored.Next, rq.Now
		stored.Outdated, stored.Instances = false, nil
	}
	stored.Next, stored.Pending, stored.Error = nil, 0, ""
	stored.addInstance(c.instance)
	return rq.Storage.Save(staticPrefix+c.name, stored)
}

// reload returns the stored role and reports whether this rotation is still pending in it.
func (c *rotation) reload(rq *engine.Request) (stored *staticRole, ok bool, err error) {
	stored = &staticRole{}
	_, err = rq.Storage.Load(staticPrefix+c.name, stored)
	return stored, c.role.Next != nil && bytes.Equal(stored.Next, c.role.Next), err
}
