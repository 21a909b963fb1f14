package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

const snapshotPath = "sys/storage/raft/snapshot"

func newRaftSnapshot(env *process.Env) *cobra.Command {
	return group("snapshot", "Save, restore and inspect snapshots", newSnapshotSave(env), newSnapshotRestore(env), newSnapshotInspect(env))
}

func newSnapshotSave(env *process.Env) *cobra.Command {
	return clientCommand(env, "save FILE", "Save the state of the cluster to a file", cobra.ExactArgs(1), func(s *session, args []string) error {
		info, err := s.saveSnapshot(args[0])
		if err != nil {
			return err
		}
		return s.printLine("Success! Saved and verified %s: %d rows, SHA-256 %x", args[0], info.Rows, info.SHA256)
	})
}

// saveSnapshot downloads and verifies a snapshot, then replaces file atomically and durably.
func (s *session) saveSnapshot(file string) (info snapshot.Info, err error) {
	resp, err := s.client.Stream(s.ctx, http.MethodGet, snapshotPath, nil, 0)
	if err != nil {
		return info, fmt.Errorf("error taking the snapshot: %w", err)
	}
	defer resp.Body.Close()
	tmp, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".*") // mode 0600
	if err != nil {
		return info, fmt.Errorf("saving the snapshot: %w", err)
	}
	defer os.Remove(tmp.Name())
	defer tmp.Close()
	bar := s.newProgressBar(-1, "saving")
	info, err = snapshot.Inspect(io.TeeReader(resp.Body, io.MultiWriter(tmp, bar)))
	finishProgressBar(bar)
	if err != nil {
		return info, process.Exit(2, fmt.Errorf("the downloaded snapshot is incomplete or corrupt, so %s was not written: %w", file, err))
	}
	if err = errors.Join(tmp.Sync(), tmp.Close()); err == nil {
		if err = os.Rename(tmp.Name(), file); err == nil {
			err = disk.SyncDir(filepath.Dir(file))
		}
	}
	if err != nil {
		return info, fmt.Errorf("saving the snapshot: %w", err)
	}
	return info, nil
}

func newSnapshotRestore(env *process.Env) *cobra.Command {
	var force bool
	c := clientCommand(env, "restore FILE", "Restore the state of the cluster from a snapshot", cobra.ExactArgs(1), func(s *session, args []string) error {
		path := snapshotPath
		if force {
			path += "-force"
		}
		return s.restoreSnapshot(args[0], path)
	})
	c.Long = "Replace the state of the running cluster with a snapshot. Tokens that were revoked or used up after the snapshot work again; data created after it is lost. " +
		"The cluster keeps its identity, members, peer certificates, join tokens and automatic snapshot settings."
	c.Flags().BoolVar(&force, "force", false, "allow a snapshot of another cluster")
	return c
}

func (s *session) restoreSnapshot(file, path string) error {
	f, err := os.Open(file)
	if err != nil {
		return fmt.Errorf("restoring the snapshot: %w", err)
	}
	defer f.Close()
	// Verify locally first, so that a corrupt file is not uploaded.
	if _, err := snapshot.Inspect(f); err != nil {
		return fmt.Errorf("cannot restore %s: %w", file, err)
	}
	size, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return fmt.Errorf("restoring the snapshot: %w", err)
	}
	bar := io.Discard
	body := func() (io.ReadCloser, error) { // called again after a redirect
		finishProgressBar(bar)
		bar = s.newProgressBar(size, "restoring")
		return io.NopCloser(io.TeeReader(io.NewSectionReader(f, 0, size), bar)), nil
	}
	a, err := s.client.Upload(s.ctx, path, body, size)
	finishProgressBar(bar)
	if err != nil {
		return fmt.Errorf("error restoring the snapshot: %w", err)
	}
	if err := s.print.Warnings(a.Fields); err != nil {
		return err
	}
	return s.print.Response(a)
}

// newProgressBar returns a writer that shows a transfer's progress on a terminal. size is -1 if
// unknown.
func (s *session) newProgressBar(size int64, what string) io.Writer {
	if !s.env.StderrIsTerminal {
		return io.Discard
	}
	return progressbar.NewOptions64(size, progressbar.OptionSetWriter(s.env.Stderr), progressbar.OptionSetDescription(what),
		progressbar.OptionShowBytes(true), progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionClearOnFinish())
}

// finishProgressBar clears the bar from the terminal.
func finishProgressBar(bar io.Writer) {
	if p, ok := bar.(*progressbar.ProgressBar); ok {
		p.Finish()
	}
}

