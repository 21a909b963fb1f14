package compose

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/internal/packetdelay"
)

// faultTarget is a Cluster with the methods that inject faults. It implements fault.Cluster.
type faultTarget Cluster

// faultAction injects and heals a kind of fault.
type faultAction struct {
	inject, heal func(v *faultTarget, ctx context.Context, s fault.Step) error
}

var faultActions = map[string]faultAction{
	fault.Kill:           {(*faultTarget).killAll, (*faultTarget).bootAll},
	fault.Blackout:       {(*faultTarget).killAll, (*faultTarget).bootAll},
	fault.Pause:          {each("pause"), each("unpause")},
	fault.Partition:      {cut(drop), (*faultTarget).reconnect},
	fault.Deaf:           {cut(drop), (*faultTarget).reconnect},
	fault.Mute:           {cut(drop), (*faultTarget).reconnect},
	fault.RefuseIn:       {cut(refuse), (*faultTarget).reconnect},
	fault.RefuseOut:      {cut(refuse), (*faultTarget).reconnect},
	fault.Bridge:         {cut(drop), (*faultTarget).reconnect},
	fault.Ring:           {cut(drop), (*faultTarget).reconnect},
	fault.Slow:           {(*faultTarget).slow, (*faultTarget).stopDelay},
	fault.Lossy:          {(*faultTarget).losePackets, (*faultTarget).reconnect},
	fault.DiskFull:       {(*faultTarget).fill, (*faultTarget).free},
	fault.Clock:          {(*faultTarget).jump, (*faultTarget).jumpBack},
	fault.MostClocks:     {(*faultTarget).shiftAll, (*faultTarget).jumpBack},
	fault.RestartStorm:   {(*faultTarget).storm, (*faultTarget).bootAll},
	fault.RollingRestart: {each("stop", "-t", "20"), (*faultTarget).bootAll},
	fault.Replace:        {(*faultTarget).remove, (*faultTarget).rejoin},
	fault.Transfer:       {(*faultTarget).transfer, nil},
	fault.Damage:         {(*faultTarget).damage, (*faultTarget).repair},
	fault.CrashImage:     {(*faultTarget).crashImage, (*faultTarget).bootAll},
	fault.SlowDisk:       {(*faultTarget).slowDisk, (*faultTarget).release},
	fault.Move:           {(*faultTarget).move, (*faultTarget).rejoin},
	fault.Swap:           {(*faultTarget).swap, (*faultTarget).rejoin},
	fault.Renumber:       {(*faultTarget).renumber, (*faultTarget).rejoin},
	fault.AllDisksStall:  {(*faultTarget).stallAll, (*faultTarget).release},
	fault.AllDisksFull:   {(*faultTarget).fillAll, (*faultTarget).freeAll},

	fault.KillZone:    {(*faultTarget).killAll, (*faultTarget).bootAll},
	fault.LoseVoters:  {(*faultTarget).killAll, (*faultTarget).bootAll},
	fault.CutZone:     {cut(drop), (*faultTarget).reconnect},
	fault.CutZoneLink: {cut(drop), (*faultTarget).reconnect},
	fault.CutRegion:   {cut(drop), (*faultTarget).reconnect},
	fault.LoseRegion:  {cut(drop), (*faultTarget).reconnect},

	fault.Sync250ms:    slowSyncs(250 * time.Millisecond),
	fault.Sync500ms:    slowSyncs(500 * time.Millisecond),
	fault.Sync2s:       slowSyncs(2 * time.Second),
	fault.Sync8s:       slowSyncs(8 * time.Second),
	fault.SyncHangs:    slowSyncs(30 * time.Minute),
	fault.Starved:      {(*faultTarget).starve, (*faultTarget).release},
	fault.PacketLoss:   {(*faultTarget).loseFifthOfPackets, (*faultTarget).reconnect},
	fault.CutLink:      {cut(drop), (*faultTarget).reconnect},
	fault.BlockedAudit: {(*faultTarget).blockAudit, (*faultTarget).release},
}

// Inject implements fault.Cluster.
func (v *faultTarget) Inject(ctx context.Context, s fault.Step) error {
	return faultActions[s.Kind].inject(v, ctx, s)
}

