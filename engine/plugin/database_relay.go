package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// Peers are the other nodes of a cluster. They make the calls of a DatabaseClient whose node lacks the binary.
type Peers interface {
	// PeerIDs returns the nodes in a stable order.
	PeerIDs() []string
	// CallDatabasePlugin passes a message to ServePeer of a node, at most once. An error with the code
	// fsm.Unavailable guarantees that ServePeer has not run.
	CallDatabasePlugin(ctx context.Context, node string, message []byte) ([]byte, error)
}

// SetPeers tells the runner about the other nodes.
func (r *Runner) SetPeers(p Peers) { r.peers.Store(&p) }

// relayedCall is the message to a peer. Without a Call it closes the instance.
type relayedCall struct {
	Instance string
	Binary   Binary
	Config   json.RawMessage `json:",omitempty"`
	Timeout  time.Duration
	Call     *databaseCall
}

type relayedResult struct {
	Name    string
	Refusal *Refusal
	Error   *Error
}

// relay is what a DatabaseClient needs for calls on peers.
type relay struct {
	config json.RawMessage

	mu   sync.Mutex
	node string // the peer to try first
}

// cannotRun reports whether err says that a node did not make a call because it has no usable binary.
func cannotRun(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && !e.Dispatched && (e.Reason == NoDirectory || e.Reason == Missing || e.Reason == Altered)
}

// doOnPeer tries the peers in turn, until one of them may have made the call. If none can, it returns localErr.
func (c *DatabaseClient) doOnPeer(ctx context.Context, call *databaseCall, localErr error) error {
	peers := c.runner.peers.Load()
	if peers == nil {
		return localErr
	}
	m := relayedCall{Instance: c.instance, Binary: c.binary, Config: c.relay.config, Timeout: c.runner.limits.call, Call: call}
	if deadline, ok := ctx.Deadline(); ok {
		m.Timeout = time.Until(deadline)
	}
	nodes := (*peers).PeerIDs()
	first := max(0, slices.Index(nodes, c.relay.preferred()))
	for i := range nodes {
		node := nodes[(first+i)%len(nodes)]
		result, err := send(ctx, *peers, node, &m)
		switch refusal, _ := errors.AsType[*fsm.Error](err); {
		case refusal != nil && refusal.Code == fsm.Unavailable:
			continue
		case err != nil:
			c.relay.prefer(nodes[(first+i+1)%len(nodes)])
			return c.binary.errorf(TimedOut, "node %s, which runs it for this node, gave no answer", node).dispatched()
		case result.Error != nil && !result.Error.Dispatched:
			continue
		}
		c.relay.prefer(node)
		if call.Name = result.Name; result.Error != nil {
			return result.Error
		} else if result.Refusal != nil {
			return result.Refusal
		}
		return nil
	}
	return localErr
}

func send(ctx context.Context, peers Peers, node string, m *relayedCall) (result relayedResult, err error) {
	message, err := json.Marshal(m)
	if err == nil {
		message, err = peers.CallDatabasePlugin(ctx, node, message)
	}
	if err == nil {
		err = json.Unmarshal(message, &result)
	}
	return result, err
}

func (r *relay) preferred() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.node
}

func (r *relay) prefer(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.node = node
}

func (c *DatabaseClient) closeOnPeer() {
	if node := c.relay.preferred(); node != "" {
		ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
		defer cancel()
		_, _ = send(ctx, *c.runner.peers.Load(), node, &relayedCall{Instance: c.instance}) // it also ends when it is idle
	}
}

// ServePeer makes a database call for another node. It never passes the call on.
func (r *Runner) ServePeer(ctx context.Context, message []byte) ([]byte, error) {
	var m relayedCall
	if json.Unmarshal(message, &m) != nil { // its error could quote a secret
		return nil, errors.New("a peer sent a malformed call for a database plugin")
	}
	var result relayedResult
	if m.Call == nil {
		if guest, ok := r.guests.Load(m.Instance); ok {
			guest.(*DatabaseClient).Close()
		}
		return json.Marshal(result)
	}
	guest, err := r.guest(&m)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, m.Timeout)
		defer cancel()
		err = guest.doLocally(ctx, m.Call)
	}
	result.Name = m.Call.Name
	if !errors.As(err, &result.Error) && !errors.As(err, &result.Refusal) && err != nil {
		return nil, fmt.Errorf("calling a database plugin for a peer: %w", err)
	}
	return json.Marshal(result)
}

// guest returns the local client that stands for a peer's client. The runner forgets it when it is idle.
func (r *Runner) guest(m *relayedCall) (*DatabaseClient, error) {
	if known, ok := r.guests.Load(m.Instance); ok {
		return known.(*DatabaseClient), nil
	}
	if err := r.Check(m.Binary); err != nil { // a node without the binary keeps nothing
		return nil, err
	}
	c, err := r.DatabaseClient(m.Binary, m.Config)
	if err != nil {
		return nil, err
	}
	c.onIdle = func() { r.guests.CompareAndDelete(m.Instance, c) }
	known, _ := r.guests.LoadOrStore(m.Instance, c)
	return known.(*DatabaseClient), nil
}
