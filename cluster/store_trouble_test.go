package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/test/harness"
)

// stallStore puts a pipe in the place of the next object, so that the leader waits until resume is called.
func (c *archivedCluster) stallStore() (resume func()) {
	t := c.t
	pipe := filepath.Join(t.TempDir(), "pipe")
	objects, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, "log/*/*"))
	last := objects[len(objects)-1]
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	number, _ := strconv.Atoi(filepath.Base(last))
	next := func() string { return fmt.Sprintf("%s/%0*d", filepath.Dir(last), len(filepath.Base(last)), number) }
	for os.IsExist(os.Link(pipe, next())) {
		number++
	}
	c.write()
	harness.Await(t, "a read of the next object", func() bool {
		writer, err := os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails without a reader
		if err == nil {
			t.Cleanup(func() { writer.Close() })
			resume = func() { os.Remove(next()); writer.Close() }
		}
		return err == nil
	})
	return resume
}

func TestTheArchiveMovesAwayFromAFolderThatHangs(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	c.stallStore()
	c.archiveTo(fsm.ArchiveLocation{PathPrefix: t.TempDir()})
}

func TestEveryMemberTriesASetting(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 2})
	asking, other := c.Nodes[0], c.Nodes[1]
	wantFailures := func(what string, want int, try func() (failed, untested []string)) {
		t.Helper()
		var failed, untested []string
		harness.Await(t, "the answers of all members", func() bool {
			failed, untested = try()
			return len(untested) == 0
		})
		if len(failed) != want || want > 0 && !strings.Contains(strings.Join(failed, ""), "node "+other.Node.ID()) {
			t.Errorf("%s: got the failures %q, want %d", what, failed, want)
		}
	}
	var config fsm.ArchiveConfig
	c.Leader().View(func(m *fsm.Machine) { config = m.Maintenance().Archive() })
	tryArchive := func() (failed, untested []string) { return asking.TryArchive(ctx, config) }
	wantFailures("a shared folder", 0, tryArchive)
	config.Location.PathPrefix = t.TempDir()
	wantFailures("an empty mount point", 2, tryArchive)

	other.SetAuditProbe(failingAudit{})
	wantFailures("an audit device", 1, func() (failed, untested []string) {
		return asking.TryAuditDevice(ctx, audit.Device{Path: "file/"}, "id")
	})
	wantFailures("the end of a device", 1, func() (failed, untested []string) { return asking.TryDisableAudit(ctx, "file/") })
}

type failingAudit struct{}

func (failingAudit) Probe(audit.Device, string) error { return errors.New("permission denied") }
func (failingAudit) CheckDisable(string) error        { return errors.New("the other device fails") }
