package server

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/tokengrove/grove/engine/plugin"
)

// registerPlugins registers each file of -dev-plugin-dir under its name, as Vault does. A file that is no plugin
// causes only a warning.
func (d *devCluster) registerPlugins(ctx context.Context, runner *plugin.Runner) {
	if d.flags.devPlugins == "" || !d.flags.devPluginInit || d.root == "" {
		return
	}
	files, _ := os.ReadDir(d.flags.devPlugins) // loadDevConfig has warned of the error
	for _, file := range files {
		name := file.Name()
		if file.IsDir() || strings.HasPrefix(name, ".") {
			continue
		}
		sum, err := runner.Sum(name)
		if err == nil {
			body := map[string]string{"command": name, "sha256": sum}
			_, err = d.client().Call(ctx, http.MethodPut, "sys/plugins/catalog/"+name, nil, body)
		}
		if err != nil {
			fmt.Fprintf(d.env.Stderr, "Warning: %s of -dev-plugin-dir is not registered: %v\n", name, err)
		}
	}
}

// reloadPluginBlocks reads the plugin blocks of -config again.
func (d *devCluster) reloadPluginBlocks(ins []*instance) {
	c, _, err := loadDevConfig(d.flags, d.env)
	if err != nil {
		d.log.Logger().Error("cannot reload the plugin blocks, keeping the current ones", "error", err)
		return
	}
	for _, warning := range c.reviewPlugins() {
		fmt.Fprintln(d.env.Stderr, "Warning:", warning)
	}
	for _, in := range ins {
		in.declarations.options.Store(&c.Plugins)
		in.declarations.startDownloads()
	}
}
