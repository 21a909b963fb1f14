package compat

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// patience limits each wait. Only a failing test waits this long.
const patience = 2 * time.Minute

// container is a container of the image, which the end of its test removes.
type container struct {
	*testing.T
	id string
}

// needImage skips the test without an image, and otherwise makes it parallel.
func needImage(t *testing.T) {
	t.Helper()
	if os.Getenv("GROVE_COMPAT_IMAGE") == "" {
		t.Skip("no GROVE_COMPAT_IMAGE: .ci/install runs these tests")
	}
	t.Parallel()
}

// start runs the image without a network, with the options of docker run and a command. The test
// becomes parallel.
func start(t *testing.T, options []string, command ...string) *container {
	t.Helper()
	needImage(t)
	c := create(t, append([]string{"--network=none", "-e", "VAULT_ADDR=http://127.0.0.1:8200"}, options...), command...)
	c.docker("start", c.id)
	return c
}

// create returns a container that has not started yet.
func create(t *testing.T, options []string, command ...string) *container {
	t.Helper()
	c := &container{T: t}
	c.id = c.docker(slices.Concat([]string{"create", "--pull=never"}, options, []string{os.Getenv("GROVE_COMPAT_IMAGE")}, command)...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the log of the container:\n%s", c.log())
		}
		exec.Command("docker", "rm", "-fv", c.id).Run()
	})
	return c
}

// docker runs a command that must succeed, and returns its standard output.
func (c *container) docker(args ...string) string {
	c.Helper()
	var stderr strings.Builder
	cmd := exec.Command("docker", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		c.Fatalf("docker %q: %v\n%s%s", args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func (c *container) log() string {
	out, _ := exec.Command("docker", "logs", c.id).CombinedOutput()
	return string(out)
}

// sh runs a script in the container, and returns its output.
func (c *container) sh(script string) string {
	c.Helper()
	return c.docker("exec", c.id, "sh", "-ec", script)
}

// want fails unless a script prints want.
func (c *container) want(script, want string) {
	c.Helper()
	if got := c.sh(script); got != want {
		c.Errorf("%s: got %q, want %q", script, got, want)
	}
}

// await repeats a script until it succeeds.
func (c *container) await(script string) {
	c.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		out, err := exec.Command("docker", "exec", c.id, "sh", "-ec", script).CombinedOutput()
		if err == nil {
			return
		}
		if time.Now().After(end) || c.docker("inspect", "-f", "{{.State.Running}}", c.id) != "true" {
			c.Fatalf("%s: %v\n%s", script, err, out)
		}
	}
}

// wantExit waits for the end of the container.
func (c *container) wantExit(code string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), patience)
	defer cancel()
	if got, err := exec.CommandContext(ctx, "docker", "wait", c.id).Output(); string(got) != code+"\n" {
		c.Errorf("the container ended with the code %q (%v), want %s", got, err, code)
	}
}

// restart stops the container, which must end cleanly, and starts it again.
func (c *container) restart() {
	c.Helper()
	c.docker("stop", "-t", "60", c.id)
	c.wantExit("0")
	c.docker("start", c.id)
}

// folder returns a new folder with files, for a bind mount.
func folder(t *testing.T, files map[string]string) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root can remove the files of a container")
	}
	dir := filepath.Join(t.TempDir(), "mount")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
