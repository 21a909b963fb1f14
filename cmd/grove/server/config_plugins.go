package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/internal/pluginimage"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/internal/plugindir"
)

// pluginOptions are the options and blocks about external plugins. Earlier releases have ignored them, so none of
// their faults stops a node. A diagnosis reports them.
type pluginOptions struct {
	Directory, FileUID, FilePermissions string
	AutoRegister, AutoDownload          bool
	DownloadBehavior, MaxDownloadSize   string
	Blocks                              []pluginBlock
	BlockErrors                         []string
	// Faults has the errors of BlockErrors without their files, by type and name.
	Faults map[catalog.Ref]error
	// Unreadable has the warnings about the options above whose values have the wrong type.
	Unreadable []string
}

// pluginBlock is `plugin "TYPE" "NAME"`.
type pluginBlock struct {
	catalog.Ref
	binary            plugin.Binary
	image, binaryName string // complete adds the tag to image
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
		if o.Faults == nil {
			o.Faults = map[catalog.Ref]error{}
		}
		o.Faults[catalog.Ref{Type: b.Type, Name: b.Name}] = fmt.Errorf("at %w", err)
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
		if b.binary.Command != "" {
			return errors.New("image and command exclude each other")
		}
		if b.image, b.Version, err = pluginimage.ParseReference(b.image, b.Version); err != nil {
			return err
		}
		b.binary.Command = fmt.Sprintf("%s-%s-%s", b.Type, b.Name, b.Version) // as in OpenBao, whose files then count
	}
	if b.Version, err = catalog.ParseVersion(b.Version); err != nil {
		return err
	}
	switch {
	case catalog.IsBuiltinVersion(b.Version):
		return fmt.Errorf("the version %s is reserved for built-in engines", b.Version)
	case b.image != "" && b.binary.SHA256 == "":
		return errors.New("an OCI image needs sha256sum, which is the SHA-256 of the binary in it")
	case b.binary.Command == "" || b.binary.SHA256 == "":
		return errors.New("command and sha256sum are needed, or image, version and sha256sum")
	}
	b.binary.Name, b.binary.Version, b.binary.SHA256 = b.Name, b.Version, strings.ToLower(b.binary.SHA256)
	return cmp.Or(b.Ref.Check(), b.binary.Validate())
}

// blockErrors returns the reasons why blocks have no effect, as far as the configuration shows them.
func (o *pluginOptions) blockErrors() []string {
	all := slices.Clone(o.BlockErrors)
	for _, b := range o.Blocks {
		if o.Directory == "" {
			all = append(all, fmt.Sprintf("the %s needs %s", b.Ref, strings.Join(o.missingOptions(b), " and ")))
		} else if !o.AutoRegister {
			all = append(all, fmt.Sprintf("the %s is registered only with plugin_auto_register = true", b.Ref))
		}
	}
	return all
}

// missingOptions returns what the configuration lacks for a block to install and register its plugin.
func (o *pluginOptions) missingOptions(b pluginBlock) (missing []string) {
	if o.Directory == "" {
		missing = append(missing, "the option plugin_directory")
	}
	if b.image != "" && !o.AutoDownload {
		missing = append(missing, "plugin_auto_download = true")
	}
	if !o.AutoRegister {
		missing = append(missing, "plugin_auto_register = true")
	}
	return missing
}

// downloads reports whether the server installs the binary of a block.
func (o *pluginOptions) downloads(b pluginBlock) bool {
	_, err := o.maxDownloadSize()
	return b.image != "" && o.AutoDownload && o.Directory != "" && err == nil
}

// maxDownloadSize parses plugin_download_max_size. An invalid limit stops downloads, and not the other plugins.
func (o *pluginOptions) maxDownloadSize() (int64, error) {
	var size int64
	if err := setValue(&size, cmp.Or(o.MaxDownloadSize, "0")); err != nil {
		return 0, fmt.Errorf("plugin_download_max_size, in bytes: %w", err)
	}
	if size <= 0 {
		return pluginimage.DefaultMaxSize, nil
	}
	return size, nil
}

func (o *pluginOptions) downloadOf(b pluginBlock) pluginimage.Download {
	size, _ := o.maxDownloadSize() // nothing is downloaded after an error
	return pluginimage.Download{
		Reference: b.image, BinaryName: b.binaryName, SHA256: b.binary.SHA256, File: b.binary.Command,
		MaxSize: size,
	}
}

// toleratesFailures accepts the word of OpenBao's code, and that of its manual.
func (o *pluginOptions) toleratesFailures() bool {
	return o.DownloadBehavior == "continue" || o.DownloadBehavior == "warn"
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
	o, runner := &c.Plugins, plugin.NewRunner(c.runnerConfig())
	if err := runner.CheckConfigured(ctx); err != nil && !o.createsDirectory(runner, err) {
		warnings = append(warnings, "this node runs no plugins: "+err.Error())
	}
	for _, failure := range o.blockErrors() {
		warnings = append(warnings, "a plugin block has no effect: "+failure)
	}
	for _, b := range o.Blocks {
		if b.image == "" || o.downloads(b) || o.Directory == "" {
			continue
		}
		if err := o.checkFile(ctx, runner, b); err != nil {
			warnings = append(warnings, fmt.Sprintf("a plugin block has no effect: the %s: %v", b.Ref, err))
		}
	}
	if o.DownloadBehavior != "" && !o.toleratesFailures() {
		warnings = append(warnings, fmt.Sprintf("plugin_download_behavior = %q has no effect on a server: "+
			"it starts without the plugin, and repeats the download", o.DownloadBehavior))
	}
	return warnings
}

// createsDirectory reports whether the fault of the directory is that the first download has yet to create it.
func (o *pluginOptions) createsDirectory(r *plugin.Runner, fault error) bool {
	if plugin.HasReason(fault, plugin.TimedOut) || r.Directory() == "" || !slices.ContainsFunc(o.Blocks, o.downloads) {
		return false
	}
	_, err := os.Lstat(r.Directory())
	return errors.Is(err, fs.ErrNotExist)
}
