package testservices

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
)

// Copy runs another server until the end of the test, with the files that this one has now. That costs far less
// than a new server. The copy recovers as after a crash, so it lacks what the original has only in memory, such as
// the users of Redis before ACL SAVE. A stopped server can be copied concurrently.
func (d *Database) Copy(t testing.TB) *Database {
	t.Helper()
	c := d.CopyFiles(t)
	c.Restart(t)
	return c
}

// CopyFiles is like Copy, but leaves the start to Restart.
func (d *Database) CopyFiles(t testing.TB) *Database {
	t.Helper()
	dir, err := os.MkdirTemp("", "database-") // the server may run as another user, without access to t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	d.Pause()
	runToEnd(t, exec.Command("cp", "-a", d.dataDir+"/.", dir))
	d.Resume()
	c := *d
	c.Port, c.dataDir = freePort(t), dir
	return &c
}

// Restart starts a stopped server with its files and its address.
func (d *Database) Restart(t testing.TB) {
	t.Helper()
	d.startCopy(t, d)
}

// AppendFile adds text to a file in the server's data directory, which need not exist.
func (d *Database) AppendFile(t testing.TB, name, text string) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(d.dataDir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(text); err != nil {
		t.Fatal(err)
	}
}

// Pause freezes a running server with its child processes until Resume. It needs Linux.
func (d *Database) Pause() {
	server := d.process.cmd.Process
	if server.Signal(syscall.SIGSTOP) != nil {
		return // the server has exited
	}
	children := childrenOf(server.Pid)
	for _, pid := range children {
		syscall.Kill(pid, syscall.SIGSTOP) // the frozen parent collects no child, so no ID is reused
	}
	d.process.paused = append(children, server.Pid)
}

// Resume lets a paused server continue.
func (d *Database) Resume() {
	if d.process.paused == nil {
		return
	}
	for _, pid := range d.process.paused {
		syscall.Kill(pid, syscall.SIGCONT)
	}
	d.process.paused = nil
}

func childrenOf(parent int) (children []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		stat, _ := os.ReadFile(file) // empty if the process has ended
		// The line is "PID (NAME) STATE PARENT ...", and the name may contain anything.
		afterName := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(afterName) > 1 && string(afterName[1]) == strconv.Itoa(parent) {
			pid, _ := strconv.Atoi(string(bytes.Fields(stat)[0]))
			children = append(children, pid)
		}
	}
	return children
}
