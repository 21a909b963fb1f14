package plugin_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/poll"
)

const hostVariable = "GROVE_TEST_PLUGIN_HOST"

// hostPlugin is the child process of TestKilledServerLeavesNothing. It prints the plugin's process ID.
func hostPlugin(t *testing.T, dir string) {
	r := plugin.NewRunner(plugin.Config{Directory: dir})
	sum, _ := r.Sum("testplugin")
	b := r.Backend(backendConfig(plugin.Binary{Command: "testplugin", SHA256: sum}, plugin.Secret))
	fmt.Println(pidOf(t, b))
	_, _ = os.Stdin.Read(make([]byte, 1))
}

func TestKilledServerLeavesNothing(t *testing.T) {
	if dir := os.Getenv(hostVariable); dir != "" {
		hostPlugin(t, dir)
		return
	}
	t.Parallel()
	r, binary := newRunner(t)
	host := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	host.Env = append(os.Environ(), hostVariable+"="+r.Directory())
	_, _ = host.StdinPipe()
	out, _ := host.StdoutPipe()
	var pid int
	if err := host.Start(); err != nil {
		t.Fatal(err)
	} else if _, err := fmt.Fscanln(bufio.NewReader(out), &pid); err != nil {
		t.Fatal(err)
	}
	read := func(name string) string { b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name)); return string(b) }
	dir, _, _ := strings.Cut(strings.TrimPrefix(read("environ"), "TMPDIR="), "\x00")
	if _, err := os.Stat(dir); err != nil || read("comm") != "testplugin\n" {
		t.Fatalf("got the name %q and %v, want testplugin and its folder", read("comm"), err)
	}
	_ = syscall.Kill(pid, syscall.SIGSTOP) // a frozen plugin cannot notice anything by itself
	_ = host.Process.Kill()
	_ = host.Wait()
	poll.Until(t, "the end of the plugin", func() bool { return read("cmdline") == "" }) // a zombie has none
	poll.Until(t, "a later start to remove its folder", func() bool {
		_, _ = r.Probe(t.Context(), binary)
		_, err := os.Stat(dir)
		return err != nil
	})
}

func TestPluginOutlivesThreads(t *testing.T) {
	r, binary := newRunner(t)
	b := r.Backend(backendConfig(binary, plugin.Secret))
	pid := pidOf(t, b)
	// Go ends the thread of a goroutine that exits while locked. Together these take every idle thread.
	const threads = 100
	var locked, ended sync.WaitGroup
	locked.Add(threads)
	for range threads {
		ended.Go(func() {
			runtime.LockOSThread()
			locked.Done()
			locked.Wait()
		})
	}
	ended.Wait()
	poll.Until(t, "the end of the threads", func() bool { tasks, _ := os.ReadDir("/proc/self/task"); return len(tasks) < threads })
	if got := pidOf(t, b); got != pid {
		t.Errorf("got process %d, want %d", got, pid)
	}
}

func TestProcessRunsASealedCopy(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	b := r.Backend(backendConfig(binary, plugin.Secret))
	pid := pidOf(t, b)
	if exe, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); !strings.HasPrefix(exe, "/memfd:") {
		if policy, _ := os.ReadFile("/proc/sys/vm/memfd_noexec"); string(policy) == "2\n" {
			t.Skip("this system runs no files from memory")
		}
		t.Fatalf("the plugin runs %q, want a file in memory", exe)
	}
	if err := os.WriteFile(filepath.Join(r.Directory(), binary.Command), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	if got := pidOf(t, b); got != pid {
		t.Errorf("after the file was overwritten: got process %d, want %d", got, pid)
	}
}
