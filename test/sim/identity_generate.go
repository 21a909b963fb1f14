package sim

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

var (
	userNames  = []string{"amy", "bob", "eve", "joe"}
	groupNames = []string{"dev", "ops"}
	// derivedIDs are the entity IDs of the logins before the upgrade.
	derivedIDs = []identity.ID{{1}, {2}}
)

func oneOf[T any](g *generator, all []T) T { return all[g.r.IntN(len(all))] }

// sometimes returns a pointer to value half of the time, and otherwise nil.
func sometimes[T any](g *generator, value T) *T {
	if g.r.IntN(2) == 0 {
		return nil
	}
	return &value
}

func (g *generator) newID() identity.ID {
	g.serial++
	random := hashOf(g.serial)
	id, err := identity.NewID(bytes.NewReader(random[:]))
	if err != nil {
		panic(err)
	}
	return id
}

// someID picks a key of objects, or an unknown ID if there is none.
func someID[T any](g *generator, objects map[identity.ID]T) identity.ID {
	if len(objects) == 0 {
		return identity.ID{0xff}
	}
	return oneOf(g, slices.SortedFunc(maps.Keys(objects), identity.ID.Compare))
}

// entityID picks an entity, and rarely a merged or deleted one.
func (g *generator) entityID() identity.ID {
	s := &g.m.identities
	id := someID(g, s.entities)
	for i := 0; i < 3 && s.entity(id) == nil; i++ {
		id = someID(g, s.entities)
	}
	return id
}

func (g *generator) identityPolicies() []string {
	return slices.DeleteFunc(slices.Clone(policyNames), func(string) bool { return g.r.IntN(3) != 0 })
}

func (m *mountModel) isAuthAccessor(accessor string) bool {
	return slices.ContainsFunc(m.authPaths(), func(path string) bool { return "auth_"+m.uuid[path] == accessor })
}

func (m *mountModel) authPaths() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.uuid)), func(path string) bool {
		return !strings.HasPrefix(path, "auth/")
	})
}

// identityCommand makes a command about entities and groups. Few come before the upgrade.
func (g *generator) identityCommand() fsm.Command {
	methods := g.m.mounts.authPaths()
	if len(methods) == 0 {
		g.serial++
		return &fsm.EnableMount{Caller: g.caller(), Mount: newMount(mountPaths[0], fmt.Sprintf("u%d", g.serial))}
	}
	path := oneOf(g, methods)
	switch n := g.r.IntN(20); {
	case n < 3:
		return g.entityChild()
	case !g.raised && g.r.IntN(8) != 0:
		return g.transact(path, g.m.mounts.uuid[path])
	case n < 8:
		return g.entityLogin(path)
	case n < 10:
		return g.outdatedUse()
	case n < 15:
		return g.entityCommand("auth_" + g.m.mounts.uuid[path])
	}
	return g.groupCommand("auth_" + g.m.mounts.uuid[path])
}

func (g *generator) entityCommand(mount string) fsm.Command {
	s := &g.m.identities
	switch n := g.r.IntN(13); n {
	case 12:
		return g.offboardCommand()
	case 0:
		return &fsm.DeleteEntities{Caller: g.caller(), IDs: []identity.ID{g.entityID()}}
	case 1:
		return &fsm.DeleteEntityAlias{Caller: g.caller(), ID: someID(g, s.aliases)}
	case 2, 3:
		merge := identity.Merge{To: g.entityID(), From: []identity.ID{g.entityID()}}
		if id, a := s.aliasOf(s.entity(merge.To), mount); a != nil {
			merge.Keep = []identity.ID{id}
		}
		return &fsm.MergeEntities{Caller: g.caller(), Merge: merge, Force: g.r.IntN(2) == 0}
	case 4, 5:
		change := identity.AliasChange{
			ID: someID(g, s.aliases), Mount: mount, Name: oneOf(g, userNames), Entity: g.entityID(),
		}
		if change.Create = n == 4; change.Create {
			change.ID = g.newID()
		}
		return &fsm.PutEntityAlias{Caller: g.caller(), Change: change}
	}
	change := identity.EntityChange{
		ID: g.entityID(), Name: sometimes(g, fmt.Sprint("person", g.r.IntN(8))),
		Disabled: sometimes(g, g.r.IntN(2) == 0),
		Policies: sometimes(g, g.identityPolicies()),
		Metadata: sometimes(g, map[string]string{"team": oneOf(g, groupNames)}),
	}
	if change.Create = g.r.IntN(5) == 0; change.Create {
		change.ID = g.newID()
	}
	return &fsm.PutEntity{Caller: g.caller(), Change: change}
}

