package load

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// All clients of secrets work on the same group, so their requests race. They go on to a new group
// before its history becomes too long for porcupine.
const (
	secretMount   = "chaos-kv"
	secretClients = 3
	// secretPause is the mean time between two requests of a client.
	secretPause   = 30 * time.Millisecond
	groupRequests = 80
	// groupUnknown is the number of writes with an unknown outcome that ends a group.
	groupUnknown = 3
	// moveListings is the maximum number of listings during one move.
	moveListings = 6
)

// secretGroups hands out the current group.
type secretGroups struct {
	mu                sync.Mutex
	finished          uint32
	requests, unknown int // of the current group
}

// next counts a request, and returns its group.
func (g *secretGroups) next() uint32 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.requests >= groupRequests || g.unknown >= groupUnknown {
		g.finished, g.requests, g.unknown = g.finished+1, 0, 0
	}
	g.requests++
	return g.finished + 1
}

func (g *secretGroups) current() uint32 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.finished + 1
}

func (g *secretGroups) countUnknown(group uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if group == g.finished+1 {
		g.unknown++
	}
}

// changeSecrets sends random requests about secrets to random nodes until ctx ends.
func (c *client) changeSecrets(ctx context.Context) {
	var seen [history.GroupFolders][history.FolderSecrets]int32 // versions, for check-and-set
	for ; ctx.Err() == nil; c.rest(ctx, time.Duration(c.rand.Int64N(int64(2*secretPause)))) {
		kind, q := c.randomSecretRequest()
		if q.Conditional {
			q.CAS = seen[q.Folder][q.Name]
		}
		var r response
		if kind == history.MoveFolder {
			r = c.moveWhileListing(q)
		} else {
			r = c.recordSecret(kind, q, c.anyNode())
		}
		if kind == history.WriteSecret || kind == history.ReadSecret && !q.First {
			seen[q.Folder][q.Name] = r.answer.Secret.Version
		}
		if kind.ReadsSecrets() {
			continue
		}
		if r.outcome == history.Unknown {
			c.groups.countUnknown(q.Group)
		}
		// Another node must show the effect at once.
		if kind == history.WriteSecret {
			c.recordSecret(history.ReadSecret, history.SecretRequest{Group: q.Group, Folder: q.Folder, Name: q.Name},
				c.anyNode())
		} else {
			c.recordSecret(history.ListSecrets, history.SecretRequest{Group: q.Group}, c.anyNode())
		}
	}
}

// moveWhileListing moves a folder and lists its group until the move is answered. A move that is not
// atomic shows its intermediate state for only one commit, which the other clients rarely hit.
func (c *client) moveWhileListing(q history.SecretRequest) response {
	node, moved := c.anyNode(), make(chan response, 1)
	go func() { moved <- c.recordSecret(history.MoveFolder, q, node) }()
	for i := 0; i < moveListings && len(moved) == 0; i++ {
		c.recordSecret(history.ListSecrets, history.SecretRequest{Group: q.Group}, c.anyNode())
	}
	return <-moved
}

func (c *client) randomSecretRequest() (history.Kind, history.SecretRequest) {
	q := history.SecretRequest{
		Group: c.groups.next(), Folder: uint8(c.rand.IntN(history.GroupFolders)),
		Name: uint8(c.rand.IntN(history.FolderSecrets)),
	}
	other := (q.Folder + 1 + uint8(c.rand.IntN(history.GroupFolders-1))) % history.GroupFolders
	switch n := c.rand.IntN(100); {
	case n < 35:
		q.Value, q.Conditional = c.lastID.Add(1), n < 10
		return history.WriteSecret, q
	case n < 60:
		q.First = n < 45
		return history.ReadSecret, q
	case n < 68:
		return history.ListSecrets, q
	case n < 88:
		q.To = other
		return history.MoveFolder, q
	case n < 94:
		q.To = other
		return history.CopyFolder, q
	}
	return history.DeleteFolder, q
}

// readGroups lists the groups from first to last, and reads a secret of each folder.
func (c *client) readGroups(first, last uint32) {
	for group := max(1, first); group <= last; group++ {
		c.recordSecret(history.ListSecrets, history.SecretRequest{Group: group}, c.anyNode())
		for folder := range uint8(history.GroupFolders) {
			q := history.SecretRequest{Group: group, Folder: folder, Name: uint8(c.rand.IntN(history.FolderSecrets))}
			c.recordSecret(history.ReadSecret, q, c.anyNode())
		}
	}
}

func (c *client) recordSecret(kind history.Kind, q history.SecretRequest, node int) response {
	a := secretRequest(kind, q)
	a.token = c.cfg.Root
	return c.record(history.Operation{Client: c.index, Kind: kind, Request: history.Request{Secret: q}}, a, node)
}

func secretRequest(kind history.Kind, q history.SecretRequest) request {
	data := fmt.Sprintf("%s/data/g%d/%s", secretMount, q.Group, history.SecretPath(q.Folder, q.Name))
	folder := func(n uint8) string { return fmt.Sprintf("%s/g%d/%s", secretMount, q.Group, history.FolderPath(n)) }
	switch kind {
	case history.WriteSecret:
		body := map[string]any{"data": map[string]string{"value": strconv.FormatUint(q.Value, 10)}}
		if q.Conditional {
			body["options"] = map[string]int32{"cas": q.CAS}
		}
		return request{method: "POST", path: data, body: body}
	case history.ListSecrets:
		return request{
			method: "GET", path: fmt.Sprintf("%s/metadata/g%d/?list=true&recursive=true", secretMount, q.Group),
		}
	case history.MoveFolder:
		return request{
			method: "POST", path: "sys/grove/kv/move",
			body: map[string]any{"from": folder(q.Folder), "to": folder(q.To)},
		}
	case history.CopyFolder:
		return request{
			method: "POST", path: "sys/grove/kv/copy",
			body: map[string]any{"from": folder(q.Folder), "to": folder(q.To)},
		}
	case history.DeleteFolder:
		return request{method: "POST", path: "sys/grove/kv/delete", body: map[string]any{"path": folder(q.Folder)}}
	}
	if q.First {
		data += "?version=1"
	}
	return request{method: "GET", path: data}
}
