package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/grovetest"
)

// snapshotRequest saves or restores a backup, and copies the response to out.
func snapshotRequest(ctx context.Context, c *grovetest.Cluster, method string, backup []byte, out io.Writer) error {
	request, err := http.NewRequestWithContext(ctx, method,
		cmp.Or(c.Leader(ctx), c.Nodes[0]).URL+"/v1/sys/storage/raft/snapshot", bytes.NewReader(backup))
	if err != nil {
		return err
	}
	request.Header.Set("X-Vault-Token", c.Root)
	r, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode >= http.StatusMultipleChoices {
		body, _ := io.ReadAll(r.Body) // the status alone is an explanation too
		return fmt.Errorf("%s of a backup: %s: %s", method, r.Status, body)
	}
	_, err = io.Copy(out, r.Body)
	return err
}

// restoreLarge restores a backup, after which path can be read. If three nodes share two cores, the
// work can cost the leader its leadership, and the outcome is then unknown.
func restoreLarge(ctx context.Context, c *grovetest.Cluster, backup []byte, path string) (err error) {
	for range 3 {
		err = snapshotRequest(ctx, c, http.MethodPost, backup, io.Discard)
		if err := c.AwaitVoters(ctx, len(c.Nodes)); err != nil {
			return err
		}
		if r, _ := c.Nodes[0].Call(ctx, http.MethodGet, path, c.Root, nil); err == nil || r.Status == http.StatusOK {
			return nil
		}
	}
	return err
}

// downloadState returns the state in a new backup of the cluster.
func downloadState(ctx context.Context, c *grovetest.Cluster) (*fsm.Machine, error) {
	var backup bytes.Buffer
	if err := snapshotRequest(ctx, c, http.MethodGet, nil, &backup); err != nil {
		return nil, err
	}
	return snapshot.Read(&backup)
}

// backupOf returns a backup of a state that no node runs.
func backupOf(m *fsm.Machine) ([]byte, error) {
	var out bytes.Buffer
	err := snapshot.Pack(&out, time.Now(), func(w io.Writer) error { return snapshot.Write(w, m.Freeze()) })
	return out.Bytes(), err
}
