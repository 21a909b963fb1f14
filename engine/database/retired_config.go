package database

import (
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// retiredConfig is the previous version of a connection that was deleted or pointed to another
// database. It is kept while its leases may exist, because users must be dropped in every database
// that may have them. A restore writes this form too; see retireReplaced.
type retiredConfig struct {
	config
	RetiredAt token.Instant `json:"until"`
	NextCheck token.Instant `json:"look"`                // when pruneRetired next checks for leases
	Forgotten bool          `json:"forgotten,omitempty"` // see forgetAddress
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

// loadRetired opens the retired connection that is stored under number.
func (d *backend) loadRetired(rq *engine.Request, name, number string, retired *retiredConfig) (*database, error) {
	a, err := retired.account(rq, name)
	if err != nil {
		return nil, err
	}
	if c, _ := engine.LoadOrNil(rq.Storage, configPrefix+name, &config{}); c != nil && c.External && retired.External &&
		c.Plugin == retired.Plugin {
		retired.PluginVersion = c.PluginVersion // the earlier version may no longer be registered
	}
	db, err := d.open(rq, name, &retired.config, a)
	if err != nil {
		return nil, err
	}
	db.key += "/former/" + number
	if replacedByRestore := strings.Contains(number, "-"); replacedByRestore {
		return db, nil // its password may be the later one
	}
	c, current, err := loadConfig(rq, name)
	if err == nil && a.Username == current.Username && a.serverID(&retired.config) == current.serverID(c) {
		a.Password, a.Next, a.Candidates = current.Password, current.Next, current.Candidates // may have been rotated since
	}
	return db, nil
}

// pruneRetired checks at most one retired connection and deletes it if no lease needs it.
func pruneRetired(rq *engine.Request) error {
	for _, name := range rq.Storage.Names(retiredPrefix, "", math.MaxInt) {
		for _, n := range rq.Storage.Names(retiredPrefix+name, "", math.MaxInt) {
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
