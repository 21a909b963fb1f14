package ui

import (
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/s3test"
)

func TestBackups(t *testing.T) {
	t.Parallel()
	store, s := s3test.Start(t), startServer(t)
	u := s.signIn(s.Root)
	u.get("/ui/backups").want(200, "No scheduled backups")
	if r := u.post("/ui/backups/download", nil).want(200); !strings.HasSuffix(r.Header.Get("Content-Disposition"), `.snap"`) || r.Body == "" {
		t.Errorf("got %d bytes with the headers %v, want a snapshot", len(r.Body), r.Header)
	}
	u.get("/ui/backups/new").want(200, "Secret access key")
	form := url.Values{
		"name": {"<hourly>"}, "interval": {"1h"}, "storage_type": {"aws-s3"}, "aws_s3_endpoint": {store.URL},
		"aws_access_key_id": {s3test.AccessKeyID}, "aws_secret_access_key": {s3test.SecretKey},
	}
	u.post("/ui/backups/new", form).want(400, "want the name of a bucket", store.URL).wantNo(s3test.SecretKey)
	form.Set("aws_s3_bucket", store.Bucket)
	u.post("/ui/backups/new", form).want(200, "Saved the schedule <hourly>", "without TLS")
	u.post("/ui/backups/new", form).want(400, "exists already")
	poll.Until(t, "the page shows a snapshot", func() bool {
		return strings.Contains(u.get("/ui/backups").Body, "s3://"+store.Bucket+"/vault-snapshot-")
	})

	const query = "?name=%3Chourly%3E"
	u.get("/ui/backups/edit"+query).want(200, s3test.AccessKeyID).wantNo(s3test.SecretKey)
	form.Del("aws_secret_access_key")
	u.post("/ui/backups/edit"+query, form).want(200, "Saved the schedule")
	u.submit(u.get("/ui/backups/edit"+query), entries{"retain": ""}).want(400, "1 to 10000")
	s.signIn(s.tokenWithPolicy(`path "sys/metrics" { capabilities = ["read"] }`)).get("/ui/backups").want(403, "sudo")
	u.get("/ui/backups/delete"+query).want(200, "The existing ones stay")
	u.post("/ui/backups/delete"+query, url.Values{}).want(200, "Deleted the schedule")
	u.get("/ui/backups").want(200, "No scheduled backups")

	daily := entries{"name": "daily", "storage_type": "local", "path_prefix": "/dev/null/backups"}
	u.submit(u.get("/ui/backups/new"), daily).want(200, "Saved the schedule daily")
	u.get("/ui/backups/edit?name=daily").want(200, `value="7"`)
	u.post("/ui/backups/delete?name=daily", url.Values{}).want(200, "Deleted the schedule")
}
