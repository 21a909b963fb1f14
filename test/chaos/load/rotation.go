package load

import (
	"context"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

// keySetup prepares the role of the rotated tokens. They have an entity, so the final audit skips
// them as it skips those of persons.
var keySetup = []request{
	{
		method: "PUT", path: "sys/policies/acl/rotator",
		body: map[string]any{"policy": `path "sys/grove/keys/rotate-self" { capabilities = ["update"] }`},
	},
	{method: "POST", path: "auth/token/roles/rotator", body: map[string]any{
		"key_prefix": "chaos_", "key_ttl": "2h", "allowed_policies": "rotator", "allowed_entity_aliases": "rotator",
	}},
}

// rotateKeys takes one token after the other through some rotations, until ctx ends.
func (c *client) rotateKeys(ctx context.Context) {
	const pause, rotations = 100 * time.Millisecond, 8
	for ; ctx.Err() == nil; c.rest(ctx, pause) {
		t := &rotatedToken{client: c, id: c.lastID.Add(1)}
		for _, a := range keySetup {
			t.manage(a)
		}
		auth := t.manage(request{
			method: "POST", path: "auth/token/create/rotator", body: map[string]any{"entity_alias": "rotator"},
		}).body.Auth
		if auth == nil {
			continue
		}
		t.key = auth.ClientToken
		for i := 0; i < rotations && t.rotate(ctx, i); i++ {
			c.rest(ctx, pause)
		}
		t.manage(request{
			method: "POST", path: "auth/token/revoke-accessor", body: map[string]any{"accessor": auth.Accessor},
		})
	}
}

// rotatedToken is a token that rotates itself. Its id is Request.ID in the history.
type rotatedToken struct {
	*client
	id  uint64
	key string
}

func (t *rotatedToken) operation(k history.Kind) history.Operation {
	return history.Operation{Client: t.index, Kind: k, Request: history.Request{ID: t.id}}
}

func (t *rotatedToken) manage(a request) response {
	a.token = t.cfg.Root
	return t.moveOnFailure(t.home, t.record(t.operation(history.ManageKey), a, t.home))
}

// rotate replaces the key, with or without an overlap, and tries both keys after each step. It
// reports whether the state of the keys is still known.
func (t *rotatedToken) rotate(ctx context.Context, round int) bool {
	previous, overlap := t.key, []string{"0", "1h"}[t.rand.IntN(2)]
	kind := history.RotateKey
	if overlap == "0" {
		kind = history.ManageKey // the key ends with the first request, so a repeat may be refused
	}
	r := t.untilAnswered(ctx, kind, request{
		method: "POST", path: "sys/grove/keys/rotate-self", token: previous, key: fmt.Sprint("rotation-", round),
		body: map[string]any{"overlap": overlap},
	})
	if r.body.Auth == nil {
		return false
	}
	if t.key = r.body.Auth.ClientToken; overlap != "0" {
		t.try(history.KeyUse, t.key)
		t.try(history.KeyUse, previous)
		if r = t.untilAnswered(ctx, history.ManageKey,
			request{method: "POST", path: "auth/token/revoke-self", token: previous}); !r.answered() {
			return false
		}
	}
	t.try(history.EndedKeyUse, previous)
	t.try(history.KeyUse, t.key)
	return true
}

func (t *rotatedToken) untilAnswered(ctx context.Context, k history.Kind, a request) (r response) {
	for ; ctx.Err() == nil; task.Sleep(ctx, retryPause) {
		if r = t.moveOnFailure(t.home, t.record(t.operation(k), a, t.home)); r.answered() {
			break
		}
	}
	return r
}

// try sends a read or a write with a key to each node.
func (t *rotatedToken) try(k history.Kind, key string) {
	t.onAllNodes(func() (history.Operation, request) {
		if t.rand.IntN(2) == 0 {
			return t.operation(k), request{method: "POST", path: "auth/token/renew-self", token: key}
		}
		return t.operation(k), request{method: "GET", path: "auth/token/lookup-self", token: key}
	})
}
