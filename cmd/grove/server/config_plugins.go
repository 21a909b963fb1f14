package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/internal/plugindir"
)

// pluginOptions are the options and blocks about external plugins. Earlier releases have ignored them, so none of
// their faults stops a node. A diagnosis reports them.
type pluginOptions struct {
	Directory, FileUID, FilePermissions string
	AutoRegister                        bool
	Blocks                              []pluginBlock
	BlockErrors                         []string
	// Unreadable has the warnings about the options above whose values have the wrong type.
	Unreadable []string
}

// pluginBlock is `plugin "TYPE" "NAME"`.
type pluginBlock struct {
	catalog.Ref
	binary            plugin.Binary
	image, binaryName string
}

func (b *pluginBlock) decoder(warnings *[]string) *decoder {
	return &decoder{where: "plugin", warnings: warnings, values: map[string]any{
		"command": &b.binary.Command, "version": &b.Version, "sha256sum": &b.binary.SHA256,
		"args": &b.binary.Args, "env": &b.binary.Env, "image": &b.image, "binary_name": &b.binaryName,
	}}
}

// decodePlugin records a block, or its fault. A later block replaces one with the same type, name and version.
func (c *config) decodePlugin(it item, warnings *[]string) {
	o := &c.Plugins
	b, err := readPluginBlock(it, warnings)
	if err != nil {
		o.BlockErrors = append(o.BlockErrors, c.file+":"+err.Error())
		return
	}
	o.Blocks = append(slices.DeleteFunc(o.Blocks, func(earlier pluginBlock) bool { return earlier.Ref == b.Ref }), b)
}

func readPluginBlock(it item, warnings *[]string) (b pluginBlock, err error) {
	if len(it.keys) != 3 {
		return b, it.errorf(`plugin needs a type and a name: plugin "secret" "aws" { … }`)
	}
	b.Type, b.Name = catalog.Type(it.keys[1]), it.keys[2]
	if err := b.decoder(warnings).decodeBlock(it); err != nil {
		return b, err
	}
	if err := b.complete(); err != nil {
		return b, it.errorf("plugin %q %q: %v", b.Type, b.Name, err)
	}
	return b, nil
}

// complete validates a block, and brings its values into their canonical form.
func (b *pluginBlock) complete() (err error) {
	if b.image != "" {
		return errors.New("the server downloads no OCI images: copy the binary into plugin_directory, and name it in command")
	}
	if b.Version, err = catalog.ParseVersion(b.Version); err != nil {
		return err
	}
	switch {
	case catalog.IsBuiltinVersion(b.Version):
		return fmt.Errorf("the version %s is reserved for built-in engines", b.Version)
	case b.binary.Command == "" || b.binary.SHA256 == "":
		return errors.New("command and sha256sum are needed")
	}
	b.binary.Name, b.binary.Version, b.binary.SHA256 = b.Name, b.Version, strings.ToLower(b.binary.SHA256)
	return cmp.Or(b.Ref.Check(), b.binary.Validate())
}

// blockErrors returns the reasons why blocks have no effect, as far as the configuration shows them.
func (o *pluginOptions) blockErrors() []string {
	all := slices.Clone(o.BlockErrors)
	for _, b := range o.Blocks {
		if o.Directory == "" {
			all = append(all, fmt.Sprintf("the %s needs the option plugin_directory", b.Ref))
		} else if !o.AutoRegister {
			all = append(all, fmt.Sprintf("the %s is registered only with plugin_auto_register = true", b.Ref))
		}
	}
	return all
}

// runnerConfig returns the settings of the runner. If a restriction cannot be applied, it runs no plugin.
func (c *config) runnerConfig() plugin.Config {
	rc, err := c.Plugins.parse()
	if rc.Directory != "" {
		err = cmp.Or(err, c.checkOwnFiles(plugindir.Dir(rc.Directory)))
	}
	if err != nil {
		return plugin.Config{Unusable: err}
	}
	return rc
}

func (o *pluginOptions) parse() (rc plugin.Config, err error) {
	if len(o.Unreadable) > 0 {
		return rc, errors.New(strings.Join(o.Unreadable, "; "))
	}
	if o.Directory == "" {
		return rc, nil
	}
	if hint := textfile.UnexpandedPath(o.Directory); hint != "" {
		return rc, fmt.Errorf("plugin_directory = %q: %s", o.Directory, hint)
	}
	if o.FileUID != "" {
		uid, err := strconv.ParseUint(o.FileUID, 10, 31)
		if err != nil {
			return rc, fmt.Errorf("plugin_file_uid = %q: want the number of a user", o.FileUID)
		}
		rc.FileUID = new(int(uid))
	}
	if o.FilePermissions != "" {
		mode, err := strconv.ParseUint(o.FilePermissions, 8, 9)
		if err != nil {
			return rc, fmt.Errorf(`plugin_file_permissions = %q: want an octal mode such as "0755"`, o.FilePermissions)
		}
		rc.FilePermissions = fs.FileMode(mode)
	}
	rc.Directory, err = filepath.Abs(o.Directory)
	return rc, err
}

// checkOwnFiles refuses a directory into which the configuration makes the node write. The node then runs as it
// did before it knew plugins.
func (c *config) checkOwnFiles(dir plugindir.Dir) error {
	writers := []fileWriter{{"the node's storage", c.Storage.Path}, {"a log of the configuration", c.LogFile.Path}}
	for _, d := range c.Audit.Devices {
		writers = append(writers, fileWriter{"a log of the configuration", auditFile(d.Options)})
	}
	if err := checkWriters(dir, writers); err != nil {
		return fmt.Errorf("plugin_directory = %q: %w", string(dir), err)
	}
	return nil
}

// reviewPlugins warns of a directory and of blocks that will not work.
func (c *config) reviewPlugins() (warnings []string) {
	ctx, cancel := context.WithTimeout(context.Background(), pluginCheckTimeout)
	defer cancel()
	if err := plugin.NewRunner(c.runnerConfig()).CheckConfigured(ctx); err != nil {
		warnings = append(warnings, "this node runs no plugins: "+err.Error())
	}
	for _, failure := range c.Plugins.blockErrors() {
		warnings = append(warnings, "a plugin block has no effect: "+failure)
	}
	return warnings
}