// Heal implements fault.Cluster.
func (v *faultTarget) Heal(ctx context.Context, s fault.Step) error {
	if heal := faultActions[s.Kind].heal; heal != nil {
		return heal(v, ctx, s)
	}
	return nil
}

// Leader implements fault.Cluster.
func (v *faultTarget) Leader(ctx context.Context) int {
	leads := make([]bool, len(v.nodes))
	var wg sync.WaitGroup
	for i, n := range v.nodes {
		wg.Go(func() { leads[i] = n.leads(ctx) })
	}
	wg.Wait()
	for i, l := range leads {
		if l {
			return i
		}
	}
	return -1
}

// Await implements fault.Cluster. A lookup of the root token makes the node read the commit index
// from the leader and apply the log up to it.
func (v *faultTarget) Await(ctx context.Context, nodes []int) error {
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			errs[i] = await(ctx, v.nodes[n].name+" answers", func() error {
				return v.nodes[n].call(ctx, http.MethodGet, "auth/token/lookup-self", v.token, nil, nil)
			})
			if errs[i] == nil {
				_, errs[i] = v.nodes[n].pid(ctx) // updates the endpoint
			}
			if errs[i] == nil && v.cfg.Layout.IsDistant(n) { // Docker may have restarted it without its delay
				errs[i] = v.net.restore(ctx, v.nodes[n])
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// onRelease registers a function that ends the fault of a step. Either release or Stop calls it.
func (v *faultTarget) onRelease(s fault.Step, end func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if earlier := v.releases[s.Number]; earlier != nil {
		v.releases[s.Number] = func() { earlier(); end() }
	} else {
		v.releases[s.Number] = end
	}
}

func (v *faultTarget) release(_ context.Context, s fault.Step) error {
	v.mu.Lock()
	end := v.releases[s.Number]
	delete(v.releases, s.Number)
	v.mu.Unlock()
	if end != nil {
		end()
	}
	return nil
}

// all calls do for all nodes of a step concurrently.
func (v *faultTarget) all(s fault.Step, do func(n *node) error) error {
	errs := make([]error, len(s.Nodes))
	var wg sync.WaitGroup
	for i, n := range s.Nodes {
		wg.Go(func() { errs[i] = do(v.nodes[n]) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// each returns an action that runs a Docker command for each node.
func each(command ...string) func(v *faultTarget, ctx context.Context, s fault.Step) error {
	return func(v *faultTarget, ctx context.Context, s fault.Step) error {
		return v.all(s, func(n *node) error {
			_, err := run(ctx, "docker", append(append([]string{}, command...), n.container)...)
			return err
		})
	}
}

func (v *faultTarget) killAll(ctx context.Context, s fault.Step) error {
	return v.all(s, func(n *node) error { return n.kill(ctx) })
}

func (v *faultTarget) bootAll(ctx context.Context, s fault.Step) error {
	return v.all(s, func(n *node) error { return v.boot(ctx, n) })
}

// cut returns an action that drops or refuses the traffic in the directions that a step cuts.
func cut(action string) func(v *faultTarget, ctx context.Context, s fault.Step) error {
	return func(v *faultTarget, ctx context.Context, s fault.Step) error {
		return v.net.cut(ctx, s.Number, s.Cuts(len(v.nodes)), action)
	}
}

func (v *faultTarget) reconnect(ctx context.Context, s fault.Step) error {
	return v.net.set(ctx, s.Number, nil)
}

// losePackets drops 3 to 27 % of the packets from and to the node.
func (v *faultTarget) losePackets(ctx context.Context, s fault.Step) error {
	return v.net.each(ctx, s.Number, v.nodes[s.Nodes[0]], dropShare(0.03+float64(s.Level)/400))
}

// dropShare returns the action that drops a random share of the packets.
func dropShare(share float64) string {
	return fmt.Sprintf("-m statistic --mode random --probability %.3f -j DROP", share)
}

// slow delays packets by 10 to 208 ms in each direction, with a jitter of 25 %. The distant node has a queue
// already, which its packets then pass twice.
func (v *faultTarget) slow(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	if v.cfg.Layout.IsDistant(n.index) {
		return v.net.each(ctx, s.Number, n, delay)
	}
	pid, err := n.pid(ctx)
	if err != nil {
		return err
	}
	by := time.Duration(10+2*s.Level) * time.Millisecond
	d, err := packetdelay.Start(pid, by, by/4)
	if err != nil {
		return fmt.Errorf("delaying packets of %s: %w", n.name, err)
	}
	v.mu.Lock()
	v.delays[s.Number] = d
	v.mu.Unlock()
	return v.net.each(ctx, s.Number, n, delay)
}

func (v *faultTarget) stopDelay(ctx context.Context, s fault.Step) error {
	err := v.reconnect(ctx, s)
	v.mu.Lock()
	d := v.delays[s.Number]
	delete(v.delays, s.Number)
	v.mu.Unlock()
	if d != nil {
		d.Close()
	}
	return err
}

// fill fills the disk. In half of the steps it restarts the node with the full disk.
func (v *faultTarget) fill(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	if err := n.fill(); err != nil || s.Level < 50 {
		return err
	}
	if err := n.kill(ctx); err != nil {
		return err
	}
	return v.boot(ctx, n)
}

func (v *faultTarget) free(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	return errors.Join(n.free(), v.undo(ctx, n))
}

// offsets are clock shifts within and beyond the tolerated difference.
var offsets = []time.Duration{
	-60 * time.Second, -15 * time.Second, -8 * time.Second, -3 * time.Second, 3 * time.Second,
	8 * time.Second, 15 * time.Second, 60 * time.Second,
}

// Skew bounds the error with which a node knows the cluster's time. No shift of its own clock adds to it.
const Skew = 3 * time.Second

func (v *faultTarget) jump(_ context.Context, s fault.Step) error {
	return v.nodes[s.Nodes[0]].shift(offsets[s.Level%len(offsets)])
}

func (v *faultTarget) shiftAll(_ context.Context, s fault.Step) error {
	return v.all(s, func(n *node) error { return n.shift(s.Shift) })
}

func (v *faultTarget) jumpBack(_ context.Context, s fault.Step) error {
	return v.all(s, func(n *node) error { return n.shift(0) })
}

// storm starts the node and kills it 0.1 to 0.6 s later, two to four times.
func (v *faultTarget) storm(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	for range 2 + s.Level%3 {
		err := n.kill(ctx)
		if err == nil {
			err = v.boot(ctx, n)
		}
		if err == nil {
			err = pause(ctx, time.Duration(100+5*s.Level)*time.Millisecond)
		}
		if err != nil {
			return err
		}
	}
	return n.kill(ctx)
}

// transfer makes the leader step down, one to three times.
func (v *faultTarget) transfer(ctx context.Context, s fault.Step) error {
	for range 1 + s.Level%3 {
		if l := v.Leader(ctx); l >= 0 {
			if v.nodes[l].audit.isBlocked() { // it would refuse the request
				l = (l + 1) % len(v.nodes)
			}
			err := v.nodes[l].call(ctx, http.MethodPut, "sys/step-down", v.token, nil, nil)
			if err != nil && !isExpectedTransferError(err) {
				return err
			}
		}
		if err := pause(ctx, 300*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// isExpectedTransferError reports whether other faults or the load explain a failed step-down. The
// node may have been killed, may have lost leadership, may have no successor, or may be restoring a
// backup.
func isExpectedTransferError(err error) bool {
	var gone *url.Error
	return errors.As(err, &gone) ||
		slices.ContainsFunc([]string{"503", "leadership was not transferred", "leadership is being transferred"},
			func(text string) bool { return strings.Contains(err.Error(), text) })
}

// undo brings a node back to normal: running, with a free disk and the correct clock.
func (v *faultTarget) undo(ctx context.Context, n *node) error {
	state, err := run(ctx, "docker", "inspect", "-f", "{{.State.Status}}", n.container)
	if err == nil && state == "paused" {
		_, err = run(ctx, "docker", "unpause", n.container)
	}
	err = errors.Join(err, n.free(), n.shift(0))
	if state == "restarting" { // Docker waits longer before each restart; start it now
		err = errors.Join(err, n.kill(ctx))
	}
	if state != "running" && state != "paused" {
		err = errors.Join(err, v.boot(ctx, n))
	}
	return err
}
