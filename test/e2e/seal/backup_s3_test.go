package seal

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/s3test"
)

const scheduleRoutes = "sys/storage/raft/snapshot-auto/"

func s3Schedule(store *s3test.Server, folder string) map[string]any {
	return map[string]any{
		"interval": "1s", "retain": 3, "storage_type": "aws-s3", "path_prefix": folder, "aws_s3_bucket": store.Bucket,
		"aws_s3_endpoint": store.URL, "aws_access_key_id": s3test.AccessKeyID, "aws_secret_access_key": s3test.SecretKey,
	}
}

// awaitSchedule waits until the status of a schedule at nd satisfies ok.
func (c *cluster) awaitSchedule(nd *grovetest.Node, name, what string, ok func(text func(field string) string) bool) (status grovetest.Response) {
	c.T.Helper()
	c.Await(what, func() bool {
		status, _ = e2etest.Call(nd, "GET", scheduleRoutes+"status/"+name, c.Root, nil)
		return status.Status == 200 && ok(func(field string) string { return status.Text("data", field) })
	})
	return status
}

// awaitNewSnapshot waits for a snapshot that begins after the call.
func (c *cluster) awaitNewSnapshot(nd *grovetest.Node, name string) (status grovetest.Response) {
	c.T.Helper()
	for range 3 { // the present one, one that may be under way, and the new one
		last := status.Text("data", "last_snapshot_url")
		status = c.awaitSchedule(nd, name, "another snapshot", func(text func(string) string) bool { return text("last_snapshot_url") != last })
	}
	return status
}

// runWithStore runs a command against the first node and the store.
func (c *cluster) runWithStore(store *s3test.Server, args ...string) (string, error) {
	cmd := exec.CommandContext(c.T.Context(), c.Nodes[0].Binary, args...)
	cmd.Env = append(store.Environment(), "VAULT_ADDR="+c.Nodes[0].URL, "VAULT_TOKEN="+c.Root)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// TestBackupsToS3 takes backups through a failover and an outage of the store, and restores the
// latest on a new cluster.
func TestBackupsToS3(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 3)
	bucket := "s3://" + store.Bucket + "/"
	const foreign = "old/vault-snapshot-20200101T000000.000000000Z-1-000000000000.snap.txt"
	store.Put(foreign, "not Grove's")
	c.Write(scheduleRoutes+"config/often", s3Schedule(store, "old"))
	leader := c.AwaitLeader()
	survivor := c.Nodes[slices.IndexFunc(c.Nodes, func(nd *grovetest.Node) bool { return nd != leader })]
	first := c.awaitNewSnapshot(survivor, "often").Text("data", "last_snapshot_url")

	leader.Kill()
	c.awaitSchedule(survivor, "often", "a snapshot of the next leader", func(text func(string) string) bool { return text("last_snapshot_node") != leader.Name })

	store.Down.Store(true)
	c.awaitSchedule(survivor, "often", "a failure", func(text func(string) string) bool {
		return strings.Contains(text("last_snapshot_error"), bucket+"old/")
	})
	metrics := c.Expect(200, survivor, "GET", "sys/metrics?format=prometheus", c.Root, nil).Raw
	if failures := `grove_backup_schedule_failures{schedule="often"} `; !strings.Contains(metrics, failures) || strings.Contains(metrics, failures+"0") {
		t.Errorf("the metrics show no failure:\n%s", metrics)
	}
	during := c.Create(survivor, c.Root, map[string]any{"policies": []string{"default"}})
	store.Down.Store(false)
	c.awaitNewSnapshot(survivor, "often")
	c.Await("three snapshots and the foreign object", func() bool { return len(store.Keys()) == 4 })
	if keys := store.Keys(); keys[0] != foreign || slices.Contains(keys, strings.TrimPrefix(first, bucket)) {
		t.Errorf("got the objects %q, want %s and the latest snapshots", keys, foreign)
	}

	sealKey, err := c.runWithStore(store, "operator", "seal-key", "-data-dir="+survivor.Data())
	keyFile := filepath.Join(t.TempDir(), "seal.key")
	if err != nil || os.WriteFile(keyFile, []byte(sealKey), 0o600) != nil {
		t.Fatalf("saving the seal key: %v: %s", err, sealKey)
	}
	c.Kill()

	next := start(t, 1, fmt.Sprintf("seal_key_file = %q", keyFile))
	for _, command := range []string{"list", "inspect"} {
		out, err := next.runWithStore(store, "operator", "raft", "snapshot", command, bucket+"old/")
		if err != nil || !strings.Contains(out, bucket+"old/vault-snapshot-") || strings.Contains(out, foreign) {
			t.Errorf("%s: got %v and %s, want only snapshots", command, err, out)
		}
	}
	next.Write(scheduleRoutes+"config/early", s3Schedule(store, "new"))
	if out, err := next.runWithStore(store, "operator", "raft", "snapshot", "restore", "-force", bucket+"old/"); err != nil {
		t.Fatalf("restore: %v: %s", err, out)
	}
	next.Expect(200, next.Nodes[0], "GET", "auth/token/lookup-self", during, nil)
	next.Root = c.Root
	next.awaitNewSnapshot(next.Nodes[0], "early") // the restore has replaced the keys of its credentials

	next.Write(scheduleRoutes+"config/often", s3Schedule(store, "old"))
	next.awaitSchedule(next.Nodes[0], "often", "a snapshot", func(text func(string) string) bool { return text("last_snapshot_url") != "" })
	if out, _ := next.runWithStore(store, "operator", "raft", "snapshot", "inspect", bucket+"old"); !strings.Contains(out, "end the URL with a slash") {
		t.Errorf("inspecting a folder without its slash: got %q, want a hint", out)
	}
	if out, _ := next.runWithStore(store, "operator", "raft", "snapshot", "inspect", bucket+"old/"); !strings.Contains(out, "of 2 clusters or schedules") {
		t.Errorf("got %q, want a refusal to choose between two clusters", out)
	}
	for _, nd := range append(c.Nodes, next.Nodes...) {
		if strings.Contains(cmdtest.ReadFile(t, nd.Log()), s3test.SecretKey) {
			t.Errorf("the log of %s has the secret key", nd.Name)
		}
	}
}

