package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// undoCluster implements fsm.UndoCluster at the end of a run. The model knows no undo, so package twin
// judges what returns. Here the steps meet the states of all features, and replicas must agree on them.
type undoCluster struct {
	*run
	history *fsm.Machine
	// orphaned has the tokens that the steps have named as descendants of a token that was revoked alone.
	orphaned map[token.Accessor]bool
}

// undo undoes the last entry with the request "r1". No token that lives may change, unless the request
// has cut it off from its ancestors.
func (r *run) undo() error {
	first := len(r.log) - 1
	for first > 0 && !fsm.EntryHasRequest(r.log[first], "r1") {
		first--
	}
	c := undoCluster{r, fsm.New(), map[token.Accessor]bool{}}
	before, err := r.before.restore()
	if err = cmp.Or(err, c.replayTo(first)); err != nil || first == 0 || before.ClusterVersion() < fsm.UndoVersion {
		return err
	}
	u, err := fsm.NewUndo(c.history, fsm.UndoRequest{ID: "r1"}, nil)
	if err == nil {
		_, err = u.Run(c)
	}
	if _, refused := errors.AsType[*fsm.Error](err); err != nil && !refused { // a stale request, or a full memory budget
		return err
	}
	for _, a := range before.Freeze().Accessors(r.model.at) {
		want, _ := before.LookupAccessor(a, r.model.at)
		if got, _ := r.machine.LookupAccessor(a, r.model.at); !c.orphaned[a] && !reflect.DeepEqual(got, want) {
			return fmt.Errorf("token %s is %+v, and was %+v", a, got, want)
		}
	}
	return nil
}

func (c undoCluster) replayTo(index int) error {
	for _, entry := range c.log[c.history.Index():index] {
		if _, err := c.history.Apply(c.history.Index()+1, entry); err != nil {
			return err
		}
	}
	return nil
}

func (c undoCluster) CatchUp() error { return c.replayTo(len(c.log)) }

// Propose also applies the entry to a replica that has restored the previous index.
func (c undoCluster) Propose(command fsm.Command) (none fsm.Result, err error) {
	if step, ok := command.(*fsm.ReturnChildren); ok {
		for _, a := range step.Attach {
			c.orphaned[a] = true
		}
	}
	it, err := item(0, command)
	if err != nil {
		return none, err
	}
	replica, err := c.before.restore()
	if err != nil {
		return none, err
	}
	results, err := c.apply(fsm.Group{Items: []fsm.Item{it}})
	if err != nil {
		return none, err
	}
	if _, err := replica.Apply(c.index, c.log[c.index-1]); err != nil {
		return none, err
	}
	if c.before, err = checkpointOf(c.machine); err != nil {
		return none, err
	}
	if rows, err := encodeRows(replica); err != nil || !bytes.Equal(rows, c.before.rows) {
		return none, errors.Join(fmt.Errorf("a restored replica has other rows after %T", command), err)
	}
	return results[0], c.machine.Check()
}

func (c undoCluster) Pause() error {
	deaths := c.machine.Tokens().PendingDeaths(math.MaxInt)
	_, err := c.Propose(&fsm.PurgeDead{After: deaths.After, Steps: deaths.Steps})
	return err
}
