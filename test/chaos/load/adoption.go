package load

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

// adoptionTime outlasts every run.
const adoptionTime = 24 * time.Hour

// adoptionSetup prepares the login methods of the old server, and starts the adoption. The leader
// checks the adopted tokens once a minute, which leaves room for idle phases.
func (l *Load) adoptionSetup() []request {
	token, _ := oldToken(0)
	return []request{
		l.enableLogin(oldUsers, "userpass"),
		{method: "POST", path: "sys/" + oldUsers + "/tune", body: map[string]any{
			"user_lockout_config": map[string]bool{"lockout_disable": true},
		}},
		l.enableLogin(oldApps, "approle"),
		{method: "POST", path: oldRole, body: map[string]any{"role_id": "app", "token_ttl": "2h"}},
		{method: "POST", path: "sys/grove/migration/adoption", body: map[string]any{
			"address": l.services.oldURL, "ca_cert": l.services.oldCA, "token": token,
			"duration": adoptionTime.String(),
		}},
	}
}

// newOldItem returns a credential of the old server. The cluster may refuse to adopt it, for example
// after many revocations by filter, so only a successful use shows that it must work.
func (c *client) newOldItem(topic history.Topic) *item {
	it := c.newItem(topic)
	it.adopts = true
	return it
}

// presenting returns a request with a credential of the old server. While that server is away, a node
// that lacks the credential answers with a 503. That is a refusal, and no failure of the node. So is
// the 503 for a token with a parent, while a revocation waits for the old server, and for a suspended one.
func (it *item) presenting(a request) request {
	a.interpret = func(r *response) {
		if it.Outage && strings.Contains(r.answer.Error, "the old server cannot be asked") ||
			strings.Contains(r.answer.Error, "is revoked here, but not yet there") || r.answer.Suspended() {
			r.outcome = history.Refused
		}
	}
	return a
}

// withoutOldServer calls do while the old server is away.
func (it *item) withoutOldServer(do func()) {
	it.Outage = true
	it.services.old.away.Store(true)
	do()
	it.services.old.away.Store(false)
	it.Outage = false
}

// endOld ends a credential in the cluster, half of the time while the old server is away.
func (it *item) endOld(ctx context.Context, path string, body map[string]any) {
	if end := func() { it.insist(ctx, history.EndItem, path, body) }; it.rand.IntN(2) == 0 {
		it.withoutOldServer(end)
	} else {
		end()
	}
}

// adoptToken brings a token to all nodes at once, uses it without the old server, and revokes it. Some
// tokens are revoked before their first use.
func (c *client) adoptToken(ctx context.Context) func() {
	it := c.newOldItem(history.OldToken)
	token, accessor := oldToken(it.ID)
	use := func() { it.try(history.UseItem, it.presenting(lookupSelf(token))) }
	if it.rand.IntN(4) != 0 {
		use()
		it.withoutOldServer(func() {
			task.Sleep(ctx, itemPause)
			use()
		})
	}
	if it.rand.IntN(2) == 0 {
		it.endOld(ctx, "auth/token/revoke", map[string]any{"token": token})
	} else {
		it.endOld(ctx, "auth/token/revoke-accessor", map[string]any{"accessor": accessor})
	}
	use()
	return use
}

// adoptSecretID logs in with a secret ID on all nodes at once, until its uses are gone. Some secret
// IDs are destroyed instead, before or after their first login.
func (c *client) adoptSecretID(ctx context.Context) func() {
	it := c.newOldItem(history.OldSecretID)
	it.Uses = oldSecretIDUses
	secret := oldSecretID(it.ID)
	login := it.presenting(post(oldApps+"/login", map[string]any{"role_id": "app", "secret_id": secret}))
	use := func() { it.try(history.UseItem, login) }
	fate := it.rand.IntN(4)
	if fate > 0 {
		use()
		it.withoutOldServer(func() { it.tryOnce(history.UseItem, login) })
	}
	if fate < 2 {
		it.endOld(ctx, oldRole+"/secret-id/destroy", map[string]any{"secret_id": secret})
	}
	use()
	use()
	return use
}

// adoptPassword logs a copied user in, with and without the old server, and replaces the password. It
// makes few logins before that, because each costs a node 50 ms or more of hashing.
func (c *client) adoptPassword(ctx context.Context) func() {
	it := c.newOldItem(history.OldPassword)
	user := fmt.Sprint("user-", it.ID)
	path := oldUsers + "/users/" + user
	login := func(password string) request {
		return it.presenting(post(oldUsers+"/login/"+user, map[string]any{"password": password}))
	}
	defer it.administer(history.ManageItem, "DELETE", path, nil)
	copied := it.administer(history.ManageItem, "POST", path, map[string]any{"adopt_password": true, "token_ttl": "2h"})
	cheapHash, err := bcrypt.GenerateFromPassword([]byte("another password"), bcrypt.MinCost)
	if copied.outcome != history.Applied || err != nil {
		return nil
	}
	it.tryOnce(history.MisuseItem, login("a guess"))
	var entity string
	use := func() { entity = cmp.Or(it.tryOnce(history.UseItem, login(oldPassword(user))).answer.Entity, entity) }
	use()
	it.withoutOldServer(use)
	it.endOld(ctx, path+"/password", map[string]any{"password_hash": string(cheapHash)})
	it.try(history.UseItem, login(oldPassword(user)))
	it.deleteEntity(entity)
	return nil
}
