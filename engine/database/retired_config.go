package database

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// retiredConfig is the previous version of a connection that was deleted or pointed to another
// database. It is kept while its leases may exist, because users must be dropped in the database in
// which they were created. A restore writes this form too; see retireReplaced.
type retiredConfig struct {
	config
	RetiredAt token.Instant `json:"until"`
	NextCheck token.Instant `json:"look"` // when pruneRetired next checks for leases
}

const (
	// retireGrace outlasts any request that started before the connection was retired.
	retireGrace = time.Minute
	// pruneInterval is the time between two scans for the leases of a retired connection.
	pruneInterval = time.Hour
)

func retiredKey(name string, generation int) string {
	return retiredPrefix + name + "/" + strconv.Itoa(generation)
}

// retire stores a copy of the connection for its existing leases.
func (c *config) retire(rq *engine.Request, name string) error {
	return rq.Storage.Save(retiredKey(name, c.Generation), &retiredConfig{
		config: *c, RetiredAt: rq.Now, NextCheck: rq.Now.Add(retireGrace),
	})
}

// deleteConfig deletes a connection. Its leases stay valid and can still be revoked.
func deleteConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	c := &config{}
	ok, err := rq.Storage.Load(configPrefix+name, c)
	if err != nil {
		return nil, err
	}
	rq.Storage.Delete(configPrefix + name)
	if ok {
		return nil, c.retire(rq, name)
	}
	// A restore to a moment may undo the first deletion and keep this one. The leases then need the copies too.
	for _, n := range rq.Storage.List(retiredPrefix + name + "/") {
		stored, _ := rq.Storage.Find(retiredPrefix + name + "/" + n)
		rq.Storage.Put(retiredPrefix+name+"/"+n, stored)
	}
	return nil, nil
}

// assignGeneration sets the generation of a new or redirected connection. If a retired version
// pointed to the same database, the connection takes over its generation and replaces it.
func (a *account) assignGeneration(rq *engine.Request, name string, c *config) error {
	id, next := a.databaseID(c), c.Generation
	for _, n := range rq.Storage.List(retiredPrefix + name + "/") {
		retired := &retiredConfig{}
		if _, err := rq.Storage.Load(retiredPrefix+name+"/"+n, retired); err != nil {
			return err
		}
		before, err := retired.account(rq, name)
		if err != nil {
			return err
		}
		if before.databaseID(&retired.config) == id {
			c.Generation = retired.Generation
			rq.Storage.Delete(retiredPrefix + name + "/" + n)
			return nil
		}
		next = max(next, retired.Generation+1)
	}
	c.Generation = next
	return nil
}

// connectionOf returns the connection that created a user. If that one is retired, it also returns
// the current connection of the same name, if there is one.
func (d *backend) connectionOf(rq *engine.Request, user *dynamicUser) (original, current *database, err error) {
	c, retired := &config{}, &retiredConfig{}
	exists, err := rq.Storage.Load(configPrefix+user.DB, c)
	if err != nil {
		return nil, nil, err
	}
	if !exists || c.Generation != user.Generation {
		if ok, err := rq.Storage.Load(retiredKey(user.DB, user.Generation), retired); err != nil {
			return nil, nil, err
		} else if ok {
			return d.loadRetired(rq, user.DB, retired, exists)
		}
	}
	original, err = d.load(rq, user.DB)
	return original, nil, err
}

// replacedConnections returns the versions of a user's connection that restores have replaced since its creation.
func (d *backend) replacedConnections(rq *engine.Request, user *dynamicUser, created token.Instant) (found []*database) {
	folder := retiredPrefix + user.DB + "/"
	for _, name := range rq.Storage.List(folder) {
		retired, _ := engine.LoadOrNil(rq.Storage, folder+name, &retiredConfig{}) // nil after an error
		if retired == nil || retired.RetiredAt < created || !strings.HasPrefix(name, strconv.Itoa(user.Generation)+"-") {
			continue
		}
		if db, _, err := d.loadRetired(rq, user.DB, retired, false); err == nil {
			db.key += "/" + name
			found = append(found, db)
		}
	}
	return found
}

// dropInEach succeeds if drop does in each database, with any version of its connection. Only one version may have
// the valid password, and a database that never had the user reports success too.
func dropInEach(ctx context.Context, versions []*database, drop func(Database) error) error {
	failures := map[string]error{}
	for _, db := range versions {
		id := db.databaseID(db.config)
		if err, tried := failures[id]; !tried || err != nil {
			db.worker = true
			failures[id] = db.do(ctx, drop)
		}
	}
	for _, db := range versions {
		if err := failures[db.databaseID(db.config)]; err != nil {
			return err
		}
	}
	return nil
}

func (d *backend) loadRetired(
	rq *engine.Request, name string, retired *retiredConfig, exists bool,
) (original, current *database, err error) {
	a, err := retired.account(rq, name)
	if err != nil {
		return nil, nil, err
	}
	if c, _ := engine.LoadOrNil(rq.Storage, configPrefix+name, &config{}); c != nil && c.External && retired.External &&
		c.Plugin == retired.Plugin {
		retired.PluginVersion = c.PluginVersion // the earlier version may no longer be registered
	}
	if original, err = d.open(rq, name, &retired.config, a); err != nil {
		return nil, nil, err
	}
	original.key += "/former/" + strconv.Itoa(retired.Generation)
	if !exists {
		return original, nil, nil
	}
	if current, err = d.load(rq, name); err != nil {
		return original, nil, nil // the current connection is only a fallback
	}
	if a.Username == current.Username && a.serverID(&retired.config) == current.serverID(current.config) {
		a.Password, a.Next, a.Candidates = current.Password, current.Next, current.Candidates // may have been rotated since
	}
	return original, current, nil
}

// pruneRetired checks at most one retired connection and deletes it if no lease needs it.
func pruneRetired(rq *engine.Request) error {
	for _, name := range rq.Storage.Names(retiredPrefix, "", storage.MaxListed) {
		for _, n := range rq.Storage.Names(retiredPrefix+name, "", storage.MaxListed) {
			retired := &retiredConfig{}
			key := retiredPrefix + name + n
			if err := peek(rq, key, retired); err != nil {
				return err
			}
			if rq.Now < retired.NextCheck {
				continue
			}
			if _, err := rq.Storage.Load(key, retired); err != nil { // detects conflicts
				return err
			}
			if rq.HasLeasesBefore == nil || rq.HasLeasesBefore(retired.RetiredAt.Add(retireGrace)) {
				retired.NextCheck = rq.Now.Add(pruneInterval)
				return rq.Storage.Save(key, retired)
			}
			rq.Storage.Delete(key)
			return nil
		}
	}
	return nil
}
