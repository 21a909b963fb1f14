package plugin

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	dbpb "github.com/openbao/openbao/sdk/v2/database/dbplugin/v5/proto"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"
)

// DatabaseClient is one configured instance of a database plugin. It gets a process at its first call, and
// gives that up after five minutes without calls. Its methods are safe for concurrent use, and fail with
// a *Refusal or an *Error. The text of a Refusal may contain secrets. If this node lacks the binary, one of
// its Peers makes the calls.
type DatabaseClient struct {
	runner   *Runner
	binary   Binary
	config   *structpb.Struct
	instance string

	// turn is a lock that a call can stop waiting for. It guards the three fields below it.
	turn        chan struct{}
	host        *databaseHost
	attached    bool     // the host is known to serve this client
	initialized *process // the process that has the instance

	mu        sync.Mutex
	calls     int
	closed    bool
	idleTimer *time.Timer

	onIdle func() // may be nil
	relay  relay
}

// DatabaseClient returns a client with the connection's fields in config, a JSON object. It starts nothing
// yet. The caller must close it.
func (r *Runner) DatabaseClient(b Binary, config json.RawMessage) (*DatabaseClient, error) {
	c := &DatabaseClient{
		runner: r.orEmpty(), binary: b, config: &structpb.Struct{}, instance: rand.Text(), turn: make(chan struct{}, 1),
		relay: relay{config: config},
	}
	if c.config.UnmarshalJSON(config) != nil { // its error could quote a secret
		return nil, &Refusal{Status: http.StatusBadRequest, Text: "a field of the connection cannot be sent to the plugin"}
	}
	return c, nil
}

// callInstance is call for the client's own instance, which it creates in each new process.
func (c *DatabaseClient) callInstance(ctx context.Context, rpc func(context.Context, dbpb.DatabaseClient) error) error {
	return c.call(ctx, func(ctx context.Context, p *process) error {
		ctx = withInstance(ctx, c.instance)
		err := c.inTurn(ctx, func() (err error) {
			if c.initialized != p {
				if err = c.initialize(ctx, p, false); err == nil {
					c.initialized = p
				}
			}
			return err
		})
		if err != nil {
			return err
		}
		return rpc(ctx, dbpb.NewDatabaseClient(p.conn))
	})
}

func (c *DatabaseClient) initialize(ctx context.Context, p *process, login bool) error {
	_, err := dbpb.NewDatabaseClient(p.conn).Initialize(ctx, &dbpb.InitializeRequest{ConfigData: c.config, VerifyConnection: login})
	return err
}

func (c *DatabaseClient) call(ctx context.Context, rpc func(context.Context, *process) error) error {
	err := c.withHost(ctx, func(host *databaseHost) error { return host.call(ctx, rpc) })
	if _, known := errors.AsType[*Error](err); err != nil && !known {
		return &Refusal{Status: http.StatusInternalServerError, Text: status.Convert(err).Message()}
	}
	return err
}

// withHost keeps the client attached to its host while f runs.
func (c *DatabaseClient) withHost(ctx context.Context, f func(*databaseHost) error) error {
	if !c.enter() {
		return c.binary.errorf(Closed, "")
	}
	defer c.leave()
	var host *databaseHost
	err := c.inTurn(ctx, func() error {
		err := c.attach(ctx)
		host = c.host
		return err
	})
	if err != nil {
		return err
	}
	return f(host)
}

// attach finds a host for the client. It keeps a host that fails to start, so that its pauses apply.
func (c *DatabaseClient) attach(ctx context.Context) error {
	for hosts := &c.runner.hosts; !c.attached; {
		if c.host == nil {
			c.host = hosts.share(c.runner, c.binary)
		}
		p, err := c.host.awaitProcess(ctx)
		if err != nil {
			return err
		}
		if c.attached = p.multiplexed || hosts.claim(c.host); !c.attached {
			hosts.release(c.host)
			c.host = nil
		}
	}
	return nil
}

func (c *DatabaseClient) inTurn(ctx context.Context, f func() error) error {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
		return f()
	case <-ctx.Done():
		return c.binary.errorf(TimedOut, "the request was not sent")
	}
}

func (c *DatabaseClient) enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.calls++
	}
	return !c.closed
}

func (c *DatabaseClient) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls--
	if c.idleTimer == nil {
		c.idleTimer = time.AfterFunc(c.runner.limits.idle, c.detachIfIdle)
	}
	c.idleTimer.Reset(c.runner.limits.idle)
}

// detachIfIdle closes the instance and gives up the host. The process of a deleted connection ends this way.
func (c *DatabaseClient) detachIfIdle() {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	c.mu.Lock()
	idle := c.calls == 0
	c.mu.Unlock()
	if idle && c.onIdle != nil {
		c.onIdle()
	}
	if !idle || c.host == nil {
		return
	}
	if c.initialized != nil {
		closeInstance(c.initialized, c.instance)
	}
	c.runner.hosts.release(c.host)
	c.host, c.attached, c.initialized = nil, false, nil
}

// Close ends the instance, and its process unless other clients share it. No call may be running.
func (c *DatabaseClient) Close() {
	c.mu.Lock()
	if c.closed = true; c.idleTimer != nil {
		c.idleTimer.Stop()
	}
	c.mu.Unlock()
	c.detachIfIdle()
	c.closeOnPeer()
}

func closeInstance(p *process, instance string) {
	ctx, cancel := context.WithTimeout(withInstance(p.ctx, instance), cleanupTimeout)
	defer cancel()
	_, _ = dbpb.NewDatabaseClient(p.conn).Close(ctx, &dbpb.Empty{}) // the instance ends with its process at the latest
}
