package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/sealedapi"
)

// catchUpWait is how long the response to the last unseal key waits for a leader. The first node of a
// cluster to be unsealed cannot have one.
const catchUpWait = 3 * time.Second

// usesUnsealKeys reports whether unseal keys are the seal of the node, or are to become it.
func (s *sealConfig) usesUnsealKeys(dataDir string) bool {
	return s.wantsUnsealKeys() || pki.SealType(dataDir) == fsm.ShamirSeal || s.returnsToUnsealKeys(dataDir)
}

// shamirRunner runs a node whose seal are the unseal keys. It starts the node when it has them, and
// stops it when a client seals it.
type shamirRunner struct {
	env     *process.Env
	config  *config
	node    *nodeConfig
	hangup  <-chan os.Signal
	reload  func(*instance)
	started *atomic.Pointer[cluster.Node] // nil while the node is sealed

	gate *gate
	wait atomic.Pointer[keyWait] // the latest one; nil before the node is sealed for the first time
}

// run returns when ctx ends or the node fails.
func (r *shamirRunner) run(ctx context.Context) (err error) {
	dir := r.node.cluster.DataDir
	if err := r.config.Seal.checkStored(dir); err != nil {
		return err
	}
	sealed := pki.SealType(dir) == fsm.ShamirSeal
	if !sealed && r.config.Seal.returnsToUnsealKeys(dir) && cluster.Unseal(ctx, dir, r.node.cluster.Seal) != nil {
		sealed = true
		r.node.api.Logger.Warn("the configuration does not open the last seal of this node. Put that block back, "+
			"or unseal the node, which changes its seal", "last_seal", pki.SealType(dir),
			"keys_will_be_in_clear", !r.config.Seal.wantsUnsealKeys())
	}
	if !sealed {
		// The node may be leaving a key service.
		if err := waitForKeyService(ctx, r.env, r.node); err != nil || ctx.Err() != nil {
			return err
		}
	}
	var serve func()
	if r.gate, serve, err = openGate(r.node, r.newSealedAPI); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.gate.close()) }()
	r.node.gate, r.node.loading = r.gate, nil
	removePID, err := writePID(r.config.PIDFile)
	if err != nil {
		return err
	}
	defer removePID()
	if sealed {
		r.gate.seal()
		serve()
		if r.env.OnReady != nil {
			r.env.OnReady(r.gate.front.addrs, "")
		}
	} else {
		err = r.runNode(ctx, func(in *instance) {
			serve()
			announceReady(r.env, in, r.config.Storage)
		})
	}
	for err == nil && ctx.Err() == nil {
		err = r.runSealed(ctx, r.wait.Load())
	}
	return err
}

// runSealed waits for the unseal keys, and then runs the node.
func (r *shamirRunner) runSealed(ctx context.Context, w *keyWait) error {
	defer w.release(nil)
	log := r.node.api.Logger
	if len(w.sets()) == 0 {
		return fmt.Errorf("credentials.json in %s is damaged: it names no unseal keys", r.node.cluster.DataDir)
	}
	debug.FreeOSMemory() // of the state and the keys of a stopped node
	log.Info("this node is sealed: run `grove operator unseal` with its keys", "api", r.gate.front.addrs,
		"threshold", w.Progress().Threshold)
	// Without readiness, systemd would end the process at its start timeout.
	if err := process.NotifySystemd(r.env, "READY=1\nSTATUS=sealed: waiting for unseal keys"); err != nil {
		log.Warn("cannot report readiness to systemd", "error", err)
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-r.gate.front.failed:
			return err
		case <-r.hangup:
			r.reload(r.gate.front)
		case u := <-w.complete:
			r.node.cluster.ConfirmedPeers = u.peers
			if err := r.openEnvelope(u.shares); err != nil {
				return fmt.Errorf("cannot open credentials.json in %s: %w", r.node.cluster.DataDir, err)
			}
			return r.runNode(ctx, func(in *instance) {
				r.awaitCatchUp(ctx, in, u.shares)
				w.release(r.gate)
			})
		}
	}
}

func (r *shamirRunner) openEnvelope(shares []shamir.Share) error {
	secret, err := shamir.Combine(shares)
	if err != nil {
		return err
	}
	defer clear(secret)
	return r.node.cluster.Seal.UnsealWith(secret, pki.SealedFile(r.node.cluster.DataDir).UnsealKeysEnvelope())
}

// runNode starts the node, calls started, and returns when the node has stopped. A superseded node starts
// again with the keys that have unsealed it.
func (r *shamirRunner) runNode(ctx context.Context, started func(*instance)) error {
	err := r.runOnce(ctx, started)
	for errors.Is(err, cluster.ErrSuperseded) {
		w := r.wait.Load()
		err = r.runOnce(ctx, func(*instance) { w.release(r.gate) })
		w.release(nil)
	}
	r.node.cluster.Seal = r.config.Seal.keeper() // the previous one holds the envelope key
	return err
}

func (r *shamirRunner) runOnce(ctx context.Context, started func(*instance)) error {
	in, err := startNodeInterruptibly(ctx, *r.node)
	if in == nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	r.started.Store(in.node)
	r.gate.unseal(in.handler, stop)
	started(in)
	err = r.waitAndStop(ctx, in)
	r.started.Store(nil)
	return err
}

func (r *shamirRunner) awaitCatchUp(ctx context.Context, in *instance, shares []shamir.Share) {
	in.log.Info("unsealed", "api", in.addrs, "cluster", in.node.Addr(), "node", in.node.ID())
	select {
	case <-in.node.ResumeWith(shares):
	case <-time.After(catchUpWait):
	case <-ctx.Done():
	}
	_ = process.NotifySystemd(r.env, "STATUS=") // runSealed has logged a failure
}

// waitAndStop stops the node when ctx ends or the node fails.
func (r *shamirRunner) waitAndStop(ctx context.Context, in *instance) error {
	for {
		select {
		case <-ctx.Done():
			if r.gate.isSealed() {
				return in.stop()
			}
			return errors.Join(process.NotifySystemd(r.env, "STOPPING=1"), in.stop())
		case err := <-in.failed:
			if errors.Is(err, cluster.ErrSuperseded) {
				r.gate.seal() // keeps the listeners open
			}
			return errors.Join(fmt.Errorf("node %s failed and is stopping: %w", in.node.ID(), err), in.stop())
		case err := <-r.gate.front.failed:
			return errors.Join(err, in.stop())
		case <-r.hangup:
			r.gate.front.reload()
			r.reload(in)
		}
	}
}

// newSealedAPI starts a wait for the unseal keys.
func (r *shamirRunner) newSealedAPI() http.Handler {
	c := r.node
	w := newKeyWait(c.cluster.DataDir)
	r.wait.Store(w)
	return &sealedapi.Handler{
		Log: c.api.Logger, Version: apiVersion + "+grove." + c.cluster.Advertise.Version, Type: fsm.ShamirSeal,
		Initialized: true, DisableUI: c.disableUI,
		Reason: func() string { return "the node waits for its unseal keys" },
		Keys:   sealedapi.NewUnsealer(w, !r.config.Seal.wantsUnsealKeys()),
	}
}
