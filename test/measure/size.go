package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime/debug"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/grovetest"
)

// tokensPerOwner is the number of tokens with the same metadata in measureSize.
const tokensPerOwner = 20

// sizeFigures holds the measurements with one number of tokens.
type sizeFigures struct{ restart, snapshot, resident samples }

// measureSize times restarts and snapshots of one node with -size tokens and with ten times as many.
func measureSize(ctx context.Context, l *lab) (*table, error) {
	t := &table{
		header: []string{
			"tokens of one node", "restart until the node answers", "snapshot", "resident memory, a token",
		},
		caption: fmt.Sprintf("The figures are medians of %d rounds.", l.rounds),
	}
	for _, tokens := range []int{l.size, 10 * l.size} {
		f, err := l.measureOneSize(ctx, tokens)
		if err != nil {
			return nil, err
		}
		t.add(count(tokens), millis(f.restart.median()), millis(f.snapshot.median()), count(f.resident.median())+" B")
	}
	return t, nil
}

func (l *lab) measureOneSize(ctx context.Context, tokens int) (f sizeFigures, err error) {
	defer l.stopServers()
	c, err := l.startCluster(ctx, l.grove, 1)
	if err == nil {
		err = fillByRestore(ctx, c, tokens)
	}
	if err != nil {
		return f, err
	}
	c.Kill()
	debug.FreeOSMemory()
	for i := 0; i < l.rounds && err == nil; i++ {
		err = f.addRound(ctx, c, tokens)
	}
	return f, err
}

// addRound starts a node, reads its memory, downloads a snapshot, and kills the node.
func (f *sizeFigures) addRound(ctx context.Context, c *grovetest.Cluster, tokens int) error {
	defer c.Kill()
	started, err := timed(func() error { return restart(ctx, c, c.Nodes[0]) })
	if err != nil {
		return err
	}
	resident, err := residentBytes(c.Nodes[0].PID())
	if err != nil {
		return err
	}
	saved, err := timed(func() error { return snapshotRequest(ctx, c, http.MethodGet, nil, io.Discard) })
	f.restart.add(started)
	f.snapshot.add(saved)
	f.resident.add(float64(resident) / float64(tokens))
	return err
}

// fillByRestore adds tokens to a backup of the cluster and restores it, because ten million requests
// would take ten minutes. The tokens are copies of one that the cluster has created.
func fillByRestore(ctx context.Context, c *grovetest.Cluster, tokens int) error {
	r, err := c.Nodes[0].Call(ctx, http.MethodPost, "auth/token/create", c.Root, map[string]string{
		"ttl": "24h", "policies": "default",
	})
	if r.Status != http.StatusOK {
		return fmt.Errorf("creating a token: %s (%v)", r.Raw, err)
	}
	m, err := downloadState(ctx, c)
	if err != nil {
		return err
	}
	model, ok := m.LookupAccessor(token.Accessor(r.Text("auth", "accessor")), m.Now(0))
	if !ok {
		return fmt.Errorf("the backup lacks the token of %s", r.Raw)
	}
	last, err := addCopies(m, model, tokens)
	if err != nil {
		return err
	}
	backup, err := backupOf(m)
	if err != nil {
		return err
	}
	if err := snapshotRequest(ctx, c, http.MethodPost, backup, io.Discard); err != nil {
		return err
	}
	if r, err = c.Nodes[0].Call(ctx, http.MethodPost, "auth/token/lookup-accessor",
		c.Root, map[string]token.Accessor{"accessor": last}); r.Status != http.StatusOK {
		return fmt.Errorf("looking up the last restored token: %s (%v)", r.Raw, err)
	}
	return nil
}

// addCopies creates n siblings of model, and returns the accessor of the last one. The entities, if there
// are any, own the tokens in turn.
func addCopies(m *fsm.Machine, model token.Record, n int, entities ...string) (last token.Accessor, err error) {
	const entryItems = 1000
	random := rand.NewChaCha8([32]byte{})
	create := fsm.CreateToken{Caller: fsm.Caller{Token: model.Parent, Epoch: m.Epoch()}, Token: model}
	for done := 0; done < n; {
		var g fsm.Group
		for ; done < n && len(g.Items) < entryItems; done++ {
			if done%tokensPerOwner == 0 {
				create.Token.Meta = map[string]string{
					"owner": userName(done / tokensPerOwner), "team": groupPolicy(done / tokensPerOwner),
				}
			}
			if len(entities) > 0 {
				create.Token.Login.Entity = entities[done%len(entities)]
			}
			random.Read(create.Token.Hash[:]) // never fails
			if create.Token.Accessor, err = token.NewAccessor(random); err != nil {
				return "", err
			}
			kind, body, err := fsm.EncodeCommand(&create)
			if err != nil {
				return "", err
			}
			g.Items = append(g.Items, fsm.Item{Kind: kind, Body: body})
		}
		if err := applyAll(m, g); err != nil {
			return "", err
		}
	}
	return create.Token.Accessor, nil
}

// applyAll applies a group as the next entry, and returns the first refusal.
func applyAll(m *fsm.Machine, g fsm.Group) error {
	results, err := m.Apply(m.Index()+1, fsm.AppendEntry(nil, fsm.Entry{At: m.Now(0) + 1, Groups: []fsm.Group{g}}))
	for i := 0; i < len(results) && err == nil; i++ {
		err = results[i].Err()
	}
	return err
}
