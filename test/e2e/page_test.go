package e2e

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/poll"
)

// page runs the examples of a page of the manual against a cluster. An example is a part of a "sh"
// code block that ends before the next comment line. Examples share a working directory and their
// shell variables. The test fails unless it runs or skips every example.
type page struct {
	t        *testing.T
	dir      string   // working and home directory
	env      []string // NAME=VALUE; the last value of a name counts
	examples []string
	used     map[string]bool
}

var (
	shellBlock = regexp.MustCompile("(?ms)^```sh\n(.*?)^```")
	// shellExample matches comment lines and the commands that follow them.
	shellExample = regexp.MustCompile(`(?:#.*\n)*(?:[^#\n].*\n|\n)+`)
)

// openPage reads a page, such as "docs/search.md". Its examples reach the first node with the root
// token. replacements are pairs of a text on the page, such as a URL, and the text to use instead.
func (c *cluster) openPage(name string, replacements ...string) *page {
	c.T.Helper()
	bin, err := e2etest.Build()
	if err != nil {
		c.T.Fatal(err)
	}
	p := &page{t: c.T, dir: c.T.TempDir(), used: map[string]bool{}}
	p.env = []string{
		"PATH=" + filepath.Dir(bin) + ":" + os.Getenv("PATH"), "HOME=" + p.dir, "TZ=UTC",
		"VAULT_ADDR=" + c.Nodes[0].URL, "VAULT_TOKEN=" + c.Root,
	}
	text := strings.NewReplacer(replacements...).Replace(cmdtest.ReadFile(c.T, filepath.Join("../..", name)))
	for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
		p.examples = append(p.examples, shellExample.FindAllString(block[1], -1)...)
	}
	c.T.Cleanup(func() {
		unused := slices.DeleteFunc(p.examples, func(e string) bool { return p.used[e] })
		if len(unused) > 0 && !c.T.Failed() && !c.T.Skipped() {
			c.T.Errorf("%s has examples that the test did not run:\n%s", name, strings.Join(unused, ""))
		}
	})
	return p
}

// example returns the only example that contains words, and marks it as used. Calling it directly
// skips an example.
func (p *page) example(words string) string {
	p.t.Helper()
	found := slices.DeleteFunc(slices.Clone(p.examples), func(e string) bool { return !strings.Contains(e, words) })
	if len(found) != 1 {
		p.t.Fatalf("got %d examples with %q, want 1: %q", len(found), words, found)
	}
	p.used[found[0]] = true
	return found[0]
}

// variable returns the value of a shell variable that is set.
func (p *page) variable(name string) string {
	p.t.Helper()
	for _, pair := range slices.Backward(p.env) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	p.t.Fatalf("no example has set $%s", name)
	return ""
}

// writeFile creates a file in the working directory.
func (p *page) writeFile(name, text string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// copyFiles copies a folder of the repository to the working directory, with replacements.
func (p *page) copyFiles(folder string, replacements ...string) {
	p.t.Helper()
	target := filepath.Join(p.dir, folder)
	if err := os.CopyFS(target, os.DirFS(filepath.Join("../..", folder))); err != nil {
		p.t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(target, "*")) // the pattern is valid
	for _, file := range files {
		text := strings.NewReplacer(replacements...).Replace(cmdtest.ReadFile(p.t, file))
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			p.t.Fatal(err)
		}
	}
}

// shell returns a command that runs a script. All its processes are killed when ctx ends.
func (p *page) shell(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-aeu", "-o", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = p.dir, p.env, time.Minute
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// run runs the example that contains words, which must succeed, and returns its standard output.
func (p *page) run(words string) string {
	p.t.Helper()
	return p.runScript(p.example(words))
}

// runScript runs a script that must succeed, keeps its variables, and returns its standard output.
func (p *page) runScript(script string) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), poll.Patience)
	defer cancel()
	cmd := p.shell(ctx, script+`env -0 >"$HOME/.variables"`)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		p.t.Fatalf("%s%v\n%s%s", script, err, out, &stderr)
	}
	variables := cmdtest.ReadFile(p.t, filepath.Join(p.dir, ".variables"))
	p.env = strings.Split(strings.TrimSuffix(variables, "\x00"), "\x00")
	return string(out)
}

// start starts an example that runs until the test ends. The buffer collects all its output.
func (p *page) start(words string) *cmdtest.Buffer {
	p.t.Helper()
	return p.startScript(p.example(words))
}

// startScript starts a script that runs until the test ends. The buffer collects all its output.
func (p *page) startScript(script string) *cmdtest.Buffer {
	p.t.Helper()
	cmd, out := p.shell(p.t.Context(), script), &cmdtest.Buffer{}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() {
		cmd.Wait() // reports the kill
		if p.t.Failed() {
			p.t.Logf("%s\nprinted:\n%s", script, out)
		}
	})
	return out
}
