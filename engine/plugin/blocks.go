package plugin

import (
	"context"

	"github.com/tokengrove/grove/fsm/catalog"
)

// AwaitBlocks waits a while for the plugin blocks of the configuration that declare want, which may still be
// downloaded or registered. A want without a version stands for all versions. The error says why a block is not in
// the catalog, and has the code for the client. The call starts no download.
func (r *Runner) AwaitBlocks(ctx context.Context, want catalog.Ref) error {
	if r == nil || r.cfg.AwaitBlocks == nil {
		return nil
	}
	return r.cfg.AwaitBlocks(ctx, want)
}
