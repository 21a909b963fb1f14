package load

import (
	"context"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

// delegationSetup prepares the role of the creators, each of which has an entity of its own.
var delegationSetup = []request{
	{method: "PUT", path: "sys/policies/acl/creator", body: map[string]any{"policy": `
path "auth/token/create*" { capabilities = ["update"] }
path "app/work/*"         { capabilities = ["read", "update"] }`}},
	{method: "POST", path: "auth/token/roles/creator", body: map[string]any{
		"allowed_policies": "creator", "allowed_entity_aliases": "creator-*",
	}},
}

// beyondNarrowing has the checks that the policy of a creator allows, and its narrowed token does not.
var beyondNarrowing = []string{
	"capability=read&path=app/work/closed/a",
	"capability=update&path=app/work/open/a",
	"capability=read&path=app/work/open/denied",
}

// delegate lets a creator make a narrowed token with descendants. It tries them on all nodes, before
// and after the creator's entity is disabled.
func (c *client) delegate(ctx context.Context) func() {
	it := c.newItem(history.NarrowedTokens)
	alias := map[string]any{"entity_alias": fmt.Sprint("creator-", it.ID), "ttl": "2h"}
	creator := it.administer(history.ManageItem, "POST", "auth/token/create/creator", alias)
	defer it.deleteEntity(creator.answer.Entity)
	defer it.discard(creator.token())

	narrowed := it.derive(history.ManageItem, creator.token(), "create", map[string]any{
		"allow": []string{"read:app/work/open/*", "update:auth/token/create*"},
		"deny":  "app/work/open/denied", "max_depth": 2,
	})
	orphan := it.derive(history.ManageItem, narrowed, "create-orphan", map[string]any{
		"allow": []string{"read,update:app/work/*", "update:auth/token/create*"}, // it cannot get more
	})
	defer it.discard(orphan)
	last := it.derive(history.ManageItem, orphan, "create", map[string]any{})
	batch := it.derive(history.IssueItem, orphan, "create", map[string]any{"type": "batch"})
	if last == "" || batch == "" {
		return nil
	}
	tokens := []string{narrowed, orphan, last, batch}
	authorize := func(token, query string) request {
		return request{method: "GET", path: "sys/grove/authorize?" + query, token: token}
	}
	tryAll := func() {
		for _, token := range tokens {
			it.try(history.UseItem, authorize(token, "capability=read&path=app/work/open/a"))
		}
	}
	tryAll()
	for _, token := range tokens {
		it.tryEach(history.MisuseItem, func() request {
			a := authorize(token, beyondNarrowing[it.rand.IntN(len(beyondNarrowing))])
			if it.rand.IntN(2) == 0 {
				a.header = http.Header{"X-Grove-Consistency": {"stale"}}
			}
			return a
		})
		task.Sleep(ctx, itemPause)
	}
	it.try(history.MisuseItem, request{method: "POST", path: "auth/token/create", token: last})
	tryAll()
	if it.insist(ctx, history.EndItem, "identity/entity/id/"+creator.answer.Entity, map[string]any{"disabled": true}) {
		tryAll()
	}
	return nil
}

// derive lets a token create another one on any node. It returns "" if that fails, or if creator is "".
func (it *item) derive(k history.Kind, creator, route string, body map[string]any) string {
	if creator == "" {
		return ""
	}
	body["meta"], body["ttl"] = it.meta(), "2h"
	r := it.send(k, request{method: "POST", path: "auth/token/" + route, token: creator, body: body})
	return r.token()
}
