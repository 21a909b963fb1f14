package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/internal/pluginimage"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm/catalog"
)

// NewPluginInitCommand returns the command `grove plugin init`.
func NewPluginInitCommand(env *process.Env) *cobra.Command {
	var configs []string
	var directory string
	var timeout time.Duration
	command := &cobra.Command{
		Use: "init", Short: "Download the images of the plugin blocks in a server's configuration", Args: cobra.NoArgs,
		Long: "Install the binary of each plugin block with an image, unless the plugin directory has it. " +
			"The command needs no running server, and registers nothing. " +
			"Use it in place of plugin_auto_download where the server may not write to that directory. " +
			`A failed download ends it with exit code 1, unless plugin_download_behavior is "continue".`,
		Example: "  grove plugin init -config=/etc/grove",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if paths := env.Setting("", "CONFIG_PATH"); len(configs) == 0 && paths != "" {
				configs = strings.Split(paths, ",")
			}
			if len(configs) == 0 {
				return errors.New("name a configuration file or folder, such as -config=/etc/grove")
			}
			c, _, err := readConfig(configs, env)
			if err != nil {
				return err
			}
			c.Plugins.Directory = cmp.Or(directory, c.Plugins.Directory)
			c.Storage = cmp.Or(c.Storage, &storageBlock{})
			ctx, cancel := context.WithTimeoutCause(cmd.Context(), timeout, fmt.Errorf("-timeout=%v is over", timeout))
			defer cancel()
			return c.installPlugins(ctx, env)
		},
	}
	fl := command.Flags()
	fl.StringArrayVar(&configs, "config", nil, "configuration file of the server, or directory of such files; repeatable")
	fl.StringVar(&directory, "directory", "", "folder for the binaries (default: plugin_directory)")
	fl.DurationVar(&timeout, "timeout", 5*time.Minute, "time for all downloads")
	return command
}

// installPlugins downloads the images of all valid blocks, and reports the faults of the others.
func (c *config) installPlugins(ctx context.Context, env *process.Env) error {
	o, rc := &c.Plugins, c.runnerConfig()
	switch _, sizeErr := o.maxDownloadSize(); {
	case rc.Unusable != nil || sizeErr != nil:
		return cmp.Or(rc.Unusable, sizeErr)
	case rc.Directory == "":
		return errors.New("set plugin_directory in the configuration, or pass -directory")
	case len(o.Blocks)+len(o.BlockErrors) == 0:
		return errors.New("the configuration has no plugin block")
	}
	var failures []string
	// OpenBao's configurations declare plugins for seals, which Grove has built in.
	if slices.ContainsFunc(slices.Collect(maps.Keys(o.Faults)), func(r catalog.Ref) bool { return r.Type != "kms" }) {
		failures = slices.Clone(o.BlockErrors)
	} else if len(o.BlockErrors) > 0 {
		fmt.Fprintln(env.Stderr, "Warning: plugin blocks of the type kms have no effect")
	}
	dir := pluginimage.NewDirectory(plugin.NewRunner(rc), rc)
	for _, b := range o.Blocks {
		if b.image == "" {
			continue
		}
		if d := o.downloadOf(b); dir.Has(ctx, d) {
			fmt.Fprintf(env.Stdout, "The %s is already installed as %s.\n", b.Ref, d.File)
		} else if err := dir.Install(ctx, d, nil); err == nil {
			fmt.Fprintf(env.Stdout, "Success! Installed the %s as %s.\n", b.Ref, d.File)
		} else if o.toleratesFailures() {
			fmt.Fprintf(env.Stderr, "Warning: %q\n", err)
		} else {
			failures = append(failures, err.Error())
		}
	}
	if len(failures) > 0 {
		return errors.New(strings.Join(failures, "\n"))
	}
	return nil
}
