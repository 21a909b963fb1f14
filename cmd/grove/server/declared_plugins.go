package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/cmd/grove/internal/pluginimage"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginuse"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/request"
)

// declarationInterval is how often the leader compares its plugin blocks with the catalog.
const declarationInterval = time.Second

var errNotRegistered = errors.New("the leader has not registered it: the cluster must be upgraded, " +
	"and the leader needs the same block and binary")

// pluginDeclarations installs the binaries of a node's plugin blocks, and brings the blocks into the catalog. As in
// OpenBao, those of the leader apply there.
type pluginDeclarations struct {
	options   *atomic.Pointer[pluginOptions] // SIGHUP replaces the value
	runner    *plugin.Runner
	installer *pluginimage.Installer
	log       hclog.Logger

	mu sync.Mutex // held during apply
	// The options and the catalog that needed no change, and the last error in the log.
	settled      *pluginOptions
	settledTable catalog.Table
	logged       string
}

// run applies the blocks while the node leads.
func (d *pluginDeclarations) run(ctx context.Context, n *cluster.Node) {
	for ctx.Err() == nil {
		d.apply(ctx, n)
		task.Sleep(ctx, task.UntilTick(declarationInterval))
	}
}

// beforeInitializeBlocks applies the blocks before each request of an initialize block, which may mount a plugin.
func (d *pluginDeclarations) beforeInitializeBlocks(n *cluster.Node, api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isFromInitializeBlock(r.Context()) {
			d.awaitFirstAttempts(r.Context())
			d.apply(r.Context(), n)
		}
		api.ServeHTTP(w, r)
	})
}

func (d *pluginDeclarations) apply(ctx context.Context, n *cluster.Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var table catalog.Table
	var supported bool
	n.View(func(m *fsm.Machine) { table, supported = m.Plugins(), m.ClusterVersion() >= fsm.CatalogVersion })
	o := d.options.Load()
	if !supported || o == d.settled && table == d.settledTable {
		return
	}
	commands, downloading, err := d.changes(ctx, n, o, table)
	if len(commands) == 0 && !downloading && err == nil {
		d.settled, d.settledTable, d.logged = o, table, ""
	}
	for _, c := range commands {
		r, failure := n.Propose(ctx, c)
		if failure == nil {
			failure = r.Err()
		}
		if err = errors.Join(err, failure); failure == nil {
			d.logChange(c)
		}
	}
	if err != nil && ctx.Err() == nil && err.Error() != d.logged {
		d.logged = err.Error()
		d.log.Warn("cannot apply all plugin blocks to the catalog, will retry", "error", err)
	}
}

func (d *pluginDeclarations) logChange(c fsm.Command) {
	switch c := c.(type) {
	case *fsm.RegisterPlugin:
		d.log.Info("updated the catalog from the plugin blocks", "plugin", c.Plugin.Ref.String(), "declared", c.Plugin.Declared)
	case *fsm.DeregisterPlugin:
		d.log.Info("deregistered an unused plugin whose block is gone", "plugin", c.Plugin.String())
	}
}

// changes returns the commands that make the catalog agree with the blocks. downloading is true if a block
// awaits the installer, which logs its own failures.
func (d *pluginDeclarations) changes(
	ctx context.Context, n *cluster.Node, o *pluginOptions, table catalog.Table,
) (commands []fsm.Command, downloading bool, err error) {
	blocks := o.activeBlocks()
	for _, b := range blocks {
		if old, _ := table.Get(b.Ref); old.Declared && plugin.Describes(old, b.binary, n.Keys()) {
			continue
		}
		p, failure := plugin.Registration(table, b.Ref, b.binary, n.Keys())
		if failure == nil { // a hash without its file would stop the mounts that work
			if failure = d.runner.CheckRegistrations(ctx, []catalog.Plugin{p})[0]; failure != nil && o.downloads(b) {
				downloading = true
				continue
			}
		}
		if err = errors.Join(err, failure); failure == nil {
			p.Declared = true
			commands = append(commands, &fsm.RegisterPlugin{Plugin: p})
		}
	}
	for _, p := range table.All() {
		if p.Declared && !slices.ContainsFunc(blocks, func(b pluginBlock) bool { return b.Ref == p.Ref }) {
			commands = append(commands, withdrawal(n, o, p))
		}
	}
	return commands, downloading, err
}

// withdrawal returns the command for a registration whose block is gone. Unless that is certainly meant and
// harmless, the registration stays as one that the API can change.
func withdrawal(n *cluster.Node, o *pluginOptions, p catalog.Plugin) fsm.Command {
	table, uses := pluginuse.Read(request.NewCluster(n, nil).View)
	if _, err := table.Delete(p.Ref); err == nil && len(uses.Of(p.Ref)) == 0 && o.AutoRegister && len(o.blockErrors()) == 0 {
		return &fsm.DeregisterPlugin{Plugin: p.Ref}
	}
	p.Declared = false
	return &fsm.RegisterPlugin{Plugin: p}
}

func (o *pluginOptions) activeBlocks() []pluginBlock {
	if !o.AutoRegister || o.Directory == "" {
		return nil
	}
	return o.Blocks
}

// unappliedBlocks says why the catalog differs from valid blocks. It leaves failed downloads to downloadErrors.
func (d *pluginDeclarations) unappliedBlocks(ctx context.Context, n *cluster.Node, table catalog.Table) (reasons []string) {
	o := d.options.Load()
	for _, b := range o.activeBlocks() {
		state := d.installer.State(o.downloadOf(b))
		if old, _ := table.Get(b.Ref); state.Err != nil || plugin.Describes(old, b.binary, n.Keys()) {
			continue
		}
		reason := explainDelay(state)
		if !state.Busy {
			reason = cmp.Or(o.checkFile(ctx, d.runner, b), reason)
		}
		reasons = append(reasons, fmt.Sprintf("the %s: %v", b.Ref, reason))
	}
	return reasons
}
