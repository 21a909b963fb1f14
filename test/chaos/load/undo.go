package load

import (
	"context"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

// undoMistake revokes a tree by mistake and one of its tokens on purpose, creates another token, and undoes the
// mistake. The tree must return without that token, and the new token must stay.
func (c *client) undoMistake(ctx context.Context) func() {
	tree, leak, later := c.newItem(history.UndoneTree), c.newItem(history.Bystander), c.newItem(history.Bystander)
	top := tree.createToken(history.ManageItem, "create-orphan", c.cfg.Root)
	if top == "" {
		return nil
	}
	child, leaked := tree.createToken(history.ManageItem, "create", top), leak.createToken(history.IssueItem, "create", top)
	// The mistake is sent once, because a repeat would be a later revocation, which holds.
	mistake := tree.administer(history.ManageItem, "POST", "auth/token/revoke", map[string]any{"token": top}).requestID
	if child == "" || leaked == "" || mistake == "" ||
		!leak.insist(ctx, history.EndItem, "auth/token/revoke", map[string]any{"token": leaked}) {
		return nil
	}
	newer := later.createToken(history.IssueItem, "create-orphan", c.cfg.Root)
	if newer == "" || !tree.undo(ctx, mistake) {
		return nil
	}
	use := func() {
		tree.try(history.UseItem, lookupSelf(child))
		leak.try(history.UseItem, lookupSelf(leaked))
		later.tryOnce(history.UseItem, lookupSelf(newer))
	}
	use()
	c.rest(ctx, 4*itemPause) // each undo replays the archive
	return use
}

// createToken returns a new token from a route below auth/token/, or "".
func (it *item) createToken(k history.Kind, route, creator string) string {
	a := post("auth/token/"+route, map[string]any{"policies": "chaos", "meta": it.meta()})
	a.token = creator
	r := it.send(k, a)
	return r.token()
}

// undo repeats an undo at any node until it is answered, and reports whether it has succeeded. It records
// only that answer, because healthy nodes fail an undo while the store of the archive is down.
func (it *item) undo(ctx context.Context, id string) bool {
	o, a := it.prepared(history.IssueItem, post("sys/grove/undo/"+id, nil))
	for a.token = it.cfg.Root; ctx.Err() == nil; task.Sleep(ctx, itemPause) {
		it.gate.RLock()
		o.Node, o.Invoke = int32(it.anyNode()), it.cfg.Clock.Now()
		r := it.transport.send(context.Background(), int(o.Node), a)
		it.gate.RUnlock()
		if r.answered() {
			o.Number, o.Return, o.Outcome, o.Answer = it.number.Add(1), it.cfg.Clock.Now(), r.outcome, r.answer
			for _, away := range r.body.Data.StaysAway { // explains a violation
				o.Answer.Error += away.Reason + ": " + away.Detail + "; "
			}
			it.cfg.Writer.Operation(o)
			return r.outcome == history.Applied
		}
	}
	return false
}
