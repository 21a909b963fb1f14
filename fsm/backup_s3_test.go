package fsm

import (
	"testing"
	"time"
)

func TestRewrittenS3ScheduleIsDue(t *testing.T) {
	for name, c := range map[string]struct {
		change func(old, next *Schedule)
		due    bool
	}{
		"unchanged":         {func(_, _ *Schedule) {}, false},
		"another retention": {func(_, next *Schedule) { next.Retain = 9 }, false},
		"the secret again":  {func(_, next *Schedule) { next.S3.Secret = []byte("x") }, false},
		"another bucket":    {func(_, next *Schedule) { next.S3.Bucket = "other" }, true},
		"another folder":    {func(_, next *Schedule) { next.PathPrefix = "other" }, true},
		"another key ID":    {func(_, next *Schedule) { next.S3.AccessKeyID = "other" }, true},
		"local before":      {func(old, _ *Schedule) { old.S3 = nil }, true},
		"failing before":    {func(old, _ *Schedule) { old.Failures = 7 }, true},
		"local, as released": {func(old, next *Schedule) {
			old.S3, next.S3, next.PathPrefix = nil, nil, "other"
		}, false},
	} {
		old := Schedule{Interval: time.Hour, S3: &S3Target{Bucket: "b"}, Last: SnapshotRun{Start: 1}, Good: SnapshotRun{Start: 1}}
		next := Schedule{Interval: time.Hour, S3: &S3Target{Bucket: "b"}}
		c.change(&old, &next)
		next.continueFrom(&old)
		if due := next.Next() == 0; due != c.due || next.Good != old.Good {
			t.Errorf("%s: got due %v and the last success %v, want %v and %v", name, due, next.Good, c.due, old.Good)
		}
	}
}
