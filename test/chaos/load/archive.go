package load

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/s3test"
)

const archivePath = "sys/storage/raft/archive/"

// archiveSetup enables the archive. Its bases are frequent, so that faults meet their uploads.
func (l *Load) archiveSetup() []request {
	if l.cfg.Moments == 0 {
		return nil
	}
	return []request{post(archivePath+"config", map[string]any{
		"storage_type": "aws-s3", "path_prefix": "archive", "base_interval": "20s",
		"aws_s3_bucket": s3test.MemoryBucket, "aws_s3_endpoint": l.services.archiveURL, "aws_s3_region": "us-east-1",
		"aws_access_key_id": s3test.AccessKeyID, "aws_secret_access_key": s3test.SecretKey,
	})}
}

// interruptArchive takes the store of the archive down for some seconds, again and again until ctx ends.
func (c *client) interruptArchive(ctx context.Context) {
	seconds := func(most int) time.Duration { return time.Duration(1+c.rand.IntN(most)) * time.Second }
	for task.Sleep(ctx, seconds(12)); ctx.Err() == nil; task.Sleep(ctx, seconds(20)) {
		c.services.archive.Down.Store(true)
		task.Sleep(ctx, seconds(5))
		c.services.archive.Down.Store(false)
	}
}

// moment is a history.ArchivedMoment.
type moment struct {
	*item
	index uint64
	hash  string
}

// recordMoments lets the nodes hash their states at random times until ctx ends.
func (c *client) recordMoments(ctx context.Context) (all []moment) {
	for ; ctx.Err() == nil; c.rest(ctx, time.Duration(c.rand.Int64N(int64(3*itemPause)))) {
		it := c.newItem(history.ArchivedMoment)
		it.Outage = c.services.archive.Down.Load()
		r := it.administer(history.IssueItem, "POST", "sys/grove/check", nil)
		if d := &r.body.Data; r.outcome == history.Applied && d.StateHash != "" {
			all = append(all, moment{it, d.Index, d.StateHash})
		}
	}
	return all
}

// restoreMoments restores Config.Moments of the recorded moments, each on any node.
//
// A restore of a backup deletes the log. In an outage, that leaves a gap in the archive, whose moments
// are refused and do not count. The run fails if that concerns many.
func (c *client) restoreMoments() error {
	c.rand.Shuffle(len(c.moments), func(i, j int) { c.moments[i], c.moments[j] = c.moments[j], c.moments[i] })
	restored, missing := 0, 0
	for _, m := range c.moments {
		if restored == c.cfg.Moments {
			break
		}
		if m.restore() {
			restored++
		} else {
			missing++
		}
	}
	if missing > restored {
		return fmt.Errorf("the archive lacks %d of %d moments", missing, missing+restored)
	}
	return nil
}

// restore records a drill of the moment. It returns false instead if the archive does not have it.
func (m moment) restore() (archived bool) {
	o, a := m.prepared(history.UseItem, post(archivePath+"drill", map[string]any{"index": m.index}))
	a.token, o.Node, o.Invoke = m.cfg.Root, int32(m.anyNode()), m.cfg.Clock.Now()
	r := m.transport.send(context.Background(), int(o.Node), a)
	d := &r.body.Data
	if strings.Contains(d.Error, archive.ErrNoMoment.Error()) {
		return false
	}
	r.refuseUnless(d.Error == "", d.Error)
	r.refuseUnless(d.Index == m.index && d.StateHash == m.hash,
		fmt.Sprintf("got the hash %s at index %d, want %s at %d", d.StateHash, d.Index, m.hash, m.index))
	o.Number, o.Return, o.Outcome, o.Answer = m.number.Add(1), m.cfg.Clock.Now(), r.outcome, r.answer
	m.cfg.Writer.Operation(o)
	return true
}
