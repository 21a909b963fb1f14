package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

// A person is a user of a login method, with the entity and the tokens that the user's logins make.
// The login method is AppRole, because it hashes no password.
const personMount = "auth/people/"

// personPolicy lets a person create tokens, and read the own entity through a template.
const personPolicy = `
path "auth/token/*"                              { capabilities = ["read", "update"] }
path "identity/entity/id/{{identity.entity.id}}" { capabilities = ["read"] }
path "app/people/all"                            { capabilities = ["read"] }`

// personSetup returns the requests that prepare the servers for persons. The tokens of the role
// "delegate" have another entity than their parent.
func personSetup(keyPrefix string) []request {
	return []request{
		{method: "PUT", path: "sys/policies/acl/person", body: map[string]any{"policy": personPolicy}},
		{method: "POST", path: "sys/auth/people", key: keyPrefix + "people", body: map[string]any{"type": "approle"}},
		{method: "POST", path: "auth/token/roles/delegate", body: map[string]any{"allowed_entity_aliases": "delegate"}},
	}
}

// person is the state of one person, whose number is Request.ID in the history.
type person struct {
	id     uint64
	name   string
	entity string   // the ID that a login has returned
	logins []string // the tokens of logins
	tokens []personToken
}

// personToken is the token of a login, or one of its descendants.
type personToken struct{ id, entity string }

// managePersons takes one person after the other through first logins, a disable and an enable,
// until ctx ends.
func (c *client) managePersons(ctx context.Context) {
	const pause = 50 * time.Millisecond
	for ; ctx.Err() == nil; c.rest(ctx, pause) {
		p := &person{id: c.lastID.Add(1)}
		p.name = fmt.Sprint("person-", p.id)
		if c.addPerson(p) {
			c.setDisabled(ctx, p, history.DisableEntity)
			for n := c.rand.IntN(40); n >= 0 && ctx.Err() == nil; n-- {
				c.actAs(p)
				c.rest(ctx, pause)
			}
			c.setDisabled(ctx, p, history.EnableEntity)
			c.actAs(p)
		}
		c.removePerson(p)
	}
}

func (c *client) personOp(k history.Kind, p *person) history.Operation {
	return history.Operation{Client: c.index, Kind: k, Request: history.Request{ID: p.id}}
}

// administer sends a request about p with the root token.
func (c *client) administer(k history.Kind, p *person, a request) response {
	a.token = c.cfg.Root
	return c.moveOnFailure(c.home, c.record(c.personOp(k, p), a, c.home))
}

func (p *person) login() request {
	return request{method: "POST", path: personMount + "login", body: map[string]any{"role_id": p.name}}
}

// addPerson creates the user, logs in on all nodes at once, and creates descendants of a login. It
// reports whether a login succeeded.
func (c *client) addPerson(p *person) bool {
	role := map[string]any{
		"role_id": p.name, "bind_secret_id": false, "secret_id_bound_cidrs": "0.0.0.0/0,::/0",
		"token_policies": "person", "token_ttl": "2h",
	}
	if c.administer(history.ManagePerson, p,
		request{method: "POST", path: personMount + "role/" + p.name, body: role}).outcome != history.Applied {
		return false
	}
	for _, r := range c.onAllNodes(func() (history.Operation, request) {
		return c.personOp(history.Login, p), p.login()
	}) {
		p.keepLogin(r)
	}
	if p.entity == "" {
		return false
	}
	parent := p.logins[0]
	for _, a := range []request{
		{path: "auth/token/create"},
		{path: "auth/token/create/delegate", body: map[string]any{"entity_alias": "delegate"}},
		{path: "auth/token/create", body: map[string]any{"type": "batch"}},
	} {
		a.method, a.token = "POST", parent
		if r := c.record(c.personOp(history.EntityUse, p), a, c.anyNode()); r.body.Auth != nil {
			parent = r.body.Auth.ClientToken
			p.tokens = append(p.tokens, personToken{parent, r.answer.Entity})
		}
	}
	return true
}

func (p *person) keepLogin(r response) {
	if auth := r.body.Auth; auth != nil {
		p.entity, p.logins = auth.Entity, append(p.logins, auth.ClientToken)
		p.tokens = append(p.tokens, personToken{auth.ClientToken, auth.Entity})
	}
}

// onAllNodes sends one request to each node at the same time.
func (c *client) onAllNodes(next func() (history.Operation, request)) []response {
	responses := make([]response, len(c.cfg.Nodes))
	var running sync.WaitGroup
	for node := range c.cfg.Nodes {
		o, a := next()
		running.Go(func() { responses[node] = c.record(o, a, node) })
	}
	running.Wait()
	return responses
}

// setDisabled repeats a DisableEntity or an EnableEntity until it is answered.
func (c *client) setDisabled(ctx context.Context, p *person, k history.Kind) {
	a := request{
		method: "POST", path: "identity/entity/id/" + p.entity,
		body: map[string]any{"disabled": k == history.DisableEntity},
	}
	for ; ctx.Err() == nil; task.Sleep(ctx, retryPause) {
		if r := c.administer(k, p, a); r.answered() {
			return
		}
	}
}

// actAs sends a random request of p, which a disabled entity may not make, to each node.
func (c *client) actAs(p *person) {
	for _, r := range c.onAllNodes(func() (history.Operation, request) { return c.personRequest(p) }) {
		if r.body.Auth != nil && r.body.Auth.Orphan && r.body.Auth.Entity == p.entity {
			p.logins = append(p.logins, r.body.Auth.ClientToken)
		}
	}
}

func (c *client) personRequest(p *person) (history.Operation, request) {
	t, o := p.tokens[c.rand.IntN(len(p.tokens))], c.personOp(history.EntityUse, p)
	switch c.rand.IntN(6) {
	case 0:
		return c.personOp(history.Login, p), p.login()
	case 1:
		return c.personOp(history.StaleEntityUse, p), staleUse(&poolToken{id: t.id})
	case 2:
		return o, request{method: "POST", path: "auth/token/create", token: t.id}
	case 3:
		return o, request{method: "GET", path: "identity/entity/id/" + t.entity, token: t.id}
	case 4:
		return o, request{method: "GET", path: "sys/grove/authorize?path=app/people/all&capability=read", token: t.id}
	}
	return o, request{method: "GET", path: "auth/token/lookup-self", token: t.id}
}

// removePerson keeps the state small. What a failed request leaves behind does no harm.
func (c *client) removePerson(p *person) {
	for _, id := range p.logins {
		c.administer(history.ManagePerson, p, request{
			method: "POST", path: "auth/token/revoke", body: map[string]any{"token": id},
		})
	}
	c.administer(history.ManagePerson, p, request{method: "DELETE", path: personMount + "role/" + p.name})
	if p.entity != "" {
		c.administer(history.ManagePerson, p, request{method: "DELETE", path: "identity/entity/id/" + p.entity})
	}
}
