package plugin_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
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

func TestPluginRunsFromItsFolder(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	script := "#!/bin/sh\nexec \"$(dirname \"$0\")/" + binary.Command + "\" \"$@\"\n"
	if err := os.WriteFile(filepath.Join(r.Directory(), "wrapper"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	sum, _ := r.Sum("wrapper")
	path := filepath.Join(r.Directory(), binary.Command)
	executable, _ := filepath.EvalSymlinks(path)
	directory, _ := os.Getwd()
	for _, b := range []plugin.Binary{binary, {Command: "wrapper", SHA256: sum}} {
		_, data := send(t, r.Backend(backendConfig(b, plugin.Secret)), request(plugin.Read, "process", nil))
		if data["name"] != path || data["executable"] != executable || data["directory"] != directory {
			t.Errorf("%s: got %v and %v in %v, want %s in %s", b.Command, data["name"], data["executable"],
				data["directory"], path, directory)
		}
	}
}

func TestPluginInheritsItsPodAndNoSecret(t *testing.T) {
	want := map[string]bool{
		"KUBERNETES_SERVICE_HOST": true, "KUBERNETES_SERVICE_PORT_HTTPS": true, "KUBERNETES_SERVICE_ACCOUNT_TOKEN": false,
		"AWS_SECRET_ACCESS_KEY": false, "VAULT_TOKEN": false, "HTTPS_PROXY": false, "KUBERNETES_SERVICE_PORT": false,
	}
	r, binary := newRunner(t)
	for name := range want {
		t.Setenv(name, "of-the-node")
	}
	binary.Env = []string{"KUBERNETES_SERVICE_PORT=registered"}
	_, data := send(t, r.Backend(backendConfig(binary, plugin.Secret)), request(plugin.Read, "process", nil))
	for name, inherited := range want {
		if got := slices.Contains(data["env"].([]any), any(name+"=of-the-node")); got != inherited {
			t.Errorf("the plugin has the node's %s: got %v, want %v", name, got, inherited)
		}
	}
}

func TestErrorOfAnOldPluginSaysToRebuildIt(t *testing.T) {
	t.Parallel()
	r, _ := newRunner(t)
	// Such a plugin offers version 4 of the protocol, or ends because it gets no token for its TLS key.
	for name, script := range map[string]string{"offers": "echo '1|4|unix|/none|grpc|'; exec sleep 60", "ends": "exit 1"} {
		if err := os.WriteFile(filepath.Join(r.Directory(), name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		sum, _ := r.Sum(name)
		_, err := r.Probe(t.Context(), plugin.Binary{Name: name, Command: name, SHA256: sum})
		if err == nil || !strings.Contains(err.Error(), "rebuild it with a newer SDK") {
			t.Errorf("%s: got %v, want the advice to rebuild the plugin", name, err)
		}
	}
}
