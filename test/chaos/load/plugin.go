package load

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
	"github.com/tokengrove/grove/test/plugintest"
)

const (
	pluginMount = "chaos-plugin"
	// userRole has the ID of an item and the number of its request. It starts the name of the user, and is part of the
	// ID of the lease.
	userRole = "i%dr%d"
	// userTimeout is the time in which a lost request must be listed, and a user removed after its revocation.
	userTimeout = lease.IntentLife + 30*time.Second
)

// preparePlugin mounts the test plugin, unless the servers are of a release without plugins. The root password
// stays as it is, because a kill during its rotation may lose it.
func (l *Load) preparePlugin(ctx context.Context) error {
	if l.cfg.Plugin == (target.Plugin{}) {
		return nil
	}
	r, err := l.sendUntilAnswered(ctx, 0, request{method: "GET", path: "sys/grove/plugin-mounts", token: l.cfg.Root})
	if err != nil || r.answer.Status == http.StatusNotFound {
		return err
	}
	l.hasPlugin = true
	_, err = l.prepare(ctx,
		post("sys/plugins/catalog/secret/"+pluginMount,
			map[string]any{"command": plugintest.Command, "sha256": l.cfg.Plugin.SHA256}),
		request{
			method: "POST", path: "sys/mounts/" + pluginMount, key: l.keyPrefix + pluginMount,
			// Kills and restores repeat revocations. Their failures would keep the log busy in idle phases.
			body: map[string]any{"type": pluginMount, "options": map[string]string{"ignore_missing": "true"}},
		},
		post(pluginMount+"/config",
			map[string]any{"directory": l.cfg.Plugin.OutsideAtNodes, "password": plugintest.RootPassword}),
		post("sys/policies/acl/"+pluginMount,
			map[string]any{"policy": `path "` + pluginMount + `/creds/*" { capabilities = ["read"] }`}),
	)
	return err
}

// storeSingleUse stores a single-use secret, and returns the request that reads it. The item is nil after a failure.
func (c *client) storeSingleUse() (it *item, read request) {
	if !c.hasPlugin {
		return nil, read
	}
	it = c.newItem(history.PluginSecret)
	it.Uses = 1
	path := fmt.Sprintf("%s/once/%d", pluginMount, it.ID)
	if it.administer(history.IssueItem, "POST", path, map[string]any{"value": path}).outcome != history.Applied {
		return nil, read
	}
	return it, request{method: "GET", path: path, token: c.cfg.Root}
}

// readOnce stores a single-use secret, and reads it a moment later, so that a fault may come between. Half
// of the rounds begin with one read, which must succeed. All nodes then race for it.
func (c *client) readOnce(ctx context.Context) func() {
	it, read := c.storeSingleUse()
	if it == nil {
		return nil
	}
	task.Sleep(ctx, 3*itemPause)
	if it.rand.IntN(2) == 0 {
		it.send(history.UseItem, read)
	}
	race := func() { it.try(history.UseItem, read) }
	race()
	return race
}

// makeUsers asks each node for a user, with one token. The plugin answers late, so that faults meet users without a
// lease. Most rounds then revoke the token.
func (c *client) makeUsers(ctx context.Context) func() {
	it := c.newItem(history.OutsideUsers)
	created := it.administer(history.ManageItem, "POST", "auth/token/create",
		map[string]any{"policies": pluginMount, "meta": it.meta(), "ttl": "24h"})
	if created.token() == "" {
		return nil
	}
	requests := 0
	it.tryEach(history.IssueItem, func() request {
		requests++
		return request{
			method: "GET", token: created.token(),
			path:      fmt.Sprintf("%s/creds/"+userRole+"?fault=%s", pluginMount, it.ID, requests, 3*itemPause),
			interpret: func(r *response) { r.answer.User = r.body.Data.Username },
		}
	})
	if it.rand.IntN(8) != 0 {
		it.insist(ctx, history.EndItem, "auth/token/revoke", map[string]any{"token": created.token()})
	}
	return nil
}

// auditPlugin tries all single-use secrets again, and returns the outside users. It waits while one of them should
// still go, or be listed.
func (l *Load) auditPlugin(ctx context.Context) ([]history.OutsideUser, error) {
	if !l.hasPlugin {
		return nil, nil
	}
	for _, read := range slices.Concat(l.singleUseReads, l.restoredReads) {
		read()
	}
	isPending := func(u history.OutsideUser) bool { return !u.Listed && !u.Leased }
	for deadline := time.Now().Add(userTimeout); ; task.Sleep(ctx, itemPause) {
		users, err := l.outsideUsers(ctx)
		if err = cmp.Or(err, ctx.Err()); err != nil || !slices.ContainsFunc(users, isPending) || time.Now().After(deadline) {
			return users, err
		}
	}
}

func (l *Load) outsideUsers(ctx context.Context) (users []history.OutsideUser, err error) {
	listed, err := l.prepare(ctx,
		request{method: "GET", path: fmt.Sprint("sys/grove/plugin-intents?limit=", fsm.MaxPluginIntents)})
	if err != nil {
		return nil, err
	}
	leased, err := l.sendUntilAnswered(ctx, 0, // an empty list is a 404
		request{method: "LIST", path: "sys/leases/lookup/" + pluginMount + "/creds", token: l.cfg.Root})
	if err != nil {
		return nil, err
	}
	for _, name := range l.cfg.Plugin.Outside.Users() {
		account, err := l.cfg.Plugin.Outside.User(name)
		if err != nil {
			continue // it was removed just now
		}
		u := history.OutsideUser{Name: name}
		if _, err := fmt.Sscanf(name, userRole, &u.Item, &u.Request); err != nil {
			return nil, fmt.Errorf("the outside user %q is not one of the load: %w", name, err)
		}
		u.Leased = slices.Contains(leased.body.Data.Keys, fmt.Sprintf(userRole+"/", u.Item, u.Request))
		for _, intent := range listed.body.Data.Intents {
			u.Listed = u.Listed || intent.Request == account.RequestID
		}
		users = append(users, u)
	}
	return users, nil
}
