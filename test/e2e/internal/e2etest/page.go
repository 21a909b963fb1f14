package e2etest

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
	"github.com/tokengrove/grove/test/poll"
)

// Page runs the examples of a page of the manual against a cluster. An example is a part of a "sh"
// code block that ends before the next comment line. Examples share a working directory and their
// shell variables. The test fails unless it runs or skips every example.
type Page struct {
	T        *testing.T
	Dir      string   // working and home directory
	Env      []string // NAME=VALUE; the last value of a name counts
	Examples []string
	used     map[string]bool
}

var (
	shellBlock = regexp.MustCompile("(?ms)^```sh\n(.*?)^```")
	// shellExample matches comment lines and the commands that follow them.
	shellExample = regexp.MustCompile(`(?:#.*\n)*(?:[^#\n].*\n|\n)+`)
)

// newPage returns a page without examples, whose scripts find the binary in their path.
func newPage(t *testing.T) *Page {
	t.Helper()
	bin, err := Build()
	if err != nil {
		t.Fatal(err)
	}
	p := &Page{T: t, Dir: t.TempDir(), used: map[string]bool{}}
	p.Env = []string{"PATH=" + filepath.Dir(bin) + ":" + os.Getenv("PATH"), "HOME=" + p.Dir, "TZ=UTC"}
	return p
}

// NewPage returns a page without examples, whose scripts reach the first node with the root token.
func (c *Driver) NewPage() *Page {
	c.T.Helper()
	p := newPage(c.T)
	p.Env = append(p.Env, "VAULT_ADDR="+c.Nodes[0].URL)
	if c.Root != "" { // an empty variable would hide the token of a login
		p.Env = append(p.Env, "VAULT_TOKEN="+c.Root)
	}
	return p
}

// OpenPage reads a page, such as "docs/search.md". Its examples reach the first node with the root
// token. replacements are pairs of a text on the page, such as a URL, and the text to use instead.
func (c *Driver) OpenPage(name string, replacements ...string) *Page {
	c.T.Helper()
	p := c.NewPage()
	p.readExamples(name, replacements)
	return p
}

// OpenPage is Driver.OpenPage for a page whose examples start their own server.
func OpenPage(t *testing.T, name string, replacements ...string) *Page {
	t.Helper()
	p := newPage(t)
	p.readExamples(name, replacements)
	return p
}

func (p *Page) readExamples(name string, replacements []string) {
	p.T.Helper()
	text := applyDifferences(name, ReadManual(p.T, name))
	p.Examples = splitExamples(strings.NewReplacer(replacements...).Replace(text))
	p.T.Cleanup(func() {
		unused := slices.DeleteFunc(p.Examples, func(e string) bool { return p.used[e] })
		if len(unused) > 0 && !p.T.Failed() && !p.T.Skipped() {
			p.T.Errorf("%s has examples that the test did not run:\n%s", name, strings.Join(unused, ""))
		}
	})
}

func splitExamples(page string) (examples []string) {
	for _, block := range shellBlock.FindAllStringSubmatch(page, -1) {
		examples = append(examples, shellExample.FindAllString(block[1], -1)...)
	}
	return examples
}

// Example returns the only example that contains words, and marks it as used. Calling it directly
// skips an example.
func (p *Page) Example(words string) string {
	p.T.Helper()
	found := slices.DeleteFunc(slices.Clone(p.Examples), func(e string) bool { return !strings.Contains(e, words) })
	if len(found) != 1 {
		p.T.Fatalf("got %d examples with %q, want 1: %q", len(found), words, found)
	}
	p.used[found[0]] = true
	return found[0]
}

// Variable returns the value of a shell variable that is set.
func (p *Page) Variable(name string) string {
	p.T.Helper()
	for _, pair := range slices.Backward(p.Env) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	p.T.Fatalf("no example has set $%s", name)
	return ""
}

// WriteFile creates a file in the working directory.
func (p *Page) WriteFile(name, text string) {
	p.T.Helper()
	if err := os.WriteFile(filepath.Join(p.Dir, name), []byte(text), 0o600); err != nil {
		p.T.Fatal(err)
	}
}

// CopyFiles copies a folder of the repository to the working directory, with replacements.
func (p *Page) CopyFiles(folder string, replacements ...string) {
	p.T.Helper()
	target := filepath.Join(p.Dir, folder)
	if err := os.CopyFS(target, os.DirFS(filepath.Join(manualRoot(), folder))); err != nil {
		p.T.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(target, "*")) // the pattern is valid
	for _, file := range files {
		text := strings.NewReplacer(replacements...).Replace(cmdtest.ReadFile(p.T, file))
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			p.T.Fatal(err)
		}
	}
}

// Shell returns a command that runs a script. All its processes are killed when ctx ends.
func (p *Page) Shell(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-aeu", "-o", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = p.Dir, p.Env, time.Minute
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// Run runs the example that contains words, which must succeed, and returns its standard output.
func (p *Page) Run(words string) string {
	p.T.Helper()
	return p.RunScript(p.Example(words))
}

// RunScript runs a script that must succeed, keeps its variables, and returns its standard output.
func (p *Page) RunScript(script string) string {
	p.T.Helper()
	ctx, cancel := context.WithTimeout(p.T.Context(), poll.Patience)
	defer cancel()
	cmd := p.Shell(ctx, script+`env -0 >"$HOME/.variables"`)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		p.T.Fatalf("%s%v\n%s%s", script, err, out, &stderr)
	}
	variables := cmdtest.ReadFile(p.T, filepath.Join(p.Dir, ".variables"))
	p.Env = strings.Split(strings.TrimSuffix(variables, "\x00"), "\x00")
	return string(out)
}

// Start starts an example that runs until the test ends. The buffer collects all its output.
func (p *Page) Start(words string) *cmdtest.Buffer {
	p.T.Helper()
	return p.StartScript(p.Example(words))
}

// StartScript starts a script that runs until the test ends. The buffer collects all its output.
func (p *Page) StartScript(script string) *cmdtest.Buffer {
	p.T.Helper()
	cmd, out := p.Shell(p.T.Context(), script), &cmdtest.Buffer{}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		p.T.Fatal(err)
	}
	p.T.Cleanup(func() {
		cmd.Wait() // reports the kill
		if p.T.Failed() {
			p.T.Logf("%s\nprinted:\n%s", script, out)
		}
	})
	return out
}

// repositoryRoot returns the folder above test/e2e. Tests run in the folder of their package.
func repositoryRoot() string {
	dir, _ := os.Getwd() // after an error, reading the page fails
	return dir[:max(0, strings.LastIndex(dir, "/test/e2e"))]
}
