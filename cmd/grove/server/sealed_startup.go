package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/cmd/grove/keyservice"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/sealedapi"
)

const (
	// sealedGrace is how long a node waits for its key service before it reports itself as sealed.
	// In an ordinary restart, clients then see a closed port and no 503.
	sealedGrace = 2 * time.Second
	// The pause between attempts doubles from minUnsealPause to maxUnsealPause.
	minUnsealPause, maxUnsealPause = 250 * time.Millisecond, 5 * time.Second
	// sealedLogInterval is how often the log repeats why the node waits.
	sealedLogInterval = time.Minute
)

// unsealer waits for the key service of a starting node.
type unsealer struct {
	node     *nodeConfig
	sealType string
	failure  atomic.Pointer[seal.ServiceError] // of the last attempt; nil during the first
}

// waitForKeyService returns when the node can open its data directory, or ctx has ended. Meanwhile
// its listeners report that it is sealed.
func waitForKeyService(ctx context.Context, env *process.Env, c *nodeConfig) error {
	if c.cluster.Seal.Type() == "" && pki.SealType(c.cluster.DataDir) == "" {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stored := pki.SealType(c.cluster.DataDir)
	u := &unsealer{node: c, sealType: cmp.Or(stored, c.cluster.Seal.Type())}
	initialized := stored != "" || cluster.HasCluster(c.cluster.DataDir) // a member may be getting its first seal
	done := make(chan error, 1)
	go func() { done <- u.unseal(ctx) }()
	select {
	case err := <-done:
		return err
	case <-time.After(sealedGrace):
	}
	stop, err := u.serveSealed(u.handler(initialized, u.reason))
	if err != nil {
		cancel()
		<-done
		return err
	}
	defer stop()
	// Without readiness, systemd would end the process at its start timeout.
	if err := process.NotifySystemd(env, "READY=1\nSTATUS=sealed: waiting for the key service"); err != nil {
		c.api.Logger.Warn("cannot report readiness to systemd", "error", err)
	}
	err = <-done
	c.loading = &loadingHandler{
		sealed: u.handler(initialized, func() string { return "the node has opened its keys, and loads its state" }),
	}
	_ = process.NotifySystemd(env, "STATUS=") // a failure has been logged above
	return err
}

// unseal tries until the key service works, the error has another cause, or ctx ends.
func (u *unsealer) unseal(ctx context.Context) error {
	var logged time.Time
	for pause := minUnsealPause; ; pause = min(2*pause, maxUnsealPause) {
		err := cluster.Unseal(ctx, u.node.cluster.DataDir, u.node.cluster.Seal)
		var failure *seal.ServiceError
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, seal.ErrNoService):
			return fmt.Errorf("%w. Put the block back. "+
				"To change or remove a seal, keep its block with disabled = true for one start", err)
		case !errors.As(err, &failure):
			return ExplainStartError(err)
		}
		before := u.reason()
		if u.failure.Store(failure); u.reason() != before || time.Since(logged) > sealedLogInterval {
			logged = time.Now()
			u.node.api.Logger.Error("this node is sealed and waits for its key service", "error", err)
		}
		task.Sleep(ctx, pause)
	}
}

// reason says why the node is sealed. Clients without a token read it, so it omits the service's own
// words, which name addresses, keys and accounts.
func (u *unsealer) reason() string {
	failure := u.failure.Load()
	if failure == nil {
		return fmt.Sprintf("the key service of the %s seal has not answered yet", u.sealType)
	}
	return fmt.Sprintf("the key service of the %s seal %s; the log of the node has the details",
		u.sealType, keyservice.Summarize(failure.Err))
}

// handler returns the API of a sealed node.
func (u *unsealer) handler(initialized bool, reason func() string) http.Handler {
	c := u.node
	return &sealedapi.Handler{
		Log: c.api.Logger, Version: apiVersion + "+grove." + c.cluster.Advertise.Version, Type: u.sealType,
		Initialized: initialized, Reason: reason, DisableUI: c.disableUI,
	}
}

// serveSealed serves h on the node's listeners until stop is called.
func (u *unsealer) serveSealed(h http.Handler) (stop func(), err error) {
	c := u.node
	configs := slices.DeleteFunc(slices.Clone(c.listeners), func(l listenerConfig) bool { return l.extAuthz != nil })
	in := &instance{log: c.api.Logger, failed: make(chan error, len(configs))}
	listeners, err := in.listen(configs)
	if err != nil {
		return nil, err
	}
	for i, l := range listeners {
		in.serve(l, h, configs[i])
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = in.stopServers(ctx) // a listener that stays open fails the start of the node
		in.running.Wait()
	}, nil
}
