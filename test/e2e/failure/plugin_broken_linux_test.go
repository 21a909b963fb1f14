package failure

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
)

// TestPluginBreaksOnlyItsMount breaks four plugins at the same time, beside a healthy one.
func TestPluginBreaksOnlyItsMount(t *testing.T) {
	t.Parallel()
	c := startWithPlugin(t)
	broken := []string{"missing", "altered", "crashing", "frozen"}
	processes := map[string]pluginProcess{}
	for _, name := range append(broken, "healthy") {
		c.mountEngine(name)
		processes[name] = c.processOf(name)
	}
	c.Write("sys/mounts/kv", map[string]any{"type": "kv"})
	wantOthersServed := func() {
		t.Helper()
		for _, nd := range c.Nodes {
			c.Expect(200, nd, "GET", "sys/health", "", nil)
			c.Expect(200, nd, "GET", "healthy/creds/app", c.Create(nd, c.Root, map[string]any{"policies": "healthy"}), nil)
			c.Expect(204, nd, "POST", "kv/key", c.Root, map[string]any{"value": nd.Name})
		}
	}
	want503 := func(mount, cause string, r grovetest.Response) {
		t.Helper()
		if r.Status != 503 || !strings.Contains(r.Raw, "the mount "+mount+"/") || !strings.Contains(r.Raw, cause) {
			t.Errorf("%s: got %d %s, want a 503 that names the mount and says %q", mount, r.Status, r.Raw, cause)
		}
	}

	missing, altered := filepath.Join(c.directory, "missing"), filepath.Join(c.directory, "altered")
	err := errors.Join(os.Remove(missing), os.Remove(altered), os.WriteFile(altered, []byte("#!/bin/sh\n"), 0o755),
		syscall.Kill(processes["missing"].pid, syscall.SIGKILL), syscall.Kill(processes["altered"].pid, syscall.SIGKILL),
		syscall.Kill(processes["frozen"].pid, syscall.SIGSTOP))
	if err != nil {
		t.Fatal(err)
	}
	c.Await("the signals take effect", func() bool {
		state, _ := processStatus(processes["frozen"].pid)
		return state == stopped && hasEnded(processes["missing"].pid) && hasEnded(processes["altered"].pid)
	})
	var frozenCalls []func() grovetest.Response
	for _, nd := range c.Nodes {
		frozenCalls = append(frozenCalls, c.callInBackground(nd, "GET", "frozen/creds/app", nil))
	}
	wantOthersServed()
	for _, nd := range c.Nodes {
		want503("crashing", "crashed", c.callInBackground(nd, "GET", "crashing/fault?fault=crash", nil)())
		want503("missing", "is missing on this node", c.callInBackground(nd, "GET", "missing/creds/app", nil)())
		want503("altered", "was altered on this node", c.callInBackground(nd, "GET", "altered/creds/app", nil)())
	}
	for _, wait := range frozenCalls {
		want503("frozen", "is frozen", wait())
	}
	wantOthersServed()

	if err := os.Remove(altered); err != nil {
		t.Fatal(err)
	}
	c.install("missing")
	c.install("altered")
	for _, name := range broken {
		c.AwaitStatus(200, c.Nodes[0], "GET", name+"/creds/app", c.Root, nil)
		if !hasEnded(processes[name].pid) {
			t.Errorf("%s: the first process still runs beside the new one", name)
		}
	}
	if got := c.processOf("healthy"); got != processes["healthy"] {
		t.Errorf("the healthy plugin has the process %+v, want still %+v", got, processes["healthy"])
	}
}
