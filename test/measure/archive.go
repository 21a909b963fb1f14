package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"syscall"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/s3test"
)

const archiveRoutes = "sys/storage/raft/archive/"

// measureArchive measures what an archive costs a busy cluster, and how fast a standby reads it.
func measureArchive(ctx context.Context, l *lab) (*table, error) {
	store, err := s3test.NewMemory()
	if err != nil {
		return nil, err
	}
	server := httptest.NewServer(store)
	defer server.Close()
	defer l.stopServers() // before the store
	dir, err := os.MkdirTemp(l.dir, "archive")
	if err != nil {
		return nil, err
	}
	folder := map[string]any{"storage_type": "local", "path_prefix": dir, "has_standby": true}
	bucket := bucketAt(server.URL)
	var clusters []*grovetest.Cluster
	var targets []target
	for _, location := range []map[string]any{nil, folder, bucket} {
		c, err := l.startCluster(ctx, l.grove, 3)
		if err == nil && location != nil {
			_, err = administer(ctx, c, archiveRoutes+"config", location)
		}
		if err != nil {
			return nil, err
		}
		clusters, targets = append(clusters, c), append(targets, targetOf(c))
	}
	t := &table{header: []string{"3 nodes", "result"}, caption: l.roundsCaption()}
	r, err := l.alternate(ctx, load{"create", 32}, targets)
	if err != nil {
		return nil, err
	}
	t.add("tokens created a second by 32 clients, without an archive", count(r[0].rate.median()))
	t.add("with an archive in a folder, as a ratio", ratio(r[1].rate, r[0].rate))
	t.add("with an archive in S3, as a ratio", ratio(r[2].rate, r[0].rate))
	clusters[0].Kill()
	clusters[1].Kill()
	return t, l.addCatchUp(ctx, t, clusters[2], bucket)
}

func administer(ctx context.Context, c *grovetest.Cluster, path string, body map[string]any) (grovetest.Response, error) {
	r, err := c.Nodes[0].Call(ctx, http.MethodPost, path, c.Root, body)
	if err == nil && r.Status >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: status %d: %s", path, r.Status, r.Raw)
	}
	return r, err
}

func bucketAt(endpoint string) map[string]any {
	return map[string]any{
		"storage_type": "aws-s3", "aws_s3_bucket": s3test.MemoryBucket, "aws_s3_endpoint": endpoint,
		"aws_access_key_id": s3test.AccessKeyID, "aws_secret_access_key": s3test.SecretKey, "has_standby": true,
	}
}

// measureIdleArchive measures a cluster without requests that has an archive in S3.
func measureIdleArchive(ctx context.Context, l *lab) (*table, error) {
	// Within a minute of the last write, the leader compares the replicas once more, which is a write too.
	const settling, period = 75 * time.Second, time.Minute
	store, err := s3test.NewMemory()
	if err != nil {
		return nil, err
	}
	server := httptest.NewServer(store)
	defer server.Close()
	defer l.stopServers() // before the store
	c, err := l.startCluster(ctx, l.grove, 3)
	if err == nil {
		_, err = administer(ctx, c, archiveRoutes+"config", bucketAt(server.URL))
	}
	if err == nil {
		_, err = administer(ctx, c, "sys/audit/file", map[string]any{
			"type": "file", "options": map[string]string{"file_path": "stdout"},
		})
	}
	if err == nil {
		err = sleep(ctx, settling)
	}
	if err != nil {
		return nil, err
	}
	before := len(store.Keys())
	shares, err := l.sharesOfCore(ctx, c, period)
	if err != nil {
		return nil, err
	}
	t := &table{
		header: []string{"three idle nodes with an archive in S3 and an audit device", "result"},
		caption: fmt.Sprintf("The time is the median of %d periods of %v, which begin %v after the last request.",
			l.rounds, period, settling),
	}
	t.add("objects written", count(len(store.Keys())-before))
	t.add("processor time of all nodes", percentOfCore(shares))
	return t, nil
}

// addCatchUp pauses a standby while the primary writes at full speed, and times its replay of those writes.
func (l *lab) addCatchUp(ctx context.Context, t *table, primary *grovetest.Cluster, location map[string]any) error {
	standby, err := l.startCluster(ctx, l.grove, 1)
	if err != nil {
		return err
	}
	keys, err := administer(ctx, primary, "sys/grove/unseal-keys", map[string]any{"secret_shares": 1, "secret_threshold": 1})
	if err != nil {
		return err
	}
	location["unseal_keys"] = dataOf(keys)["keys"]
	delete(location, "has_standby")
	end, err := awaitArchive(ctx, primary, 0)
	if err == nil {
		_, err = administer(ctx, standby, "sys/storage/raft/standby/follow", location)
	}
	if err == nil {
		_, err = awaitArchive(ctx, standby, end)
	}
	if err != nil {
		return err
	}
	writing := 10 * l.duration
	standby.Nodes[0].Signal(syscall.SIGSTOP)
	if _, err := l.bench(ctx, targetOf(primary), "create", "-clients=32", "-warmup=0s", "-duration="+writing.String()); err != nil {
		return err
	}
	if end, err = awaitArchive(ctx, primary, 0); err != nil {
		return err
	}
	begin := time.Now()
	standby.Nodes[0].Signal(syscall.SIGCONT)
	_, err = awaitArchive(ctx, standby, end)
	t.add(fmt.Sprintf("a standby replays %v of such writes", writing),
		fmt.Sprintf("%.1f times as fast", float64(writing)/float64(time.Since(begin))))
	return err
}

func dataOf(r grovetest.Response) map[string]any {
	data, _ := r.Body["data"].(map[string]any)
	return data
}

// awaitArchive waits until a cluster has reached an index, or without one has shipped its log. It returns the
// last index.
func awaitArchive(ctx context.Context, c *grovetest.Cluster, index float64) (last float64, err error) {
	err = grovetest.Await(ctx, "the archive", func() bool {
		r, _ := c.Nodes[0].Call(ctx, http.MethodGet, archiveRoutes+"status", c.Root, nil)
		last, _ = dataOf(r)["last_index"].(float64)
		return last >= max(index, 1) && (index > 0 || dataOf(r)["lag_seconds"] == 0.0)
	})
	return last, err
}
