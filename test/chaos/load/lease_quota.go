package load

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// quotaMount is the login method of the lease count quotas. Each quota selects a role of its own.
const quotaMount = "auth/counted"

func quotaSetup(keyPrefix string) request {
	return request{
		method: "POST", path: "sys/" + quotaMount, key: keyPrefix + "counted", body: map[string]any{"type": "approle"},
	}
}

// quotaRound is the state of one lease count quota, whose number is Request.ID in the history.
type quotaRound struct {
	id     uint64
	name   string
	limit  int32
	entity string
	tokens []string
}

// fillQuotas takes one quota after the other through its life, until ctx ends. Logins on all nodes
// race for its last places, and revocations free some of them.
func (c *client) fillQuotas(ctx context.Context) {
	const pause = 50 * time.Millisecond
	for ; ctx.Err() == nil; c.rest(ctx, pause) {
		q := &quotaRound{id: c.lastID.Add(1), limit: 2 + c.rand.Int32N(7)}
		q.name = fmt.Sprint("counted-", q.id)
		for n, added := 4+c.rand.IntN(12), c.addQuota(q); added && n > 0 && ctx.Err() == nil; n-- {
			q.keep(c.onAllNodes(func() (history.Operation, request) {
				return c.quotaOp(history.QuotaLogin, q), q.login()
			})...)
			for c.rand.IntN(2) == 0 && len(q.tokens) > 0 {
				c.revokeCounted(history.QuotaRevoke, q)
			}
			c.rest(ctx, pause)
		}
		c.removeQuota(q)
	}
}

func (c *client) quotaOp(k history.Kind, q *quotaRound) history.Operation {
	return history.Operation{Client: c.index, Kind: k, Request: history.Request{ID: q.id, Uses: q.limit}}
}

// administerQuota sends a request about q with the root token.
func (c *client) administerQuota(k history.Kind, q *quotaRound, a request) response {
	a.token = c.cfg.Root
	return c.moveOnFailure(c.home, c.record(c.quotaOp(k, q), a, c.home))
}

func (q *quotaRound) login() request {
	return request{method: "POST", path: quotaMount + "/login", body: map[string]any{"role_id": q.name}}
}

func (q *quotaRound) keep(logins ...response) {
	for _, r := range logins {
		if auth := r.body.Auth; auth != nil {
			q.entity, q.tokens = auth.Entity, append(q.tokens, auth.ClientToken)
		}
	}
}

// addQuota creates the role, one token, and then the quota, which must count that token. All logins
// of a role have one entity, so both kinds of limits have the same effect. It reports whether the
// quota is in force.
func (c *client) addQuota(q *quotaRound) bool {
	role := map[string]any{
		"role_id": q.name, "bind_secret_id": false, "secret_id_bound_cidrs": "0.0.0.0/0,::/0", "token_ttl": "2h",
	}
	if c.administerQuota(history.ManageQuota, q,
		request{method: "POST", path: quotaMount + "/role/" + q.name, body: role}).outcome != history.Applied {
		return false
	}
	q.keep(c.record(c.quotaOp(history.QuotaLogin, q), q.login(), c.home))
	body := map[string]any{
		"path": quotaMount, "role": q.name, []string{"max_leases", "max_leases_per_entity"}[c.rand.IntN(2)]: q.limit,
	}
	r := c.administerQuota(history.PutQuota, q, request{
		method: "POST", path: "sys/quotas/lease-count/" + q.name, body: body,
	})
	return r.answer.Status == http.StatusNoContent
}

func (c *client) revokeCounted(k history.Kind, q *quotaRound) {
	c.administerQuota(k, q, request{
		method: "POST", path: "auth/token/revoke", body: map[string]any{"token": q.tokens[0]},
	})
	q.tokens = q.tokens[1:]
}

// removeQuota keeps the state small. What a failed request leaves behind does no harm.
func (c *client) removeQuota(q *quotaRound) {
	for len(q.tokens) > 0 {
		c.revokeCounted(history.ManageQuota, q)
	}
	c.administerQuota(history.ManageQuota, q, request{method: "DELETE", path: "sys/quotas/lease-count/" + q.name})
	c.administerQuota(history.ManageQuota, q, request{method: "DELETE", path: quotaMount + "/role/" + q.name})
	if q.entity != "" {
		c.administerQuota(history.ManageQuota, q, request{method: "DELETE", path: "identity/entity/id/" + q.entity})
	}
}
