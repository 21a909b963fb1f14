package operator

import (
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
)

const (
	// clockVariable names the file from which a server with the tag chaos reads the offset of its clock.
	clockVariable = "GROVE_TEST_CLOCK_OFFSET_FILE"
	// serviceUser is the user and the group of the nodes if the test runs as root. fsGroup is their second group.
	serviceUser, fsGroup = 65534, 65533
)

// host is what all seeds share.
type host struct {
	binary       string
	shiftsClocks bool // the binary reads clockVariable
	// launcher starts a process as the service user; nil if the nodes have the user of the test.
	launcher []string
}

// newHost provides the server, and reports what cannot be tested as skipped tests.
func newHost(t *testing.T) *host {
	dir, err := os.MkdirTemp("", "grove-operator-server-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	h := &host{}
	if err := h.install(dir); err != nil {
		t.Fatal(err)
	}
	t.Run("clocks", func(t *testing.T) {
		if !h.shiftsClocks {
			t.Skip("NO CLOCK IS STEPPED: the server is not built with -tags chaos")
		}
	})
	launcher := []string{
		"setpriv", fmt.Sprint("--reuid=", serviceUser), fmt.Sprint("--regid=", serviceUser), fmt.Sprint("--groups=", fsGroup),
	}
	out, err := grovetest.Host{Launcher: launcher}.Command(h.binary, "version").CombinedOutput()
	if err == nil {
		h.launcher = launcher
	}
	t.Run("users", func(t *testing.T) {
		if err != nil {
			t.Skipf("NO NODE RUNS AS ANOTHER USER: that needs root and setpriv: %v %s", err, out)
		}
	})
	return h
}

// givenBinary returns the path of the server to test, or "" if the test builds one.
func givenBinary() string { return flag.Lookup("e2e.binary").Value.String() }

// install builds or copies the server into dir, where every user can run it.
func (h *host) install(dir string) (err error) {
	if h.binary = filepath.Join(dir, "grove"); givenBinary() == "" {
		_, err = grovetest.Build(dir, "-tags=chaos")
	} else {
		err = exec.Command("cp", givenBinary(), h.binary).Run()
	}
	if err != nil {
		return fmt.Errorf("providing the server: %w", err)
	}
	for _, path := range []string{dir, h.binary} {
		if err := os.Chmod(path, 0o755); err != nil {
			return err
		}
	}
	program, err := os.ReadFile(h.binary)
	h.shiftsClocks = bytes.Contains(program, []byte(clockVariable))
	return err
}

func (h *host) hasServiceUser() bool { return h.launcher != nil }

// handOver gives a file or a tree to the service user, if there is one.
func (h *host) handOver(root string) error {
	if !h.hasServiceUser() {
		return nil
	}
	return filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, serviceUser, serviceUser)
	})
}
