package load

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

const (
	theftLogin, theftRole = "auth/theft/login", "auth/theft/role/holder"
	lootSecrets           = 16
	theftPause            = 8 * itemPause
	// maxThefts stays below the 1,024 incidents that a cluster keeps. A theft has up to two.
	maxThefts = 500
)

func lootPath(i int) string { return fmt.Sprint(target.LootMount, "/", i) }

func (l *Load) theftSetup() []request {
	requests := []request{
		post("sys/policies/acl/theft", map[string]any{"policy": fmt.Sprintf(`
path "auth/token/create*" { capabilities = ["update"] }
path "%s/secret-id" { capabilities = ["update"] }
path "%s/issue/plain" { capabilities = ["update"] }
path "%s/*" { capabilities = ["read"] }`, theftRole, pkiMount, target.LootMount)}),
		l.enableLogin("auth/theft", "approle"),
		post(theftRole, map[string]any{"role_id": "holder", "token_policies": "theft", "token_ttl": "2h"}),
		post("auth/token/roles/theft", map[string]any{"allowed_policies": "theft", "orphan": true}),
		{method: "POST", path: "sys/mounts/" + target.LootMount, key: l.keyPrefix + "loot", body: map[string]any{"type": "kv"}},
	}
	for i := range lootSecrets {
		requests = append(requests, post(lootPath(i), map[string]any{"value": "loot"}))
	}
	return requests
}

// theft is one round in which a login is stolen. The thief's credentials are two items in turn, because an
// item never works again after its end.
type theft struct {
	untilContained, untilEnded, bystanders *item

	incident       string         // its path
	source         map[string]any // the stolen login, and the spared service
	tokens, spared []string       // of the thief, and of the bystanders
	secretID       string
	certificate    request // succeeds while the thief's certificate is good
}

// stealLogin lets a thief make credentials through several hops. It tries them on all nodes while they
// are contained, released and ended, and tries the tokens of bystanders each time.
func (c *client) stealLogin(ctx context.Context) func() {
	defer c.rest(ctx, theftPause)
	if len(c.thefts) >= maxThefts {
		return nil
	}
	t := &theft{
		untilContained: c.newItem(history.ContainedLogin), untilEnded: c.newItem(history.StolenLogin),
		bystanders: c.newItem(history.Bystanders),
	}
	t.incident = fmt.Sprint("sys/grove/incidents/theft-", t.untilEnded.ID)
	if !t.spread() {
		return nil
	}
	t.tryAll(t.untilContained)
	t.readLoot()
	// A containment is not repeated: one with an unknown outcome could take effect after the release.
	contain := func() bool {
		return t.untilContained.administer(history.EndItem, "POST", t.incident, t.source).outcome == history.Applied
	}
	if t.whileSpreading(contain) {
		t.tryAll(t.untilContained)
		if c.rand.IntN(2) == 0 && t.untilEnded.insist(ctx, history.IssueItem, t.incident+"/release", nil) {
			t.tryAll(t.untilEnded)
			t.incident += "-again"
		}
	}
	if !t.whileSpreading(func() bool { return t.end(ctx) }) {
		return nil
	}
	t.untilEnded.insist(ctx, history.ManageItem, t.incident+"/release", nil) // so that no containment hides a survivor
	t.tryAll(t.untilEnded)
	return func() { t.tryAll(t.untilEnded) }
}

func loginWith(secretID string) request {
	return post(theftLogin, map[string]any{"role_id": "holder", "secret_id": secretID})
}

// spread makes the credentials, and revokes the stolen login and one more hop. It reports whether all
// requests have succeeded. Each item takes part from the start, so the checker knows which restores concern it.
func (t *theft) spread() bool {
	ok := true
	send := func(it *item, token string, a request) (r response) {
		if a.token = token; ok {
			r = it.send(history.ManageItem, a)
			ok = r.outcome == history.Applied
		}
		return r
	}
	it, newSecretID := t.untilContained, post(theftRole+"/secret-id", map[string]any{"ttl": "2h"})
	create := func(maker response, route, kind string) response {
		return send(it, maker.token(), post("auth/token/"+route, map[string]any{"meta": it.meta(), "ttl": "2h", "type": kind}))
	}
	send(t.untilEnded, it.cfg.Root, lookupSelf(""))
	send(t.bystanders, it.cfg.Root, lookupSelf(""))
	shared := loginWith(send(it, it.cfg.Root, newSecretID).body.Data.SecretID)
	stolen, colleague := send(it, "", shared), send(it, "", shared)
	service, hop := create(stolen, "create/theft", "service"), create(stolen, "create/theft", "service")
	t.secretID = send(it, hop.token(), newSecretID).body.Data.SecretID
	again := send(it, "", loginWith(t.secretID))
	for _, r := range []response{again, create(again, "create", "service"), create(hop, "create-orphan", "batch")} {
		t.tokens = append(t.tokens, r.token())
	}
	issued := send(it, again.token(), post(pkiMount+"/issue/plain", pkiAuthority.issueBody))
	t.certificate = storedStatus(pkiMount, issued.body.Data.SerialNumber).request
	for _, r := range []response{stolen, hop} {
		send(it, r.token(), post("auth/token/revoke-self", nil))
	}
	t.spared = []string{colleague.token(), service.token()}
	t.source = map[string]any{"accessor": stolen.answer.Accessor, "spare": []string{service.answer.Accessor}}
	return ok
}

// whileSpreading runs a step of the operator while the thief asks every node for another orphan.
func (t *theft) whileSpreading(step func() bool) bool {
	var racing sync.WaitGroup
	defer racing.Wait()
	a := post("auth/token/create-orphan", map[string]any{"meta": t.untilEnded.meta(), "ttl": "2h"})
	a.token = t.tokens[0]
	racing.Go(func() {
		for _, r := range t.untilEnded.onAllNodes(func() (history.Operation, request) {
			return t.untilEnded.prepared(history.ManageItem, a)
		}) {
			t.tokens = append(t.tokens, r.token())
		}
		t.tokens = slices.DeleteFunc(t.tokens, func(token string) bool { return token == "" })
	})
	return step()
}

// end repeats the ending until the cluster reports it as complete, or refuses it.
func (t *theft) end(ctx context.Context) bool {
	const unfinished = "the ending goes on"
	a := post(t.incident+"/end", t.source)
	a.token = t.untilEnded.cfg.Root
	a.interpret = func(r *response) { r.refuseUnless(r.body.Data.State == "ended", unfinished) }
	for ; ctx.Err() == nil; task.Sleep(ctx, retryPause) {
		if r := t.untilEnded.send(history.EndItem, a); r.answered() && r.answer.Error != unfinished {
			return r.outcome == history.Applied
		}
	}
	return false
}

// tryAll tries the thief's credentials as uses of an item, and those of the bystanders.
func (t *theft) tryAll(it *item) {
	for _, token := range t.tokens {
		it.try(history.UseItem, lookupSelf(token))
	}
	it.tryOnce(history.UseItem, loginWith(t.secretID))
	if it == t.untilEnded { // a containment revokes no certificate
		it.try(history.UseItem, t.certificate)
	}
	for _, token := range t.spared {
		t.bystanders.try(history.UseItem, lookupSelf(token))
	}
}
