package explorer

import (
	"context"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
)

// undoRequest undoes the mistake without a restore, so nothing else changes in the model.
func (w *world) undoRequest() bool {
	if w.mistake == nil {
		return false
	}
	w.mustAdminister(post("sys/grove/undo/"+w.mistakeID, object{}))
	w.mistake.mistaken, w.mistake = false, nil
	return true
}

// slipStep revokes a tree, and undoes that at once. The model lets the server refuse too much, so the step itself
// requires that each key works as before.
func slipStep(g *generator) step {
	if g.w.moment == nil {
		return saveStep(g)
	}
	target, byFilter := g.target(), g.percent(50)
	text := fmt.Sprintf("revokes %s (by filter: %v), and undoes that at once", target, byFilter)
	return tokenStep("undo at once", text, target, func(w *world, t *token) bool {
		if w.moment == nil || w.mistake != nil {
			return false
		}
		revocation := post("auth/token/revoke-accessor", object{"accessor": t.accessor})
		if byFilter {
			revocation = post("sys/grove/tokens/revoke", object{"filter": fmt.Sprintf("accessor == %q", t.accessor)})
		}
		w.makeMistake(t, revocation)
		w.checkCertificates() // those of the tree stay revoked
		w.undoRequest()
		for _, k := range w.keys {
			if before := w.seen[k]; before != nil && before.works {
				var after observation
				if w.checkRights(k, &after, false); !after.works || after.rights != before.rights {
					w.fail("an undo does not bring a key back as it was", "the credential is %s", k.name)
				}
			}
		}
		return true
	})
}

// makeMistake sends a revocation of t that the administrator may undo.
func (w *world) makeMistake(t *token, revocation call) {
	w.mistakeID = w.mustAdminister(revocation).header.Get(wire.RequestIDHeader)
	t.mistaken, w.mistake = true, t
	// No undo brings a request or a code back.
	isInTree := func(login *token) bool { return login.descendsFrom(t) }
	w.endRequests(isInTree)
	w.endCodes(isInTree)
}

// Undo implements request.Undoer for the requests since the marked moment.
func (n *node) Undo(_ context.Context, ask fsm.UndoRequest) (fsm.UndoReport, error) {
	history, err := n.base.Thaw()
	n.check(err)
	history.SetLayouts(n.layouts)
	undo, err := fsm.NewUndo(history, ask, n.machine.UndoneRequests())
	n.check(err)
	return undo.Run(&undoCluster{node: n, history: history})
}

// undoCluster implements fsm.UndoCluster with the log of a node.
type undoCluster struct {
	node    *node
	history *fsm.Machine
	applied int // entries of the log
	pauses  int
}

func (c *undoCluster) CatchUp() error {
	for ; c.applied < len(c.node.log); c.applied++ {
		if _, err := c.history.Apply(c.history.Index()+1, c.node.log[c.applied]); err != nil {
			return err
		}
	}
	return nil
}

func (c *undoCluster) Propose(command fsm.Command) (fsm.Result, error) {
	return c.node.Propose(context.Background(), command)
}

func (c *undoCluster) Pause() error {
	if c.pauses++; c.pauses > 10 {
		return errors.New("the undo makes no progress")
	}
	_, err := c.Propose(&fsm.Tick{})
	return err
}
