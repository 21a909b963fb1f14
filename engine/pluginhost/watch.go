package pluginhost

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

const (
	// pingTimeout is less than maxSilence, so that no single late answer deposes an owner.
	pingTimeout = 1500 * time.Millisecond
	maxSilence  = 3 * time.Second
)

// silence describes the pings that a node has missed in a row.
type silence struct {
	since  time.Time
	missed int
}

// WatchOwners deposes the owners that do not answer, and ends abandoned drains, until ctx ends. The leader runs it.
// One judge is needed, because two nodes that cannot reach each other would take a mount from each other without end.
func (h *Host) WatchOwners(ctx context.Context) {
	var silent map[string]silence
	var drains drainWatch
	h.cfg.Cluster.View(func(m *fsm.Machine) { drains.begun = m.Index() })
	for pause(ctx, engine.UntilTick(pollInterval)) {
		var owners []fsm.PluginOwner
		h.cfg.Cluster.View(func(m *fsm.Machine) {
			if v := m.View(); v.Maintenance().Archive().Role == fsm.RolePrimary {
				owners = v.PluginOwners()
			} else {
				drains.begun = v.Index()
			}
		})
		h.endDrains(ctx, drains.overdue(owners, time.Now()))
		if len(owners) == 0 {
			silent = nil
			continue
		}
		silent = h.pingOwners(ctx, owners, silent)
		var releases sync.WaitGroup
		for _, o := range owners {
			s := silent[o.Node]
			if s.missed > 1 && time.Since(s.since) >= maxSilence || (o.Disabled || o.Node == "") && h.isGone(o.Mount) {
				releases.Go(func() { h.depose(ctx, o, s) })
			}
		}
		releases.Wait()
	}
}

// pingOwners returns the nodes that are silent now.
func (h *Host) pingOwners(ctx context.Context, owners []fsm.PluginOwner, before map[string]silence) map[string]silence {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	call := Call{Purpose: ping}
	h.cfg.Cluster.View(func(m *fsm.Machine) { call.Index = m.View().Index() })
	message, _ := json.Marshal(call) // it has no value that could fail
	begun, failures := time.Now(), map[string]chan error{}
	for _, o := range owners {
		if o.Node != "" && o.Node != h.cfg.Cluster.ID() && failures[o.Node] == nil {
			failure := make(chan error, 1)
			failures[o.Node] = failure
			go func() {
				_, err := h.cfg.Cluster.CallPluginHost(ctx, o.Node, message)
				failure <- err
			}()
		}
	}
	silent := map[string]silence{}
	for node, failure := range failures {
		if <-failure == nil {
			continue
		}
		s, known := before[node]
		if s.missed++; !known {
			s.since = begun
		}
		silent[node] = s
	}
	return silent
}

// answerPing fails unless this node can follow the log, whose end at the leader is index. While the log stands still
// it rarely checks that, because a read barrier each second would keep an idle cluster from quiescing.
func (h *Host) answerPing(ctx context.Context, index uint64) error {
	if h.pinged.Load() == index && time.Since(*h.confirmed.Load()) < maxIsolation {
		return nil
	}
	if err := h.confirm(ctx); err != nil {
		return err
	}
	h.pinged.Store(index)
	return nil
}

// isGone reports whether a disabled mount has lost its last lease.
func (h *Host) isGone(uuid string) bool { return !new(readPlacement(h.cfg.Cluster, uuid, "")).exists() }

func (h *Host) depose(ctx context.Context, o fsm.PluginOwner, s silence) {
	r, err := h.cfg.Cluster.Propose(ctx, &fsm.SetPluginOwner{Mount: o.Mount, Replaces: o.Epoch})
	if err == nil && !r.Stale && s.missed > 0 {
		h.cfg.Logger.Warn("deposed the owner of a plugin's mount, which does not answer", "node", o.Node,
			"mount", readPlacement(h.cfg.Cluster, o.Mount, "").mount.Path)
	}
}
