package database

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// checkInterval is the time between two looks at the servers of a mount's static roles.
	checkInterval = 30 * time.Second
	// maxInstances keeps a server that restarts all the time from enlarging a role. The servers behind a load
	// balancer must fit, or they get the password again and again.
	maxInstances = 32
)

// instanceChecks remembers which mounts this node has checked within checkInterval.
type instanceChecks struct {
	mu   sync.Mutex
	last map[string]token.Instant // by the UUID of the mount
}

// begin reports whether the check of a mount is due.
func (c *instanceChecks) begin(mount string, now token.Instant) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last, ok := c.last[mount]; ok && now.Sub(last).Abs() < checkInterval {
		return false
	}
	maps.DeleteFunc(c.last, func(_ string, last token.Instant) bool { return now.Sub(last).Abs() >= checkInterval })
	c.last[mount] = now
	return true
}

// instanceOf returns the result of Identified, or "".
func instanceOf(ctx context.Context, x Database) string {
	server, ok := x.(Identified)
	if !ok {
		return ""
	}
	ctx, cancel := remote.Aside.Start(ctx)
	defer cancel()
	return server.Instance(ctx)
}

func (s *staticRole) addInstance(instance string) {
	if instance != "" && !slices.Contains(s.Instances, instance) {
		s.Instances = append(s.Instances[max(0, len(s.Instances)+1-maxInstances):], instance)
	}
}

// isWatched reports whether a new server gets the password. One from a snapshot may have been replaced since.
func (s *staticRole) isWatched(r engine.Restore) bool {
	return len(s.Instances) > 0 && s.Next == nil && !s.fromSnapshot(r) && !s.isInherited(r)
}

// findLostPasswords finds the static roles whose server has not been given the present password. A promoted
// replica may have missed the last rotation, and a restarted Redis has its saved passwords. Grove does not try a
// login, because the user may be limited to other hosts, and failed logins can lock it.
func (d *backend) findLostPasswords(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	if !d.checks.begin(rq.Mount.UUID, rq.Now) {
		return nil, nil
	}
	names := rq.Storage.Names(staticPrefix, "", math.MaxInt)
	roles := make([]staticRole, len(names))
	connections := map[string]bool{}
	for i, name := range names {
		if err := peek(rq, staticPrefix+name, &roles[i]); err != nil {
			return nil, err
		}
		if roles[i].isWatched(rq.Mount.Restored) {
			connections[roles[i].DB] = true
		}
	}
	instances := d.presentInstances(ctx, rq, slices.Sorted(maps.Keys(connections)))
	var lost []string
	for i, name := range names {
		if roles[i].mayBeLost(rq.Mount.Restored, instances) {
			lost = append(lost, name)
		}
	}
	return &engine.Response{Then: repeatPasswords(lost, instances)}, nil
}

// mayBeLost reports whether the role's server may lack the password. instances is the result of presentInstances.
func (s *staticRole) mayBeLost(r engine.Restore, instances map[string]string) bool {
	return s.isWatched(r) && instances[s.DB] != "" && !slices.Contains(s.Instances, instances[s.DB])
}

// presentInstances returns the instance of each connection whose server tells it.
func (d *backend) presentInstances(ctx context.Context, rq *engine.Request, connections []string) map[string]string {
	ctx, cancel := remote.Aside.Start(ctx)
	defer cancel()
	instances := map[string]string{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, name := range connections {
		db, err := d.loadForWorker(rq, name)
		if err != nil {
			continue // the next rotation reports it
		}
		calls.Go(func() {
			instance := db.presentInstance(ctx)
			mu.Lock()
			defer mu.Unlock()
			instances[name] = instance
		})
	}
	calls.Wait()
	return instances
}

// presentInstance opens a new connection, because a pooled one may have stayed at the former server.
func (db *database) presentInstance(ctx context.Context) (instance string) {
	password, err := db.currentPassword(ctx)
	if err != nil {
		return ""
	}
	c, err := db.connection(db.outside, db.plugin, password)
	if err != nil {
		return ""
	}
	_ = db.await(ctx, func() error { // the next check tries again
		x, err := db.plugin.Open(c)
		if err != nil {
			return err
		}
		instance = instanceOf(ctx, x)
		return x.Close()
	})
	return instance
}

// repeatPasswords returns a handler that makes a rotation to the present password due, a batch at a time. As a
// rotation, it cannot overlap with another one. Clients keep the password that they have read.
func repeatPasswords(names []string, instances map[string]string) engine.Handler {
	if len(names) == 0 {
		return nil
	}
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		batch := names[:min(len(names), rotationBatch)]
		for _, name := range batch {
			s := &staticRole{}
			if _, err := rq.Storage.Load(staticPrefix+name, s); err != nil {
				return nil, err
			}
			if !s.mayBeLost(rq.Mount.Restored, instances) {
				continue
			}
			s.Next, s.Pending = s.Password, 0
			if err := rq.Storage.Save(staticPrefix+name, s); err != nil {
				return nil, err
			}
		}
		return &engine.Response{Then: repeatPasswords(names[len(batch):], instances)}, nil
	}
}