func (g *generator) groupCommand(mount string) fsm.Command {
	s := &g.m.identities
	id := someID(g, s.groups)
	switch n := g.r.IntN(12); {
	case n < 3 && len(s.groups) < 6:
		id = g.newID()
		return &fsm.PutGroup{Caller: g.caller(), Change: identity.GroupChange{
			ID: id, Create: true, Name: new(fmt.Sprint("group", g.serial)), External: new(g.r.IntN(2) == 0),
			Policies: new(g.identityPolicies()),
		}}
	case n == 3:
		return &fsm.DeleteGroup{Caller: g.caller(), ID: id}
	case s.groups[id] == nil:
	case s.groups[id].aliasMount != "" && n == 4:
		return &fsm.DeleteGroupAlias{Caller: g.caller(), ID: s.groups[id].alias}
	case s.groups[id].aliasMount == "" && s.groups[id].external || n == 5:
		return &fsm.PutGroupAlias{Caller: g.caller(), Change: identity.GroupAliasChange{
			ID: g.newID(), Create: true, Mount: mount, Name: oneOf(g, groupNames), Group: id, Key: g.newID(),
		}}
	}
	return &fsm.PutGroup{Caller: g.caller(), Change: identity.GroupChange{
		ID: id, Policies: sometimes(g, g.identityPolicies()),
		Members:   sometimes(g, []identity.ID{g.entityID(), g.entityID()}),
		Subgroups: sometimes(g, []identity.ID{someID(g, s.groups)}),
	}}
}

// entityLogin makes a login. Sometimes its proposer does not know the alias or a policy yet, as in
// the second of two simultaneous first logins.
func (g *generator) entityLogin(path string) fsm.Command {
	s, uuid := &g.m.identities, g.m.mounts.uuid[path]
	claim := identity.Claim{
		Mount: "auth_" + uuid, Name: oneOf(g, userNames), Groups: groupNames[g.r.IntN(3):],
		GroupSource: oneOf(g, groupSources),
	}
	if a := s.aliasNamed(claim.Mount, claim.Name); a != nil && g.r.IntN(8) != 0 {
		claim.Entity = a.entity.id
	} else if claim.Entity, claim.NewAlias = g.newID(), g.newID(); g.r.IntN(3) == 0 {
		claim.Entity = oneOf(g, derivedIDs)
	}
	if g.r.IntN(10) != 0 {
		_, claim.Policies = s.afterLogin(&claim)
	}
	g.count++
	proof := token.Proof{Mount: claim.Mount, GroupSource: claim.GroupSource}
	if g.r.IntN(8) != 0 { // a person, whose account may have two names
		proof.Account = oneOf(g, []string{claim.Name, claim.Name, claim.Name, "shared"})
	}
	return &fsm.EntityLogin{Claim: claim, Transact: fsm.Transact{
		Caller: fsm.Caller{Epoch: g.m.config.epoch}, Mount: path, UUID: uuid,
		Login: &fsm.Login{Alias: claim.Name, Token: token.Record{
			Hash: hashOf(g.count), Accessor: accessorOf(g.count), Type: token.Service, Path: path + "login",
			TTL:      g.seconds(30, 120),
			Policies: []string{"default"},
			Login:    token.Login{Mount: uuid, Entity: claim.Entity.String(), Proof: proof.Pack()},
		}},
	}}
}

// entityCaller picks a live token of a login, or one with an inherited entity, if it finds one.
func (g *generator) entityCaller() fsm.Caller {
	c := fsm.Caller{Epoch: g.m.config.epoch}
	for range 20 {
		c.Token = g.target()
		if n := g.m.find(fsm.Target{Token: c.Token}); n != nil && !n.rec.Login.IsZero() {
			break
		}
	}
	return c
}

// entityChild makes the child of a token with an entity. Some ask for another entity.
func (g *generator) entityChild() fsm.Command {
	c := &fsm.CreateToken{Caller: g.entityCaller()}
	g.count++
	c.Token = token.Record{
		Hash: hashOf(g.count), Accessor: accessorOf(g.count), Parent: c.Caller.Token, Type: token.Service,
		Path: paths[0],
		TTL:  g.seconds(30, 120), Policies: []string{"default"},
	}
	if g.r.IntN(3) == 0 {
		c.Token.Login.Entity, c.Token.Role = g.entityID().String(), oneOf(g, []string{"delegate", "delegate", ""})
	}
	return c
}

// outdatedUse makes a request that was authorized just before the last change of its entity.
func (g *generator) outdatedUse() fsm.Command {
	c := &fsm.UseToken{Caller: g.entityCaller()}
	if n := g.m.tokens[c.Caller.Token]; n != nil {
		// No decision about a token is older than the token, whose login may have begun an epoch.
		if id, _ := identity.ParseID(n.rec.Login.Entity); g.m.identities.changed[id] > n.epoch+1 {
			c.Caller.Epoch = g.m.identities.changed[id] - 1
		}
	}
	return c
}
