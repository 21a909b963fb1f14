package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/cmd/grove/internal/pluginimage"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/internal/phase"
)

const (
	// blockWait is how long a request waits for the plugin of a block. It leaves the request a third of its time.
	blockWait = 20 * time.Second
	// spareBlockWait replaces blockWait if the catalog can serve the request, so that a registry that hangs does not
	// hold up a plugin that is there.
	spareBlockWait = 3 * time.Second
	blockPoll      = 25 * time.Millisecond
)

// startDownloads lets the installer follow the present options.
func (d *pluginDeclarations) startDownloads() {
	o := d.options.Load()
	var downloads []pluginimage.Download
	for _, b := range o.Blocks {
		if o.downloads(b) {
			downloads = append(downloads, o.downloadOf(b))
		}
	}
	d.installer.Set(downloads)
}

// awaitFirstAttempts waits until each download has succeeded or failed once.
func (d *pluginDeclarations) awaitFirstAttempts(ctx context.Context) {
	o := d.options.Load()
	isFirstAttempt := func(b pluginBlock) bool {
		s := d.installer.State(o.downloadOf(b))
		return s.Busy && s.Err == nil
	}
	for ctx.Err() == nil && slices.ContainsFunc(o.Blocks, isFirstAttempt) {
		task.Sleep(ctx, blockPoll)
	}
}

// downloadErrors returns the failures of the downloads, by their blocks.
func (d *pluginDeclarations) downloadErrors() map[string]string {
	o, failures := d.options.Load(), map[string]string{}
	for _, b := range o.Blocks {
		if err := d.installer.State(o.downloadOf(b)).Err; err != nil {
			failures[b.Ref.String()] = err.Error()
		}
	}
	return failures
}

// awaitBlocks implements plugin.Config.AwaitBlocks.
func (d *pluginDeclarations) awaitBlocks(ctx context.Context, n *cluster.Node, want catalog.Ref) (reason error) {
	version, err := catalog.ParseVersion(want.Version)
	if err != nil {
		return nil // the caller refuses the version
	}
	matches := func(r catalog.Ref) bool {
		return r.Type == want.Type && r.Name == want.Name && (version == "" || r.Version == version)
	}
	wait := blockWait
	if slices.ContainsFunc(catalogOf(n).Versions(want.Type, want.Name), func(p catalog.Plugin) bool { return matches(p.Ref) }) {
		wait = spareBlockWait
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	o := d.options.Load()
	if fault := o.Faults[catalog.Ref{Type: want.Type, Name: want.Name}]; fault != nil {
		reason = notInCatalog(fsm.Invalid, want, fmt.Errorf("its block is invalid: %w", fault))
	}
	for _, b := range o.Blocks {
		if !matches(b.Ref) {
			continue
		}
		if err := d.awaitBlock(ctx, n, o, b); err != nil {
			reason = err
		}
	}
	return reason
}

// awaitBlock waits until the catalog has the plugin of a block, or this node knows why it will not.
func (d *pluginDeclarations) awaitBlock(ctx context.Context, n *cluster.Node, o *pluginOptions, b pluginBlock) error {
	for {
		_, registered := catalogOf(n).Get(b.Ref)
		state := d.installer.State(o.downloadOf(b))
		switch {
		case registered && !state.Busy:
			return nil
		case !o.AutoRegister || o.Directory == "":
			return notInCatalog(fsm.Invalid, b.Ref, errors.New("its block needs "+strings.Join(o.missingOptions(b), " and ")))
		case state.Err != nil && !state.Busy:
			return notInCatalog(codeOfFailure(ctx, state.Err), b.Ref, state.Err)
		case !o.downloads(b):
			if err := o.checkFile(ctx, d.runner, b); err != nil {
				return notInCatalog(fsm.Invalid, b.Ref, err)
			}
		}
		if phase.Sleep(ctx, phase.Outside, blockPoll) {
			continue
		}
		if state.Err != nil {
			return notInCatalog(codeOfFailure(ctx, state.Err), b.Ref, state.Err)
		}
		return notInCatalog(fsm.Unavailable, b.Ref, explainDelay(state))
	}
}

// codeOfFailure lets an initialize block, which repeats a request after a 503, outlast a short outage of the registry.
func codeOfFailure(ctx context.Context, err error) fsm.Code {
	if isFromInitializeBlock(ctx) && !errors.As(err, new(*pluginimage.Refusal)) {
		return fsm.Unavailable
	}
	return fsm.Invalid
}

// explainDelay says why the catalog lacks a block whose download has not failed.
func explainDelay(s pluginimage.State) error {
	if s.Busy {
		return errors.New("its download is still running: try again")
	}
	return errNotRegistered
}

func notInCatalog(code fsm.Code, r catalog.Ref, reason error) error {
	return fsm.Errorf(code, "the configuration declares the %s, but it is not in the catalog: %v", r, reason)
}

// checkFile returns the reason why a node cannot run the file of a block. A check that takes too long passes.
func (o *pluginOptions) checkFile(ctx context.Context, r *plugin.Runner, b pluginBlock) error {
	err := r.CheckAll(ctx, []plugin.Binary{b.binary})[0]
	switch _, sizeErr := o.maxDownloadSize(); {
	case err == nil || plugin.HasReason(err, plugin.TimedOut):
		return nil
	case b.image != "" && sizeErr != nil:
		return fmt.Errorf("its image is not downloaded: %w", sizeErr)
	case b.image != "" && !o.AutoDownload:
		return fmt.Errorf("%w; to download its image, set plugin_auto_download = true, or run `grove plugin init`", err)
	}
	return err
}

func catalogOf(n *cluster.Node) (table catalog.Table) {
	n.View(func(m *fsm.Machine) { table = m.Plugins() })
	return table
}
