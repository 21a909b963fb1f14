package archiver

import (
	"context"
	"errors"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/rpc"
)

// Abandon marks the archive that this cluster, which the node leads, is about to disable or move. A standby or a
// restore would otherwise take the silence for an idle primary. The mark comes first, because no later leader
// knows the former location. It lasts until the cluster writes there with another configuration.
func (s *Service) Abandon(ctx context.Context) error {
	t := s.term.Load()
	if t == nil {
		return rpc.ErrNotLeader
	}
	switch err := t.exclusively(ctx, t.abandon); {
	case t.ctx.Err() != nil:
		return rpc.ErrNotLeader
	case err != nil:
		return rpc.RefusedError(err.Error())
	}
	return nil
}

func (t *term) abandon(ctx context.Context) error {
	if !t.config.Enabled() {
		return nil
	}
	if t.shipper != nil {
		t.step(ctx) // the mark is needed also if the last entries cannot be shipped
	}
	if t.config.Tenure.Since == 0 {
		return nil // the cluster has only followed it
	}
	tenure, err := t.svc.tenure(t.config)
	if err != nil {
		return err
	}
	a, err := t.svc.open(ctx, t.config, archive.Keys{})
	if err != nil {
		return err
	}
	defer a.Close()
	var w *archive.Writer
	if _, err = archive.CheckTenure(ctx, a.Store(), tenure); !isReplaced(err) {
		w, err = t.svc.newWriter(ctx, a, t.config, tenure)
	}
	if isReplaced(err) || errors.Is(err, archive.ErrForeign) {
		return nil // the archive goes on with another cluster
	} else if err != nil {
		return err
	}
	return w.Abandon(ctx)
}
