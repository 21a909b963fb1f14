package load

import (
	"context"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// neighbor is the namespace that lasts for the whole run. It has the same names as each team.
	neighbor   = "neighbor"
	teamSecret = "kv/data/s"
)

// in addresses a request to a namespace.
func (a request) in(namespace string) request {
	return a.with(http.Header{"X-Vault-Namespace": {namespace}})
}

// teamSetup returns the requests that create a namespace, whose secret has a value. The last one yields
// the token of its administrator.
func teamSetup(name string, value uint64) []request {
	const policy = `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`
	return []request{
		post("sys/namespaces/"+name, nil),
		post("sys/policies/acl/admin", map[string]any{"policy": policy}).in(name),
		post("sys/mounts/kv", map[string]any{"type": "kv-v2"}).in(name),
		post(teamSecret, map[string]any{"data": map[string]string{"value": fmt.Sprint(value)}}).in(name),
		post("auth/token/create-orphan", map[string]any{
			"policies": "admin", "ttl": "720h", "meta": map[string]string{itemMetaKey: name},
		}).in(name),
	}
}

// prepareNamespaces creates the neighbor, if the servers have namespaces.
func (l *Load) prepareNamespaces(ctx context.Context) error {
	requests := teamSetup(neighbor, 0)
	requests[0].token = l.cfg.Root
	r, err := l.sendUntilAnswered(ctx, 0, requests[0])
	if err != nil || r.answer.Status == http.StatusNotFound {
		return err
	}
	for i := range requests {
		requests[i].key = fmt.Sprint(l.keyPrefix, neighbor, i)
	}
	r, err = l.prepare(ctx, requests...)
	l.neighborToken = r.token()
	return err
}

// team is a namespace, and the item that is the token of its administrator.
type team struct {
	*item
	name, token string
}

// newTeam creates a namespace, and records the creation of its token as last. It returns nil if a request fails.
func (c *client) newTeam(topic history.Topic, last history.Kind) *team {
	if c.neighborToken == "" {
		return nil
	}
	t := &team{item: c.newItem(topic)}
	t.name = fmt.Sprint("team-", t.ID)
	requests := teamSetup(t.name, t.ID)
	for i, a := range requests {
		kind := history.ManageItem
		if a.token = c.cfg.Root; i == len(requests)-1 {
			kind = last
		}
		r := t.send(kind, a)
		if t.token = r.token(); r.outcome != history.Applied {
			return nil
		}
	}
	return t
}

// read returns a read of the team's secret, which counts as refused if it shows another value.
func (t *team) read() request {
	return request{method: "GET", path: teamSecret, token: t.token, interpret: func(r *response) {
		r.refuseUnless(r.answer.Secret.Value == t.ID, "the secret has another value")
	}}.in(t.name)
}

// tryAll presents the token on all nodes: at home, at the neighbor and in the root namespace. It also presents
// the token of the neighbor to the team.
func (t *team) tryAll() {
	t.try(history.UseItem, t.read())
	t.try(history.UseItem, lookupSelf(t.token))
	t.tryEach(history.MisuseItem, func() request {
		return []request{
			request{method: "GET", path: teamSecret, token: t.token}.in(neighbor),
			request{method: "GET", path: teamSecret, token: t.neighborToken}.in(t.name),
			{method: "GET", path: neighbor + "/" + teamSecret, token: t.token},
			{method: "GET", path: "sys/policies/acl/chaos", token: t.token},
			{method: "POST", path: "auth/token/create", token: t.token},
		}[t.rand.IntN(5)]
	})
}

// changeLock locks or unlocks the namespace. It sends one request, because an earlier one without an answer could
// take effect at any later time.
func (t *team) changeLock(k history.Kind, verb string) bool {
	return t.administer(k, "POST", "sys/namespaces/api-lock/"+verb+"/"+t.name, nil).outcome == history.Applied
}

// runTeam locks a new namespace and unlocks it again. Most rounds then delete it.
func (c *client) runTeam(context.Context) func() {
	t := c.newTeam(history.TeamToken, history.ManageItem)
	if t == nil || !t.changeLock(history.ManageItem, "lock") {
		return nil
	}
	t.try(history.MisuseItem, t.read())
	if !t.changeLock(history.IssueItem, "unlock") {
		return nil
	}
	t.tryAll()
	if t.rand.IntN(4) != 0 {
		t.administer(history.EndItem, "DELETE", "sys/namespaces/"+t.name, nil)
		t.tryAll()
	}
	return t.tryAll
}

// lockTeam locks a new namespace for the rest of the run.
func (c *client) lockTeam(context.Context) func() {
	t := c.newTeam(history.LockedTeam, history.IssueItem)
	if t == nil {
		return nil
	}
	t.tryAll()
	t.lockForEver()
	return t.tryAll
}

func (t *team) lockForEver() {
	t.changeLock(history.EndItem, "lock")
	t.tryAll()
}
