package load

import (
	"context"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// itemPause is the time between two rounds, and between the repeated requests of a round.
	itemPause = 250 * time.Millisecond
	// itemMetaKey marks the tokens of items, which the audit skips.
	itemMetaKey = "item"
)

// round takes a new item through its life. It may return a function that tries the item once more.
// It returns early when a request that is not safe to repeat fails.
type round func(c *client, ctx context.Context) (again func())

// playRounds plays the rounds in turn until ctx ends. After each, it tries an earlier item again, so
// that items meet the restarts, snapshots and restores after their round. It returns the functions
// that do that.
func (c *client) playRounds(ctx context.Context, rounds ...round) (earlier []func()) {
	for i := 0; ctx.Err() == nil; i++ {
		if again := rounds[i%len(rounds)](c, ctx); again != nil {
			earlier = append(earlier, again)
		}
		if len(earlier) > 0 {
			earlier[c.rand.IntN(len(earlier))]()
		}
		c.rest(ctx, 2*itemPause)
	}
	return earlier
}

// item sends and records the requests about one item; see history.Topic.
type item struct {
	*client
	history.Request
	adopts bool // all its requests may reach the old server
}

func (c *client) newItem(topic history.Topic) *item {
	return &item{client: c, Request: history.Request{ID: c.lastID.Add(1), Topic: topic}}
}

// meta returns the metadata for the tokens of the item.
func (it *item) meta() map[string]string { return map[string]string{itemMetaKey: fmt.Sprint(it.ID)} }

// prepared returns a request with its operation.
func (it *item) prepared(k history.Kind, a request) (history.Operation, request) {
	a.adopts = it.adopts
	return history.Operation{Client: it.index, Kind: k, Request: it.Request}, a
}

// send sends a request to any node.
func (it *item) send(k history.Kind, a request) response {
	o, a := it.prepared(k, a)
	return it.record(o, a, it.anyNode())
}

// administer sends a request with the root token to any node.
func (it *item) administer(k history.Kind, method, path string, body map[string]any) response {
	return it.send(k, request{method: method, path: path, token: it.cfg.Root, body: body})
}

// insist repeats a write with the root token until it is answered, and reports whether it succeeded.
func (it *item) insist(ctx context.Context, k history.Kind, path string, body map[string]any) bool {
	for ; ctx.Err() == nil; task.Sleep(ctx, retryPause) {
		if r := it.administer(k, "POST", path, body); r.answered() {
			return r.outcome == history.Applied
		}
	}
	return false
}

// try sends a request to each node at the same time, and revokes the tokens that these obtain.
func (it *item) try(k history.Kind, a request) []response {
	return it.tryEach(k, func() request { return a })
}

// tryEach is try with another request for each node.
func (it *item) tryEach(k history.Kind, next func() request) []response {
	responses := it.onAllNodes(func() (history.Operation, request) { return it.prepared(k, next()) })
	for _, r := range responses {
		it.discard(r.token())
	}
	return responses
}

// tryOnce is try on one node.
func (it *item) tryOnce(k history.Kind, a request) response {
	r := it.send(k, a)
	it.discard(r.token())
	return r
}

// discard revokes a token unless it is "". What a failed request leaves behind does no harm.
func (it *item) discard(token string) {
	if token != "" {
		it.administer(history.ManageItem, "POST", "auth/token/revoke", map[string]any{"token": token})
	}
}

// deleteEntity deletes an entity unless its ID is "".
func (it *item) deleteEntity(id string) {
	if id != "" {
		it.administer(history.ManageItem, "DELETE", "identity/entity/id/"+id, nil)
	}
}

func lookupSelf(token string) request {
	return request{method: "GET", path: "auth/token/lookup-self", token: token}
}
