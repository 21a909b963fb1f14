package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/grovetest"
)

// measureUndo revokes the tokens of two teams under load, and undoes both requests after a wait. The leader
// is killed in the second undo. The experiment fails if another client sees an error or loses a write.
func measureUndo(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	location := map[string]any{"storage_type": "local", "path_prefix": filepath.Join(l.dir, "undo-archive")}
	if _, err := administer(ctx, c, archiveRoutes+"config", location); err != nil {
		return nil, err
	}
	teams := []*revokedTeam{{name: "calm"}, {name: "killed"}}
	for _, team := range teams {
		if err := team.create(ctx, c, l.size/10); err != nil {
			return nil, err
		}
	}
	leader := c.Leader(ctx)
	if leader == nil {
		return nil, errNoLeader
	}
	others := &bystanders{root: c.Root, alive: map[string]bool{}}
	others.nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(n *grovetest.Node) bool { return n == leader })
	load := startPacedLoad(ctx, time.Second/time.Duration(l.undoRate), others.send, 0, 1)
	defer load.stop()
	for _, team := range teams {
		if err := team.revoke(ctx, c); err != nil {
			return nil, err
		}
	}
	if err := sleep(ctx, l.undoWait); err != nil {
		return nil, err
	}
	began := time.Now()
	var calm float64
	err = l.profiled(ctx, targetOf(c), "undo", func() (err error) {
		calm, err = timed(func() error { return teams[0].undo(ctx, others.nodes[0], c.Root) })
		return err
	})
	if err != nil {
		return nil, err
	}
	calmEnd := time.Since(began)
	if c.Leader(ctx) != leader {
		return nil, errors.New("the leader has changed before its kill")
	}
	killed, err := timed(func() error { return teams[1].undoWithKill(ctx, others.nodes[1], leader, c.Root) })
	if err != nil {
		return nil, err
	}
	var longest [2]time.Duration
	for _, r := range load.finish(began) {
		switch {
		case r.Error != "":
			return nil, fmt.Errorf("another client, %v after the start of the first undo: %s", r.Start, r.Error)
		case r.Start >= calmEnd:
			longest[1] = max(longest[1], r.Took)
		case r.Start >= 0:
			longest[0] = max(longest[0], r.Took)
		}
	}
	t := &table{
		header: []string{"undo of " + count(l.size/10) + " tokens at a follower", "time", "longest request of another client"},
		caption: fmt.Sprintf("Single measurements on 3 nodes, %v after the revocation. Other clients send %d requests a "+
			"second: a half are lookups, a third creations and a sixth revocations. None has failed or was lost.",
			l.undoWait, l.undoRate),
	}
	t.add("without a fault", millis(calm), millis(longest[0].Seconds()*1000))
	t.add("the leader is killed after the first step", millis(killed), millis(longest[1].Seconds()*1000))
	return t, others.verify(ctx, slices.Concat(teams[0].accessors, teams[1].accessors))
}

// revokedTeam holds the tokens of one mistake.
type revokedTeam struct {
	name      string
	accessors []string // roughly the oldest first
	request   string
}

func (t *revokedTeam) create(ctx context.Context, c *grovetest.Cluster, tokens int) error {
	const clients = 64
	t.accessors = make([]string, tokens)
	body := map[string]any{"policies": []string{"default"}, "ttl": "24h", "meta": map[string]string{"team": t.name}}
	var running sync.WaitGroup
	var errs [clients]error
	for client := range clients {
		running.Go(func() {
			for i := client; i < tokens && errs[client] == nil; i += clients {
				r, err := administer(ctx, c, "auth/token/create", body)
				t.accessors[i], errs[client] = r.Text("auth", "accessor"), err
			}
		})
	}
	running.Wait()
	return cmp.Or(errs[:]...)
}

func (t *revokedTeam) revoke(ctx context.Context, c *grovetest.Cluster) error {
	r, err := administer(ctx, c, "sys/grove/tokens/revoke", map[string]any{"filter": fmt.Sprintf("meta.team == %q", t.name)})
	t.request = r.Text("request_id")
	return err
}

func (t *revokedTeam) undo(ctx context.Context, n *grovetest.Node, root string) error {
	r, err := post(ctx, n, root, "sys/grove/undo/"+t.request, map[string]string{})
	if err != nil {
		return err
	}
	var answer struct{ Data fsm.UndoReport }
	err = json.Unmarshal([]byte(r.Raw), &answer)
	if back := answer.Data.Returned; err == nil && (len(back) != 1 || back[0].Count != len(t.accessors)) {
		err = fmt.Errorf("want %d returned tokens, got %.500s", len(t.accessors), r.Raw)
	}
	return err
}

// undoWithKill kills the leader as soon as the first token is back.
func (t *revokedTeam) undoWithKill(ctx context.Context, n, leader *grovetest.Node, root string) error {
	done := make(chan error, 1)
	go func() { done <- t.undo(ctx, n, root) }()
	for len(done) == 0 && sleep(ctx, 10*time.Millisecond) == nil {
		if _, err := post(ctx, n, root, "auth/token/lookup-accessor", map[string]string{"accessor": t.accessors[0]}); err == nil {
			leader.Kill()
			return <-done
		}
	}
	return cmp.Or(<-done, errors.New("the undo has ended before the kill: raise -size"))
}

// bystanders are the clients that the mistake does not concern.
type bystanders struct {
	nodes []*grovetest.Node
	root  string

	mu     sync.Mutex
	writes int
	last   string          // the newest accessor that is not being revoked, or ""
	alive  map[string]bool // by accessor, as acknowledged
}

func (b *bystanders) send(ctx context.Context, node int, kind requestKind) (err error) {
	n := b.nodes[node]
	if kind == readRequest {
		_, err = post(ctx, n, b.root, "auth/token/lookup", map[string]string{"token": b.root})
		return err
	}
	var victim string
	b.mu.Lock()
	if b.writes++; b.writes%3 == 0 {
		victim, b.last = b.last, ""
		b.alive[victim] = false
	}
	b.mu.Unlock()
	if victim != "" {
		_, err = post(ctx, n, b.root, "auth/token/revoke-accessor", map[string]string{"accessor": victim})
		return err
	}
	r, err := post(ctx, n, b.root, "auth/token/create", map[string]string{"ttl": "24h"})
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last = r.Text("auth", "accessor")
	b.alive[b.last] = true
	return err
}

// verify compares the tokens of each node with the acknowledged writes and the returned tokens.
func (b *bystanders) verify(ctx context.Context, returned []string) error {
	for _, accessor := range returned {
		b.alive[accessor] = true
	}
	for _, n := range b.nodes {
		r, err := n.Call(ctx, "LIST", "auth/token/accessors", b.root, nil)
		var list struct{ Data struct{ Keys []string } }
		if err := cmp.Or(err, json.Unmarshal([]byte(r.Raw), &list)); err != nil {
			return err
		}
		for accessor, want := range b.alive {
			if _, got := slices.BinarySearch(list.Data.Keys, accessor); got != want {
				return fmt.Errorf("token %s lives at %s: %v, want %v", accessor, n.URL, got, want)
			}
		}
	}
	return nil
}
