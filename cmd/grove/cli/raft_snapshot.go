package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/outfile"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/snapshot"
)

const snapshotPath = "sys/storage/raft/snapshot"

func newRaftSnapshot(env *process.Env) *cobra.Command {
	return group("snapshot", "Save, restore and inspect snapshots",
		newSnapshotSave(env), newSnapshotRestore(env), newSnapshotInspect(env),
		newSnapshotList(env), newSnapshotSchedules(env))
}

func newSnapshotSave(env *process.Env) *cobra.Command {
	c := clientCommand(env, "save FILE", "Save the state of the cluster to a file",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			if isS3URL(args[0]) {
				return errors.New("save writes a file: to keep snapshots in S3, " +
					"write a schedule with storage_type=aws-s3")
			}
			info, err := s.saveSnapshot(args[0])
			if err != nil {
				return err
			}
			messages := env.Stdout
			if outfile.Is(args[0], env.Stdout) {
				messages = env.Stderr
			}
			content := fmt.Sprintf("%d rows", info.Rows)
			if info.Encrypted {
				content = "encrypted"
			}
			_, err = fmt.Fprintf(messages, "Success! Saved and verified %s: %s, SHA-256 %x\n", args[0], content, info.SHA256)
			return err
		})
	c.Long = "Save the state of the cluster. A regular file is replaced only after the whole snapshot is verified. " +
		"A pipe or a device, such as /dev/stdout, receives the snapshot as it arrives: " +
		"discard it unless the exit code is 0."
	return c
}

// saveSnapshot downloads a snapshot to file, and verifies it meanwhile.
func (s *session) saveSnapshot(file string) (info snapshot.Info, err error) {
	// A pipe waits for its reader, so the file is opened before the server starts to send.
	out, err := outfile.Create(s.ctx, file, s.env.Stdout)
	if err != nil {
		return info, fmt.Errorf("saving the snapshot: %w", err)
	}
	defer out.Close()
	resp, err := s.client.Stream(s.ctx, http.MethodGet, snapshotPath, nil, 0)
	if err != nil {
		return info, fmt.Errorf("error taking the snapshot: %w", err)
	}
	defer resp.Body.Close()
	bar := s.newProgressBar(-1, "saving")
	info, err = snapshot.Inspect(io.TeeReader(resp.Body, io.MultiWriter(out, bar)))
	finishProgressBar(bar)
	switch {
	case out.Err() != nil:
		return info, fmt.Errorf("saving the snapshot: %w", out.Err())
	case err != nil && out.IsStream():
		return info, process.Exit(2,
			fmt.Errorf("the downloaded snapshot is incomplete or corrupt, so discard what was written to %s: %w",
				file, err))
	case err != nil:
		return info, process.Exit(2,
			fmt.Errorf("the downloaded snapshot is incomplete or corrupt, so %s was not written: %w", file, err))
	}
	if err := out.Commit(); err != nil {
		return info, fmt.Errorf("saving the snapshot: %w", err)
	}
	return info, s.print.Advice(resp.Header.Values(wire.WarningHeader))
}

// openSnapshot opens a file that can be read more than once, and returns its size. The content of a
// pipe is copied to a temporary file without a name.
func openSnapshot(name string) (*os.File, int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, 0, err
	}
	if st, err := f.Stat(); err == nil && st.Mode().IsRegular() {
		return f, st.Size(), nil
	}
	defer f.Close()
	return copySnapshot(f, name)
}

// copySnapshot verifies r while it copies it to a temporary file without a name.
func copySnapshot(r io.Reader, name string) (*os.File, int64, error) {
	copied, err := os.CreateTemp("", "grove-snapshot-") // mode 0600
	if err != nil {
		return nil, 0, err
	}
	os.Remove(copied.Name())
	// Inspect ends the copy early if the input is no snapshot, such as that of an endless device.
	_, err = snapshot.Inspect(io.TeeReader(r, copied))
	size, seekErr := copied.Seek(0, io.SeekCurrent)
	if err = errors.Join(err, seekErr); err != nil {
		copied.Close()
		return nil, 0, fmt.Errorf("%s: %w", name, err)
	}
	return copied, size, nil
}

// newProgressBar returns a writer that shows a transfer's progress on a terminal. size is -1 if
// unknown.
func (s *session) newProgressBar(size int64, what string) io.Writer {
	if !s.env.StderrIsTerminal {
		return io.Discard
	}
	return progressbar.NewOptions64(size, progressbar.OptionSetWriter(s.env.Stderr),
		progressbar.OptionSetDescription(what),
		progressbar.OptionShowBytes(true), progressbar.OptionThrottle(100*time.Millisecond),
		progressbar.OptionClearOnFinish())
}

// finishProgressBar clears the bar from the terminal.
func finishProgressBar(bar io.Writer) {
	if p, ok := bar.(*progressbar.ProgressBar); ok {
		p.Finish()
	}
}

func newSnapshotInspect(env *process.Env) *cobra.Command {
	f, keys := &s3Flags{}, &snapshotKeysFlag{}
	c := clientCommand(env, "inspect FILE", "Verify a snapshot and summarize its content",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			return s.inspectSnapshot(f, keys, args[0])
		})
	c.Long = "Verify a snapshot and summarize its content. " +
		"Without its keys, an encrypted snapshot shows only its origin, its time and the keys that open it. " + s3Help
	f.register(c)
	keys.register(c)
	return c
}

