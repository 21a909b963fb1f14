package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// restoreFlags are the flags of `grove operator raft snapshot restore`.
type restoreFlags struct {
	planFlags
	force         bool
	revive        bool
	s3            s3Flags
	keys          snapshotKeysFlag
	ignoreArchive ignoreArchiveFlag
	revertPlugins nameList
}

const revertPluginHelp = "also restore the storage of the plugin that is mounted at this path, " +
	"and lose the passwords that it has rotated since; may be repeated"

func newSnapshotRestore(env *process.Env) *cobra.Command {
	f := &restoreFlags{}
	c := clientCommand(env, "restore FILE", "Restore the state of the cluster from a snapshot",
		cobra.ExactArgs(1), f.run)
	c.Long = "Replace the state of the running cluster with a snapshot. " +
		"Data and configuration go back. Credentials that have ended since stay ended, " +
		"if the cluster's state descends from the snapshot. " +
		"The cluster keeps its locks, signing keys, lockouts, audit devices, identity, members, peer certificates, " +
		"join tokens, automatic snapshot settings, renewals and the passwords of databases. " +
		"At a terminal, the command shows its plan and asks once. " + s3Help
	f.s3.register(c)
	f.keys.register(c)
	f.ignoreArchive.register(c)
	c.Flags().BoolVar(&f.force, "force", false, "allow a snapshot of another cluster")
	c.Flags().BoolVar(&f.revive, "revive-credentials", false,
		"also bring back the tokens, uses, keys, passwords, users and secret IDs that have ended since the snapshot")
	c.Flags().Var(&f.revertPlugins, "revert-plugin", revertPluginHelp)
	f.planFlags.register(c)
	return c
}

func (f *restoreFlags) run(s *session, args []string) error {
	file, size, err := f.s3.openSnapshot(s, args[0])
	if err != nil {
		return fmt.Errorf("restoring the snapshot: %w", err)
	}
	defer file.Close()
	source, err := f.keys.open(s, file, size)
	if err == nil {
		size, err = source.verify() // so that a corrupt file is not uploaded
	}
	if err != nil {
		return fmt.Errorf("cannot restore %s: %w", args[0], err)
	}
	if err := f.confirm(s, source, size); err != nil {
		return err
	}
	a, err := f.upload(s, source, size)
	if err != nil {
		return fmt.Errorf("error restoring the snapshot: %w", err)
	}
	if f.showsPlan(s) && !awaitsKeys(a) {
		_, err := s.showPlan(a, false)
		return err
	}
	if err := s.print.Warnings(a.Fields); err != nil {
		return err
	}
	return s.finishRestore(a)
}

// awaitsKeys reports whether the server could not open the snapshot, and so has no plan.
func awaitsKeys(a *client.Response) bool { return a.Data()["awaits_keys"] == true }

// finishRestore prints the report. It fails if the archive has stopped working during the restore.
func (s *session) finishRestore(a *client.Response) error {
	show := s.print.Response
	if s.print.ForHumans() {
		show = s.printRestoreReport
	}
	if err := show(a); err != nil || a.Data()["archive_pending"] != true {
		return err
	}
	return process.Exit(2, errors.New("the cluster is restored, but its archive lacks the restore: "+
		"do not repeat it, and wait until `grove operator archive status` shows no lag"))
}

// confirm shows a person the plan, and asks. Other servers than Grove have no dry run, and so no plan.
func (f *restoreFlags) confirm(s *session, source *snapshotSource, size int64) error {
	if !f.asks(s) {
		return nil
	}
	preview := *f
	preview.dryRun = true
	a, err := preview.upload(s, source, size)
	if refusal, ok := errors.AsType[*client.APIError](err); ok && refusal.Status < http.StatusInternalServerError {
		if _, path := refusal.Request(); strings.HasPrefix(path, snapshotPath) {
			return fmt.Errorf("error restoring the snapshot: %w", err)
		}
	}
	if err == nil && awaitsKeys(a) {
		err = errors.New("the snapshot is encrypted, so a plan needs its keys in -keys-file")
	}
	if err == nil {
		_, err = s.showPlan(a, true)
	}
	if err != nil {
		s.warn("Lost are all writes since the snapshot. The server gives no plan: %v", err)
	}
	return s.confirmRestore()
}

func (f *restoreFlags) upload(s *session, source *snapshotSource, size int64) (*client.Response, error) {
	path, activity := snapshotPath, "restoring"
	query := url.Values{}
	switch {
	case f.rehearsal:
		path += "-rehearsal"
		query.Set("force", strconv.FormatBool(f.force))
	case f.force:
		path += "-force"
	}
	bar := io.Discard
	defer func() { finishProgressBar(bar) }()
	body := func() (io.ReadCloser, error) { // called again after a redirect
		finishProgressBar(bar)
		bar = s.newProgressBar(size, activity)
		content, err := source.read()
		return io.NopCloser(io.TeeReader(content, bar)), err
	}
	if len(f.revertPlugins) > 0 {
		query.Set("revert_plugins", strings.Join(f.revertPlugins, ","))
	}
	if f.revive {
		query.Set("revive_credentials", "true")
	}
	if f.takeOver {
		query.Set("take_over", "true")
	}
	if f.dryRun {
		activity = "comparing"
		return s.client.DryRunUpload(s.ctx, path, query, body, size)
	}
	maps.Copy(query, f.ignoreArchive.query())
	return s.client.Upload(s.ctx, path, query, body, size)
}

var restoredTokenColumns = []column{
	{"Accessor", "accessor"}, {"Name", "display_name"}, {"Policies", "policies"}, {"Metadata", "meta"},
	{"Expires", "expire_time"}, {"Uses", "num_uses"}, {"Locked", "locked"},
}

// reportLists are the fields of a report that get no key line.
var reportLists = []string{"later_changes", "returned_tokens", "extended_tokens", "reverted_rules", "changes"}

// printRestoreReport prints the figures of a restore, and then a table for each of its lists.
func (s *session) printRestoreReport(a *client.Response) error {
	data := a.Data()
	tables := []struct {
		title   string
		rows    any
		columns []column
	}{
		{"Later changes, which hold unless they are undone", data["later_changes"], laterChangeColumns},
		{"Tokens that work again after the restore", data["returned_tokens"], restoredTokenColumns},
		{"Tokens that regain uses or lifetime", data["extended_tokens"], restoredTokenColumns},
		{"Later edits that are undone, and need -revert-rules", changeRows(data["reverted_rules"]), changeColumns},
		{"Other objects", changeRows(data["changes"]), changeColumns},
	}
	for _, list := range reportLists {
		delete(data, list)
	}
	if err := s.print.Response(a); err != nil {
		return err
	}
	for _, t := range tables {
		if rows, _ := t.rows.([]any); len(rows) == 0 {
			continue
		}
		if err := s.printLine("\n%s:\n", t.title); err != nil {
			return err
		}
		if err := s.printColumns(t.rows, t.columns); err != nil {
			return err
		}
	}
	return nil
}

var changeColumns = []column{{"Kind", "kind"}, {"Effect", "effect"}, {"Name", "name"}}

// changeRows returns one row for each name in the changes of a restore.
func changeRows(changes any) (rows []any) {
	list, _ := changes.([]any)
	for _, c := range list {
		change, _ := c.(map[string]any)
		names, _ := change["names"].([]any)
		if count := output.Text(change["count"]); count != fmt.Sprint(len(names)) {
			names = append(names, "… "+count+" in all")
		}
		for _, name := range names {
			rows = append(rows, map[string]any{"kind": change["kind"], "effect": change["effect"], "name": name})
		}
	}
	return rows
}