func TestS3Guide(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	p := c.OpenPage("docs/backups-s3.md", "example-backups", store.Bucket, "aws_s3_region=eu-central-1", "aws_s3_endpoint="+store.URL)
	p.Env = append(p.Env, store.Environment()...)
	p.RunScript(p.Example("snapshot-auto/config/hourly"))
	c.awaitSchedule(c.Nodes[0], "hourly", "a snapshot", func(text func(string) string) bool { return text("last_snapshot_url") != "" })
	p.Follow()
}

func TestScheduleThatMovesDuringABackupIsDue(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	daily := func(folder string) map[string]any {
		schedule := s3Schedule(store, folder)
		schedule["interval"] = "24h"
		return schedule
	}
	store.BeforeUpload.Store(new(func() { e2etest.Call(c.Nodes[0], "POST", scheduleRoutes+"config/daily", c.Root, daily("new")) }))
	c.Write(scheduleRoutes+"config/daily", daily("old"))
	c.awaitSchedule(c.Nodes[0], "daily", "a snapshot in the new folder", func(text func(string) string) bool {
		return strings.Contains(text("last_snapshot_url"), "/new/")
	})
}

func TestAScheduleReportsAnEmptiedBucket(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	schedule := s3Schedule(store, "grove")
	c.Write(scheduleRoutes+"config/often", schedule)
	c.awaitSchedule(c.Nodes[0], "often", "the report", func(text func(string) string) bool {
		for _, key := range store.Keys() {
			store.Remove(key)
		}
		return strings.Contains(text("folder_error"), "s3://"+store.Bucket+"/grove is gone")
	})
	metrics := c.Expect(200, c.Nodes[0], "GET", "sys/metrics?format=prometheus", c.Root, nil).Raw
	if !strings.Contains(metrics, `grove_backup_schedule_folder_missing{schedule="often"} `) {
		t.Errorf("the metrics lack the folder:\n%s", metrics)
	}
	c.awaitNewSnapshot(c.Nodes[0], "often")
	c.Write(scheduleRoutes+"config/often", schedule)
	if problem := c.awaitNewSnapshot(c.Nodes[0], "often").Text("data", "folder_error"); problem != "" {
		t.Errorf("got %q after the schedule was written again, want no problem", problem)
	}
}

func TestLatestSnapshotIsNotChosenByAWrongClock(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), newCluster(t, 1)
	store.Put("old/a-20370101T000000.000000000Z-23-0123456789ab.snap", "dated by a fast clock")
	store.Put("old/a-20270101T000000.000000000Z-46-0123456789ab.snap", "the newest state")
	out, err := c.runWithStore(store, "operator", "raft", "snapshot", "inspect", "s3://"+store.Bucket+"/old/")
	if want := `-46-0123456789ab.snap" has the highest log index`; err == nil || !strings.Contains(out, want) {
		t.Errorf("got %v and %s, want a refusal with %s", err, out, want)
	}
}