func newSnapshotInspect(env *process.Env) *cobra.Command {
	return clientCommand(env, "inspect FILE", "Verify a snapshot and summarize its content", cobra.ExactArgs(1), func(s *session, args []string) error {
		return s.inspectSnapshot(args[0])
	})
}

// kindNames are the display names of snapshot row kinds. Other kinds are shown by number.
var kindNames = map[fsm.RowKind]string{
	fsm.RowSession:               "edge_sessions",
	fsm.RowPolicy:                "policies",
	fsm.RowRole:                  "roles",
	fsm.RowMount:                 "mounts",
	fsm.RowMember:                "members",
	fsm.RowChange:                "changes",
	fsm.RowToken:                 "tokens",
	fsm.RowJoinToken:             "join_tokens",
	fsm.RowTrust:                 "trust",
	fsm.RowAutopilot:             "autopilot",
	fsm.RowIncarnation:           "births",
	fsm.RowStorage:               "stored",
	fsm.RowFailures:              "failed_logins",
	fsm.RowAuditDevice:           "audit_devices",
	fsm.RowAuditHeader:           "audit_headers",
	fsm.RowPurgeProgress:         "purge_progress",
	fsm.RowRequest:               "revoking_requests",
	fsm.RowLastRestore:           "lineage",
	fsm.RowSchedule:              "automatic_snapshots",
	fsm.RowNotice:                "notices",
	fsm.RowSentExpiry:            "sent_notices",
	fsm.RowSetting:               "settings",
	fsm.RowCubbyhole:             "cubbyhole_entries",
	fsm.RowAnswer:                "idempotent_answers",
	fsm.RowReceipt:               "charge_receipts",
	fsm.RowKeyring:               "keyring",
	fsm.RowRevokedPath:           "revoked_paths",
	fsm.RowLostRange:             "lost_ranges",
	fsm.RowLeases:                "lease_header",
	fsm.RowLease:                 "leases",
	fsm.RowRemovedOwner:          "removed_lease_owners",
	fsm.RowLeasePrefixRevocation: "lease_prefix_revocations",
	fsm.RowDisabledMount:         "disabled_mounts",
	fsm.RowSessionResult:         "session_results",
	fsm.RowRecentRevocation:      "recent_revocations",
	fsm.RowRevokedToken:          "token_filter_revocations",
	fsm.RowPathPrefixRevocation:  "token_prefix_revocations",
}

// inspectSnapshot restores the file in memory, which is the only proof that it can be restored.
func (s *session) inspectSnapshot(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return fmt.Errorf("inspecting the snapshot: %w", err)
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return fmt.Errorf("inspecting the snapshot: %w", err)
	}
	info, m, err := snapshot.ReadInfo(f)
	if err != nil {
		return fmt.Errorf("inspecting %s: %w", file, err)
	}
	return s.printSnapshotSummary(info, m, st.Size())
}

func (s *session) printSnapshotSummary(info snapshot.Info, m *fsm.Machine, size int64) error {
	image := m.Freeze()
	whole, err := snapshot.Digest(image)
	if err != nil {
		return err
	}
	portable, err := snapshot.Digest(image.Portable())
	if err != nil {
		return err
	}
	h, counts := image.Header(), countsByName(info)
	all := map[string]any{
		"id": fmt.Sprintf("%s-%d", h.ClusterID, h.Index), "size": size, "index": h.Index, "version": info.Version, "cluster_version": h.Version, "rows": info.Rows,
		"time": h.At.Time().UTC().Format(time.RFC3339Nano), "cluster_id": h.ClusterID, "cluster_name": h.ClusterName,
		"counts": counts, "live_tokens": m.Tokens().Count(h.At), "sha256": fmt.Sprintf("%x", info.SHA256),
		"state_hash": fmt.Sprintf("%x", portable), "replica_hash": fmt.Sprintf("%x", whole),
	}
	var rows []output.Row
	for _, key := range []string{"id", "size", "index", "version", "cluster_version", "time", "cluster_id", "cluster_name", "rows", "live_tokens", "counts", "sha256", "state_hash", "replica_hash"} {
		value := all[key]
		if key == "counts" {
			value = output.Pairs(counts)
		}
		rows = append(rows, output.Row{Key: key, Value: value})
	}
	return s.print.Object(all, rows)
}

func countsByName(info snapshot.Info) map[string]any {
	counts := map[string]any{}
	for kind, n := range info.ByKind {
		if kind != fsm.RowHeader {
			counts[cmp.Or(kindNames[kind], fmt.Sprintf("kind_%d", kind))] = n
		}
	}
	return counts
}
