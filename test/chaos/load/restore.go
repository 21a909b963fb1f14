package load

import (
	"context"
	"slices"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	backupPath = "sys/storage/raft/snapshot"
	// restorePath lets restores meet the outages of the archive.
	restorePath = backupPath + "?ignore_archive=true"
	// restoreTimeout is the time during which a restore is repeated. It outlasts a sick spell.
	restoreTimeout = 5 * time.Minute
	// restoreSamples is the number of tokens from before the backup, and of those from after it, that
	// are read after a restore.
	restoreSamples = 100
)

// restoreBackups saves a backup and restores it some seconds later, again and again until ctx ends.
// The other clients and the faults go on meanwhile.
func (c *client) restoreBackups(ctx context.Context) {
	first := c.cfg.RestoreInterval / 4
	if c.cfg.Probes { // a restore could excuse all the calm seconds of a short run's only spell
		first = c.cfg.RestoreInterval
	}
	for task.Sleep(ctx, first); ctx.Err() == nil; task.Sleep(ctx, c.cfg.RestoreInterval) {
		if !c.saveAndRestore(ctx) {
			return
		}
	}
}

// saveAndRestore saves one backup, restores it, and reads the tokens that the restore affects. It
// returns false if it has given up, which leaves the state of the cluster unknown.
func (c *client) saveAndRestore(ctx context.Context) bool {
	lockedBefore, lockedAfter := c.createFamily(), c.createFamily()
	for ; (lockedBefore == nil || lockedAfter == nil) && ctx.Err() == nil; task.Sleep(ctx, retryPause) {
		lockedBefore, lockedAfter = c.createFamily(), c.createFamily()
	}
	if ctx.Err() != nil {
		return false
	}
	team := c.newTeam(history.LockedTeam, history.IssueItem)
	secret, readSecret := c.storeSingleUse()
	collected, uncollected := c.newApprovedRequest(), c.newApprovedRequest()
	redeemed, unredeemed := c.newCode(), c.newCode()
	unlockEarlier := c.lock(lockedBefore)
	old, savedGroup := c.pool.currentTokens(), c.groups.current()
	c.backupEpoch.Add(1)
	id := c.lastID.Add(1)
	backup := c.save(ctx, id)
	unlockEarlier()
	if backup == nil {
		return false
	}
	unlockLater := c.lock(lockedAfter)
	if team != nil {
		team.lockForEver()
		defer team.tryAll()
	}
	if secret != nil { // the backup has it unused
		race := func() { secret.try(history.UseItem, readSecret) }
		race()
		c.restoredReads = append(c.restoredReads, race)
	}
	if collected != nil { // the backup has both approved
		collected.race()
		defer collected.race()
	}
	if uncollected != nil {
		defer uncollected.race()
	}
	if redeemed != nil {
		redeemed.race()
		defer redeemed.race()
	}
	if unredeemed != nil {
		defer unredeemed.race()
	}
	task.Sleep(ctx, time.Duration(500+c.rand.IntN(3500))*time.Millisecond)
	recent := c.pool.currentTokens()
	if !c.restore(id, backup) {
		return false
	}
	c.backupEpoch.Add(1)

	for range 8 {
		c.useSomehow(c.pool.descendant(lockedBefore, c.rand))
		c.useSomehow(c.pool.descendant(lockedAfter, c.rand))
	}
	c.readGroups(savedGroup-1, c.groups.current())
	unlockLater()
	c.deleteAbandonedLocks(ctx)
	for _, s := range slices.Concat(c.sample(old), c.sample(recent)) {
		c.lookup(s, c.anyNode())
	}
	// Most of the trees of the backup are revoked, so that the state stays small. The audit
	// finds the others.
	for _, s := range append(old, lockedBefore, lockedAfter) {
		if s.parent == nil && c.rand.IntN(8) != 0 {
			c.revoke(s)
		}
	}
	return true
}

// sample shuffles the tokens and returns up to restoreSamples of them.
func (c *client) sample(tokens []*poolToken) []*poolToken {
	c.rand.Shuffle(len(tokens), func(i, j int) { tokens[i], tokens[j] = tokens[j], tokens[i] })
	return tokens[:min(len(tokens), restoreSamples)]
}

// save returns a backup from any node, or nil if ctx ends first.
func (c *client) save(ctx context.Context, id uint64) []byte {
	o := history.Operation{Client: c.index, Kind: history.Save, Request: history.Request{ID: id}}
	for ; ctx.Err() == nil; task.Sleep(ctx, retryPause) {
		if r := c.record(o, request{method: "GET", path: backupPath, token: c.cfg.Root},
			c.anyNode()); r.outcome == history.Applied {
			return r.raw
		}
	}
	return nil
}

// restore sends a backup to any node until a restore succeeds, also after the end of the run.
func (c *client) restore(id uint64, backup []byte) bool {
	o := history.Operation{Client: c.index, Kind: history.Restore, Request: history.Request{ID: id}}
	for begin := time.Now(); time.Since(begin) < restoreTimeout; time.Sleep(4 * retryPause) {
		if c.record(o, request{method: "POST", path: restorePath, token: c.cfg.Root, file: backup},
			c.anyNode()).outcome == history.Applied {
			return true
		}
	}
	return false
}
