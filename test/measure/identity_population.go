package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"runtime/debug"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/snapshot"
)

// Each entity is a member of one leaf group, and each leaf group of one department. Every group has
// one of groupPolicies policies.
const (
	leavesPerDepartment = 9
	groupPolicies       = 20
)

func groupPolicy(i int) string { return fmt.Sprint("shared-", i%groupPolicies) }

// addIdentities adds the entities and groups to a backup of the cluster and restores it, because
// three million requests would take minutes. It returns the heap that they need after a restore.
func (c *userCluster) addIdentities(ctx context.Context, entities, groups int) (heap uint64, err error) {
	empty, err := downloadState(ctx, c.Cluster)
	if err != nil {
		return 0, err
	}
	full, err := populate(empty, entities, groups)
	if err != nil {
		return 0, err
	}
	before := liveHeap()
	m, err := snapshot.Read(bytes.NewReader(full))
	if err != nil {
		return 0, err
	}
	heap = liveHeap() - before
	if n := m.Identities().Len(); n != entities {
		return 0, fmt.Errorf("the backup has %d entities, want %d", n, entities)
	}
	debug.FreeOSMemory()
	return heap, restoreLarge(ctx, c.Cluster, full, "identity/entity/name/"+userName(entities-1))
}

func liveHeap() uint64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // the second collection empties the pools
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

// populator writes to the identities of a state that no node runs. It keeps the first error.
type populator struct {
	store  *identity.Store
	stamp  identity.Stamp
	random io.Reader
	err    error
}

// populate adds the entities and groups to m, and returns its backup.
func populate(m *fsm.Machine, entities, groups int) ([]byte, error) {
	p := &populator{
		store: m.Identities(), stamp: identity.Stamp{At: m.Now(0), Epoch: m.Epoch()},
		random: rand.NewChaCha8([32]byte{}),
	}
	p.addGroups(groups, p.addEntities(m.MountTable(), entities))
	if p.err != nil {
		return nil, p.err
	}
	return backupOf(m)
}

func (p *populator) newID() identity.ID {
	id, err := identity.NewID(p.random)
	p.err = cmp.Or(p.err, err)
	return id
}

// addEntities adds entities that have metadata, and an alias with a user's name at each login method.
func (p *populator) addEntities(mounts *fsm.MountTable, n int) []identity.ID {
	approle, _ := mounts.Get("auth/approle/")
	userpass, _ := mounts.Get("auth/userpass/")
	ids := make([]identity.ID, n)
	for i := range ids {
		ids[i] = p.newID()
		name := userName(i)
		metadata := map[string]string{"email": name + "@example.com"}
		p.err = cmp.Or(p.err,
			p.store.PutEntity(&identity.EntityChange{ID: ids[i], Create: true, Name: &name, Metadata: &metadata},
				p.stamp),
			p.store.PutAlias(&identity.AliasChange{
				ID: p.newID(), Create: true, Mount: approle.Accessor, Name: name, Entity: ids[i],
			}, p.stamp),
			p.store.PutAlias(&identity.AliasChange{
				ID: p.newID(), Create: true, Mount: userpass.Accessor, Name: name, Entity: ids[i],
			}, p.stamp),
		)
	}
	return ids
}

// addGroups adds leaf groups, and a department after every leavesPerDepartment of them.
// Neighbouring entities are in different leaf groups.
func (p *populator) addGroups(n int, entities []identity.ID) {
	leaves := n - n/(leavesPerDepartment+1)
	var department []identity.ID
	for i, leaf := 0, 0; i < n; i++ {
		change := identity.GroupChange{ID: p.newID(), Create: true, Policies: &[]string{groupPolicy(i)}}
		if len(department) == leavesPerDepartment {
			change.Subgroups, department = new(department), nil
		} else {
			var members []identity.ID
			for e := leaf; e < len(entities); e += leaves {
				members = append(members, entities[e])
			}
			change.Members, department, leaf = &members, append(department, change.ID), leaf+1
		}
		p.err = cmp.Or(p.err, p.store.PutGroup(&change, p.stamp))
	}
}
