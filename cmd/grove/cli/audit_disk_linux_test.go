package cli

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// smallDisk mounts a tiny file system, which requires root.
func smallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=256k"); err != nil {
		t.Skipf("SKIPPED: no disk to fill, mounting one needs root and CAP_SYS_ADMIN: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// fillDisk writes a file that uses all free space.
func fillDisk(t *testing.T, dir string) (file string) {
	t.Helper()
	file = filepath.Join(dir, "filler")
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return file
}

// countRecords counts records by request ID and by type. It skips truncated lines.
func countRecords(t *testing.T, file string) map[string]int {
	t.Helper()
	content := cmdtest.ReadFile(t, file)
	out := map[string]int{}
	for line := range strings.Lines(content) {
		var e struct {
			Type    string
			Request struct{ ID string }
		}
		if json.Unmarshal([]byte(line), &e) == nil {
			out[e.Request.ID]++
			out[e.Type]++
		}
	}
	return out
}

// TestFullDisk checks that requests fail while the only audit device's disk is full, and recover
// when space is freed. With a second device they keep working. Every successful request is
// recorded.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	disk, dir := smallDisk(t), t.TempDir()
	s := startDevServer(t)
	addr := s.addrs[0]
	enable := func(name, file string) {
		t.Helper()
		if got := callStatus(t, addr, s.root, "PUT", "sys/audit/"+name, fileDevice(file, "")); got != http.StatusNoContent {
			t.Fatalf("enable: %d", got)
		}
	}
	small, large := filepath.Join(disk, "audit.log"), filepath.Join(dir, "audit.log")
	enable("small", small)
	var served []string
	works := func() bool {
		t.Helper()
		status, id := createToken(t, addr, s.root)
		if status == http.StatusOK {
			served = append(served, id)
		} else if status != http.StatusInternalServerError {
			t.Fatalf("status %d, want 200 or 500", status)
		}
		return status == http.StatusOK
	}
	if !works() {
		t.Fatal("refused with an empty disk")
	}
	mustIssueToken(t, addr, s.root, "auth/token/create", `{"ttl":"1s","meta":{"case":"late"}}`)
	filler := fillDisk(t, disk)
	eventually(t, "a refusal", func() bool { return !works() }) // the last page has some room
	for range 20 {
		if works() {
			t.Error("served with a full disk")
		}
	}
	health := func() int { return callStatus(t, addr, "", "GET", "sys/health", "") }
	eventually(t, "an unhealthy node", func() bool { return health() == 474 })
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	eventually(t, "health without a request", func() bool { return health() == http.StatusOK })
	eventually(t, "room again", works)
	for range 20 {
		if !works() {
			t.Error("refused though there is room")
		}
	}
	for _, id := range served {
		if n := countRecords(t, small)[id]; n != 2 {
			t.Errorf("request %s was answered and has %d records, want 2", id, n)
		}
	}
	eventually(t, "the death of a token that expired", func() bool { return countRecords(t, small)["death"] > 0 })

	enable("large", large)
	fillDisk(t, disk)
	served = nil
	for range 50 {
		if !works() {
			t.Error("refused though one device works")
		}
	}
	for _, id := range served {
		if n := countRecords(t, large)[id]; n != 2 {
			t.Errorf("request %s has %d records in the device that works, want 2", id, n)
		}
	}
}
