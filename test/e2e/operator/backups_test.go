package operator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const (
	schedulePath       = "sys/storage/raft/snapshot-auto/config/explorer"
	scheduleStatusPath = "sys/storage/raft/snapshot-auto/status/explorer"
	backupInterval     = 2 * time.Second
	// secretPath has secretValue, which a cluster reads only with the right keys.
	secretPath, secretValue = "kv/kept", "tulip"
)

// backups is what the operator knows about the schedule, which runs during all steps.
type backups struct {
	share  string // the directory that is mounted
	retain int
	seen   []string // the files at the last check of the retention
}

// backupFolder is the schedule's folder on a share.
func backupFolder(share string) string { return filepath.Join(share, "backups") }

// mountPoint is a link to the mounted share, because a link can be replaced atomically while the leader writes.
func (r *run) mountPoint() string { return filepath.Join(r.dir, "share") }

// newFolder returns an empty directory that all nodes share.
func (r *run) newFolder(prefix string) string {
	dir, err := os.MkdirTemp(r.dir, prefix+"-")
	r.must(err)
	r.must(r.host.handOver(dir))
	return dir
}

func (r *run) mountShare(share string) {
	next := r.mountPoint() + ".new"
	r.must(os.Symlink(share, next))
	r.must(os.Rename(next, r.mountPoint()))
}

func (r *run) storeSecret() {
	r.request(http.MethodPost, "sys/mounts/kv", map[string]any{"type": "kv"}) // a repetition is refused
	r.accepted(http.MethodPost, secretPath, map[string]any{"value": secretValue})
}

func (r *run) scheduleBackups() {
	r.backups = backups{share: r.newFolder("share"), retain: 3 + r.rng.IntN(4)}
	r.mountShare(r.backups.share)
	r.accepted(http.MethodPost, schedulePath, r.scheduleSettings())
}

func (r *run) scheduleSettings() map[string]any {
	return map[string]any{
		"interval": backupInterval.String(), "retain": r.backups.retain,
		"storage_type": "local", "path_prefix": backupFolder(r.mountPoint()),
	}
}

// backupsOn returns the snapshots on a share. It lists them until two listings agree, because one listing can miss both
// a new file and the one that it displaces.
func (r *run) backupsOn(share string) (files []string) {
	for {
		again, err := filepath.Glob(filepath.Join(backupFolder(share), "*.snap"))
		if r.must(err); slices.Equal(again, files) {
			return files
		}
		files = again
	}
}

// indexOf returns the log index in the name of a backup, which ends with -INDEX-TAG.snap.
func indexOf(file string) uint64 {
	parts := strings.Split(file, "-")
	index, _ := strconv.ParseUint(parts[len(parts)-2], 10, 64)
	return index
}

// missingIn returns the files that others lacks.
func missingIn(others, files []string) []string {
	return slices.DeleteFunc(slices.Clone(files), func(file string) bool { return slices.Contains(others, file) })
}

// checkRetention checks that each backup that was deleted since the last check has enough newer ones.
func (r *run) checkRetention() {
	present := r.backupsOn(r.backups.share)
	for _, deleted := range missingIn(present, r.backups.seen) {
		newer := slices.DeleteFunc(slices.Clone(present), func(file string) bool { return indexOf(file) < indexOf(deleted) })
		if len(newer) < r.backups.retain {
			r.failf("%s was deleted for %d newer backups, want %d", filepath.Base(deleted), len(newer), r.backups.retain)
		}
	}
	r.backups.seen = present
}

// committedIndex returns a log index that covers all acknowledged writes.
func (r *run) committedIndex() (index uint64) {
	r.await(serviceTime, "the members name their committed index", func() error {
		for _, m := range r.running() {
			var body struct {
				Committed uint64 `json:"raft_committed_index"`
			}
			if !r.read(m, "sys/leader", &body) {
				return fmt.Errorf("%s does not answer", m)
			}
			index = max(index, body.Committed)
		}
		return nil
	})
	return index
}

// awaitBackup waits until the newest backup on a share reaches a log index, and returns its content.
func (r *run) awaitBackup(share string, index uint64) (content []byte) {
	r.await(serviceTime, fmt.Sprintf("the schedule saves a backup with the log index %d", index), func() (err error) {
		files := r.backupsOn(share)
		slices.SortFunc(files, func(a, b string) int { return int(indexOf(b)) - int(indexOf(a)) })
		if len(files) == 0 || indexOf(files[0]) < index {
			status, _ := r.scheduleStatus().read()
			return fmt.Errorf("the folder has %v, and the status reports %q", files, status)
		}
		content, err = os.ReadFile(files[0])
		return err
	})
	return content
}

// awaitNextBackup waits for a backup that is newer than the present state.
func (r *run) awaitNextBackup(share string) { r.awaitBackup(share, r.committedIndex()+1) }

// checkCorrection checks a cluster after the correction of a slip. It must serve, its findings about seals and backups
// must clear, and its newest backup must open on a new cluster.
func (r *run) checkCorrection() {
	r.settle()
	rehearsal := r.newMachine("rehearsal", r.addresses.next())
	rehearsal.keys.unsealKeys = nil
	r.startAsConfigured(rehearsal)
	r.awaitNoComplaint(r.sealStatus(), r.scheduleStatus(), r.diagnose(), r.folderAlert())

	r.ledger.revokeOldest(r.anyMember().addr, r.root)
	valid, _, ended := r.ledger.tokens()
	index := r.committedIndex()
	root := r.initializeAlone(rehearsal)
	r.restore(rehearsal, root, r.awaitBackup(r.backups.share, index))
	valid = slices.DeleteFunc(valid, func(token string) bool { return !r.ledger.has(token) }) // the client has gone on
	if err := errors.Join(
		checkLookups(rehearsal, valid, http.StatusOK, "a token from before the newest backup"),
		checkLookups(rehearsal, ended, http.StatusForbidden, "a token that has ended before the newest backup"),
	); err != nil {
		r.failf("%v", err)
	}
	r.kill(rehearsal)
}

// initializeAlone founds a cluster of one node, and returns its root token.
func (r *run) initializeAlone(m *machine) string {
	r.awaitListener(m)
	response := m.initialize()
	if response.Status != http.StatusOK {
		r.failf("init at %s: %s", m, describe(response))
	}
	r.await(serviceTime, m.String()+" serves", func() error { return wantOK(m, m.health()) })
	return response.Text("root_token")
}

// restore restores a backup on a new cluster. The static seal must open it without any other key. Otherwise the
// operator sends the present unseal key.
func (r *run) restore(m *machine, root string, backup []byte) {
	r.logf("restore the newest backup at %s", m)
	if err := upload(m.addr.url()+"/v1/sys/storage/raft/snapshot-force", root, backup); err != nil {
		r.failf("a new cluster does not restore the newest backup: %v", err)
	}
	r.await(serviceTime, "the new cluster reads the secret in the newest backup", func() error {
		if r.keys.seal != staticSeal {
			if err := m.unseal(r.keys.unsealKeys[0]); err != nil {
				return err
			}
		}
		response := m.addr.call(requestTimeout, http.MethodGet, secretPath, r.root, nil)
		if response.Text("data", "value") != secretValue {
			return errors.New(describe(response))
		}
		return nil
	})
}

func upload(url, token string, content []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(content))
	if err != nil {
		return err
	}
	request.Header.Set("X-Vault-Token", token)
	response, err := grovetest.Client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%d %s", response.StatusCode, text)
	}
	return err
}
