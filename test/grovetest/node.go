package grovetest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Node is a grove process with its configuration file, log and data directory.
type Node struct {
	Name string
	// URL is the address of the API.
	URL string
	// Client sends the requests of Call; nil: the Client of the package.
	Client *http.Client
	// Output receives the log of the next process; nil: the file that Log returns.
	Output *os.File
	// Env holds additional variables of the next process, as NAME=VALUE.
	Env []string
	// Binary is the server that the next process runs.
	Binary string
	// Launcher is a command that prepares the next process, and then replaces itself with its further arguments.
	Launcher []string

	dir  string
	host Host
	port int

	mu     sync.Mutex
	cmd    *exec.Cmd     // of the last process; nil: none yet
	exited chan struct{} // closed when that process has ended
}

// NewNode returns a node outside of a Cluster, with its files in dir. The caller writes Config and
// sets URL.
func NewNode(bin, dir, name string) (*Node, error) {
	n := &Node{Name: name, Binary: bin, dir: dir}
	return n, os.MkdirAll(n.Data(), 0o700)
}

// Port is the port of the API. The cluster port follows it.
func (n *Node) Port() int { return n.port }

// Data is the data directory.
func (n *Node) Data() string { return filepath.Join(n.dir, "data") }

// Log is the file with the log of all processes of the node.
func (n *Node) Log() string { return filepath.Join(n.dir, "log") }

// Config is the configuration file.
func (n *Node) Config() string { return filepath.Join(n.dir, "grove.hcl") }

// Start starts a process for a node that has none.
func (n *Node) Start() error {
	out := n.Output
	if out == nil {
		log, err := os.OpenFile(n.Log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		defer log.Close()
		out = log
	}
	words := slices.Concat(n.Launcher, []string{n.Binary, "server", "-config=" + n.Config()})
	cmd, exited := n.host.Command(words...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = append(os.Environ(), n.Env...)
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	n.cmd, n.exited = cmd, exited
	go func() {
		cmd.Wait() // the log says why it ended
		close(exited)
	}()
	return nil
}

// process returns the last process and the channel that is closed when it has ended; nil if there
// was none.
func (n *Node) process() (*os.Process, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil {
		return nil, nil
	}
	return n.cmd.Process, n.exited
}

// Running reports whether the process has been started and has not ended.
func (n *Node) Running() bool {
	p, exited := n.process()
	if p == nil {
		return false
	}
	select {
	case <-exited:
		return false
	default:
		return true
	}
}

// PID is the process ID of the last process, which must exist.
func (n *Node) PID() int {
	p, _ := n.process()
	return p.Pid
}

// Signal sends a signal to the process, if there is one. After SIGSTOP, it returns when the process has stopped.
func (n *Node) Signal(s syscall.Signal) {
	p, _ := n.process()
	if p == nil || p.Signal(s) != nil { // it fails only when the process has ended
		return
	}
	// Until one thread has taken the signal, the others go on serving. On a busy machine that lasts for several requests.
	for limit := time.Now().Add(5 * time.Second); s == syscall.SIGSTOP && isRunning(p.Pid) && time.Now().Before(limit); {
		time.Sleep(time.Millisecond)
	}
}

// isRunning reports whether Linux shows a process as neither stopped nor ended.
func isRunning(pid int) bool {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, state, found := strings.Cut(string(stat), ") ")
	return found && strings.ContainsAny(state[:1], "RSD")
}

// Kill ends the process with SIGKILL.
func (n *Node) Kill() {
	n.Signal(syscall.SIGKILL)
	if p, exited := n.process(); p != nil {
		<-exited
	}
}

// Terminate ends the process with SIGTERM. If ctx ends first, it sends SIGKILL and fails.
func (n *Node) Terminate(ctx context.Context) error {
	n.Signal(syscall.SIGTERM)
	p, exited := n.process()
	if p == nil {
		return nil
	}
	select {
	case <-exited:
		return nil
	case <-ctx.Done():
		n.Kill()
		return fmt.Errorf("%s did not end after SIGTERM: %w", n.Name, ctx.Err())
	}
}
