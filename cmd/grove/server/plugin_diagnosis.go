package server

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// pluginCheckTimeout leaves a diagnosis time for the node's other details. A binary that is not hashed by then
// is ready for the next one.
const pluginCheckTimeout = 1500 * time.Millisecond

// diagnose checks the directory, the blocks and the registered binaries of this node.
func (d *pluginDeclarations) diagnose(n *cluster.Node) (facts diagnosis.Plugins) {
	ctx, cancel := context.WithTimeout(context.Background(), pluginCheckTimeout)
	defer cancel()
	table := catalogOf(n)
	if err := d.runner.CheckConfigured(ctx); err != nil {
		facts.DirectoryError = err.Error()
	}
	facts.BlockErrors = append(d.options.Load().blockErrors(), d.unappliedBlocks(ctx, n, table)...)
	facts.DownloadErrors = d.downloadErrors()
	facts.Errors = map[string]string{}
	for _, s := range d.runner.Status() {
		r := catalog.Ref{Type: catalog.Type(s.Kind), Name: s.Name, Version: s.Version}
		if _, registered := table.Get(r); registered && !s.Running && s.Err != nil {
			facts.Errors[r.String()] = s.Err.Error()
		}
	}
	all := table.All()
	for i, err := range d.runner.CheckRegistrations(ctx, all) {
		if plugin.HasReason(err, plugin.TimedOut) {
			facts.Incomplete = true
		} else if err != nil {
			facts.Errors[all[i].Ref.String()] = err.Error()
		}
	}
	return facts
}
