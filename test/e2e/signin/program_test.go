package signin

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/poll"
)

// buildRelying builds a command of the module test/relying.
func buildRelying(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	cmd := exec.CommandContext(t.Context(), "go", "build", "-C", "../../relying", "-buildvcs=false", "-ldflags=-s", "-o", path, "./"+name)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", name, err, out)
	}
	return path
}

// program is a process that runs until its test ends.
type program struct {
	t      *testing.T
	input  io.Writer
	output cmdtest.Buffer
	lines  int // of the output that nextLine has returned
}

func startProgram(t *testing.T, env []string, path string, args ...string) *program {
	t.Helper()
	p, cmd := &program{t: t}, exec.CommandContext(t.Context(), path, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = &p.output, &p.output
	// Apache removes its semaphores only after SIGTERM, and sends that signal on to its process group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = poll.Patience
	var err error
	if p.input, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Wait() // reports the signal
		if t.Failed() {
			t.Logf("%s printed:\n%s", filepath.Base(path), &p.output)
		}
	})
	return p
}

// nextLine waits for the next line of the output, which must start with a word, and returns its remainder.
func (p *program) nextLine(word string) string {
	p.t.Helper()
	poll.Until(p.t, "a line with "+word, func() bool { return strings.Count(p.output.String(), "\n") > p.lines })
	line := strings.Split(p.output.String(), "\n")[p.lines]
	p.lines++
	rest, ok := strings.CutPrefix(line, word+" ")
	if !ok {
		p.t.Fatalf("got the line %q, want one that starts with %q", line, word)
	}
	return rest
}

// site is the place of an application. Its URL has the host localhost, so that browsers treat Grove at
// 127.0.0.1 as another site.
type site struct{ address, url string }

func newSite(t *testing.T) site {
	t.Helper()
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	return site{fmt.Sprint("127.0.0.1:", port), fmt.Sprint("http://localhost:", port)}
}

func (s site) awaitListener(t *testing.T) {
	t.Helper()
	poll.Until(t, "a listener at "+s.address, func() bool {
		conn, err := net.Dial("tcp", s.address)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
}
