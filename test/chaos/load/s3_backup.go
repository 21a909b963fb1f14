package load

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/s3test"
)

const (
	schedulePath = "sys/storage/raft/snapshot-auto/%s/chaos"
	// backupInterval is longer than quietTime, so that the leader can quiesce between two backups.
	backupInterval  = "10s"
	retainedBackups = 4
)

func (l *Load) backupSetup() []request {
	return []request{{method: "POST", path: fmt.Sprintf(schedulePath, "config"), body: map[string]any{
		"interval": backupInterval, "retain": retainedBackups, "storage_type": "aws-s3", "path_prefix": "chaos",
		"aws_s3_bucket": s3test.MemoryBucket, "aws_s3_endpoint": l.services.s3URL, "aws_s3_region": "us-east-1",
		"aws_access_key_id": s3test.AccessKeyID, "aws_secret_access_key": s3test.SecretKey,
	}}}
}

// watchBackups reads the status of the schedule until ctx ends. After each attempt of the leader, it
// verifies the backups that were reported as stored. Every third attempt meets an outage of S3.
func (c *client) watchBackups(ctx context.Context) {
	outages := c.services.s3Outages()
	var reported []string // the keys of the objects
	var lastAttempt string
	for attempts := 0; ctx.Err() == nil; task.Sleep(ctx, 2*itemPause) {
		it, outage := c.newItem(history.StoredBackups), outages[attempts/3%len(outages)]
		it.Outage = outage.Load()
		status := it.administer(history.IssueItem, "GET", fmt.Sprintf(schedulePath, "status"), nil).body.Data
		if status.LastAttempt == "" || status.LastAttempt == lastAttempt {
			continue
		}
		key, stored := strings.CutPrefix(status.LastBackup, "s3://"+s3test.MemoryBucket+"/")
		if stored && !slices.Contains(reported, key) {
			reported = append(reported, key)
		}
		if len(reported) > 0 {
			reported = it.verifyBackups(reported)
		}
		lastAttempt = status.LastAttempt
		outage.Store(attempts%3 == 0)
		attempts++
	}
}

// verifyBackups records whether the objects are intact, and returns those that still exist.
func (it *item) verifyBackups(keys []string) []string {
	o, _ := it.prepared(history.UseItem, request{})
	o.Number, o.Invoke, o.Outcome = it.number.Add(1), it.cfg.Clock.Now(), history.Applied
	keys = slices.DeleteFunc(keys, func(key string) bool {
		content, err := it.services.s3.Get(key)
		// The retention keeps the latest backups, and a new object, which may be gone again if its upload failed.
		if err != nil && countLater(it.services.s3.Keys(), key) >= retainedBackups-1 {
			return true
		}
		if err == nil {
			_, err = snapshot.Inspect(bytes.NewReader(content))
		}
		if err != nil {
			o.Outcome, o.Answer.Error = history.Refused, key+": "+err.Error()
		}
		return false
	})
	o.Return = it.cfg.Clock.Now()
	it.cfg.Writer.Operation(o)
	return keys
}

// backupIndex finds the index of the log in the key of a backup.
var backupIndex = regexp.MustCompile(`Z-(\d+)-[0-9a-f]+\.snap$`)

// countLater returns how many backups were made after one. It goes by the log, because the times in their
// keys go back with the clocks.
func countLater(keys []string, key string) (n int) {
	index := func(key string) (i uint64) {
		if match := backupIndex.FindStringSubmatch(key); match != nil {
			i, _ = strconv.ParseUint(match[1], 10, 64) // the pattern allows only digits
		}
		return i
	}
	for _, other := range keys {
		if cmp.Or(cmp.Compare(index(other), index(key)), cmp.Compare(other, key)) > 0 {
			n++
		}
	}
	return n
}
