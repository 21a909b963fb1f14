package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

const (
	// handoverWait is how long a promotion waits for the answer of a demoted cluster, which needs a step and
	// three requests to the store.
	handoverWait = 6 * stepInterval
	// handoverPoll is the pause between two looks for that answer.
	handoverPoll = 100 * time.Millisecond
)

// awaitsSuccessor reports whether a cluster was demoted, and has seen no claim since.
func awaitsSuccessor(c fsm.ArchiveConfig) bool {
	return c.Role == fsm.RoleStandby && c.Tenure.Since != 0 && c.Successor == ""
}

// handOver answers the first claim after the demotion of this cluster. It answers no second one, because the first
// successor may have served, and the store may have lost its writes.
func (t *term) handOver(conn *connection, c fsm.ArchiveConfig) error {
	s := t.svc
	ended, err := s.tenure(c)
	if err := cmp.Or(err, conn.open(t.ctx, s, c)); err != nil {
		return err
	}
	successor, err := archive.LaterClaim(t.ctx, conn.store, ended)
	if successor.Cluster == "" {
		return err
	}
	// The proposal also proves that c is current: a deposed leader does not know that its cluster serves again.
	c.Successor = successor.Cluster
	if err := s.putConfig(t.ctx, c, fsm.ArchiveSetup{}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.ctx, handoverWait)
	defer cancel()
	for ; ctx.Err() == nil; task.Sleep(ctx, stepInterval/2) {
		if err = archive.HandOver(ctx, conn.store, ended, successor); err == nil {
			return nil
		}
	}
	s.cfg.Logger.Warn("failed to tell the successor that it lacks no write", "successor", c.Successor, "error", err)
	return err
}

// confirmDemotion returns nil if the cluster whose demotion ends the archive has not served since.
func (p *promotion) confirmDemotion(ctx context.Context, own archive.Tenure) error {
	ended := p.cursor.Tenure()
	if p.followsItself() {
		if awaitsSuccessor(p.config) && p.config.Tenure.Since == ended.Since {
			return nil
		}
		return errors.New("this cluster has served or has had a successor since the demotion in the archive")
	}
	ctx, cancel := context.WithTimeout(ctx, handoverWait)
	defer cancel()
	for ; ctx.Err() == nil; task.Sleep(ctx, handoverPoll) {
		if found, _ := archive.HasHandover(ctx, p.archive.Store(), ended, own); found { // an error may pass
			return nil
		}
	}
	return fmt.Errorf("the demoted cluster %s has not answered the timeline marker within %v", ended.Cluster, handoverWait)
}
