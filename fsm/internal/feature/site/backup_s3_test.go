package site_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/feature/site"
)

func TestRewrittenS3ScheduleIsDue(t *testing.T) {
	for name, c := range map[string]struct {
		change func(old, next *site.Schedule)
		due    bool
	}{
		"unchanged":         {func(_, _ *site.Schedule) {}, false},
		"another retention": {func(_, next *site.Schedule) { next.Retain = 9 }, false},
		"the secret again":  {func(_, next *site.Schedule) { next.S3.Secret = []byte("x") }, false},
		"another bucket":    {func(_, next *site.Schedule) { next.S3.Bucket = "other" }, true},
		"another folder":    {func(_, next *site.Schedule) { next.PathPrefix = "other" }, true},
		"another key ID":    {func(_, next *site.Schedule) { next.S3.AccessKeyID = "other" }, true},
		"local before":      {func(old, _ *site.Schedule) { old.S3 = nil }, true},
		"failing before":    {func(old, _ *site.Schedule) { old.Failures = 7 }, true},
		"local, as released": {func(old, next *site.Schedule) {
			old.S3, next.S3, next.PathPrefix = nil, nil, "other"
		}, false},
	} {
		old := site.Schedule{Interval: time.Hour, S3: &site.S3Target{Bucket: "b"}, Last: site.SnapshotRun{Start: 1}, Good: site.SnapshotRun{Start: 1}}
		next := site.Schedule{Interval: time.Hour, S3: &site.S3Target{Bucket: "b"}}
		c.change(&old, &next)
		next.ContinueFrom(&old)
		if due := next.Next() == 0; due != c.due || next.Good != old.Good {
			t.Errorf("%s: got due %v and the last success %v, want %v and %v", name, due, next.Good, c.due, old.Good)
		}
	}
}