// inspectSnapshot restores the file in memory, which is the only proof that it can be restored.
func (s *session) inspectSnapshot(flags *s3Flags, keys *snapshotKeysFlag, file string) error {
	f, size, err := flags.openSnapshot(s, file)
	if err != nil {
		return fmt.Errorf("inspecting the snapshot: %w", err)
	}
	defer f.Close()
	if encrypted, _ := seal.IsEncryptedStream(f); encrypted { // ReadInfo reports a failure to read
		return fmt.Errorf("%s is from a data directory with the seal \"shamir\", and is encrypted for its node: "+
			"inspect the result of `grove operator raft snapshot save` instead", file)
	}
	source, err := keys.open(s, f, size)
	if err != nil {
		return fmt.Errorf("inspecting %s: %w", file, err)
	}
	content, err := source.read()
	if err != nil {
		return fmt.Errorf("inspecting %s: %w", file, err)
	}
	info, m, err := snapshot.ReadInfo(content)
	if errors.Is(err, snapshot.ErrEncrypted) && source.backup != nil {
		return s.printLabel(source.backup, info, size)
	}
	if err == nil && source.unlocked { // the SHA-256 stays that of `snapshot save`
		var outer snapshot.Info
		outer, err = snapshot.Inspect(io.NewSectionReader(f, 0, size))
		info.SHA256, info.Encrypted = outer.SHA256, true
	}
	if err != nil {
		return fmt.Errorf("inspecting %s: %w", file, err)
	}
	return s.printSnapshotSummary(info, m, size)
}

// printLabel prints what an encrypted snapshot shows without its keys.
func (s *session) printLabel(b *archive.Backup, info snapshot.Info, size int64) error {
	return s.printSnapshotFields(map[string]any{
		"id": fmt.Sprintf("%s-%d", b.ClusterID, b.Index), "size": size, "index": b.Index, "version": info.Version,
		"cluster_version": b.ClusterVersion, "time": b.At.Time().UTC().Format(time.RFC3339Nano),
		"cluster_id": b.ClusterID, "live_tokens": b.LiveTokens, "sha256": fmt.Sprintf("%x", info.SHA256),
		"encrypted": true, "seal_key_id": fmt.Sprintf("%x", b.OpensWith().SealKey),
		"opens_with": describeKeys(b.OpensWith()),
	})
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
	h := image.Header()
	return s.printSnapshotFields(map[string]any{
		"id": fmt.Sprintf("%s-%d", h.ClusterID, h.Index), "size": size, "index": h.Index, "version": info.Version,
		"cluster_version": h.Version, "rows": info.Rows,
		"time": h.At.Time().UTC().Format(time.RFC3339Nano), "cluster_id": h.ClusterID, "cluster_name": h.ClusterName,
		"counts": countsByName(info), "live_tokens": m.Tokens().Count(h.At), "sha256": fmt.Sprintf("%x", info.SHA256),
		"state_hash": fmt.Sprintf("%x", portable), "replica_hash": fmt.Sprintf("%x", whole),
		"seal_key_id": fmt.Sprintf("%x", m.SnapshotKeys().SealKey), "opens_with": opensWith(m),
		"encrypted": info.Encrypted,
	})
}

func (s *session) printSnapshotFields(all map[string]any) error {
	var rows []output.Row
	for _, key := range []string{
		"id", "size", "index", "version", "cluster_version", "time", "cluster_id", "cluster_name", "rows",
		"live_tokens", "counts", "sha256", "state_hash", "replica_hash", "encrypted", "seal_key_id", "opens_with",
	} {
		value, known := all[key]
		if counts, ok := value.(map[string]any); ok {
			value = output.Pairs(counts)
		}
		if known {
			rows = append(rows, output.Row{Key: key, Value: value})
		}
	}
	return s.print.Object(all, rows)
}

// describeKeys lists the alternatives that decrypt a snapshot on another cluster.
func describeKeys(keys fsm.SnapshotKeys) string {
	text := "the seal key"
	if keys.Seal != "" {
		text += ", or the " + keys.Seal + " seal"
	}
	if keys.UnsealThreshold > 0 {
		text += fmt.Sprintf(", or %d unseal keys", keys.UnsealThreshold)
	}
	return text
}

// opensWith is describeKeys, and adds the keys of the secrets that the state has got from other clusters.
func opensWith(m *fsm.Machine) string {
	keys := m.SnapshotKeys()
	if keys.SealKey.IsZero() {
		return "no key: the snapshot has no encrypted data"
	}
	text := describeKeys(keys)
	for _, id := range m.Keyring().ForeignSealKeys() {
		if !slices.ContainsFunc(m.RestoredUnsealKeys(), func(k fsm.UnsealKeys) bool { return k.Escrow.ID == id }) {
			text += fmt.Sprintf("; restored secrets need the seal key %x", id)
		}
	}
	for _, earlier := range m.RestoredUnsealKeys() {
		text += fmt.Sprintf("; restored secrets need %d unseal keys of the cluster that they came from",
			earlier.Threshold)
	}
	return text
}

func countsByName(info snapshot.Info) map[string]any {
	counts := map[string]any{}
	kindNames := fsm.RowNames()
	for kind, n := range info.ByKind {
		if kind != fsm.RowHeader {
			counts[cmp.Or(kindNames[kind], fmt.Sprintf("kind_%d", kind))] = n
		}
	}
	return counts
}
