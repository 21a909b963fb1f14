package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestExamples checks that every command has an example with valid flags and arguments.
func TestExamples(t *testing.T) {
	t.Parallel()
	root := NewRoot(cmdtest.Env(nil))
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			walk(sub)
		}
		if c.HasSubCommands() {
			return
		}
		if !strings.HasPrefix(c.Example, "  "+c.CommandPath()) {
			t.Errorf("%s has no example: %q", c.CommandPath(), c.Example)
			return
		}
		args := normalizeFlags(strings.Fields(c.Example)[1:])
		found, rest, err := root.Find(args)
		if err == nil {
			err = found.ParseFlags(rest)
		}
		if err == nil {
			err = found.ValidateArgs(found.Flags().Args())
		}
		if err != nil || found != c {
			t.Errorf("%s: %v", c.Example, err)
		}
	}
	walk(root)
}

func TestWrongNumberOfArgumentsShowsTheUsage(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"policy read":                "Accepts 1 arg(s), received 0\nUsage: grove policy read NAME",
		"operator usage":             "only received 0\nUsage: grove operator usage FILE…",
		"token capabilities":         "received 0\nUsage: grove token capabilities ",
		"operator generate-root a b": "received 2\nUsage: grove operator generate-root ",
	} {
		if r := runCLI(t.Context(), nil, "", strings.Fields(args)...); r.code != 1 || !strings.Contains(r.errOut, want) {
			t.Errorf("grove %s: got code %d and %q, want 1 and %q", args, r.code, r.errOut, want)
		}
	}
}

// TestManualPages: each command has a page, with its example.
func TestManualPages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if r := runCLI(t.Context(), nil, "", "man", dir); r.code != 0 {
		t.Fatalf("grove man: code %d, %s", r.code, r.errOut)
	}
	for _, page := range []string{"grove", "grove-server", "grove-operator-raft-snapshot-save"} {
		b, err := os.ReadFile(filepath.Join(dir, page+".1"))
		if err != nil {
			t.Error(err)
		}
		if page != "grove" && !strings.Contains(string(b), ".SH EXAMPLE") {
			t.Errorf("%s.1 has no example", page)
		}
	}
}

func TestTopLevelCommandsHaveTheirNames(t *testing.T) {
	t.Parallel()
	for name, newCommand := range topLevelCommands() {
		if got := newCommand(cmdtest.Env(nil)).Name(); got != name {
			t.Errorf("got the command %q for the name %q", got, name)
		}
	}
}

func TestShellsCompleteTheFormat(t *testing.T) {
	t.Parallel()
	r := runCLI(t.Context(), nil, "", cobra.ShellCompRequestCmd, "token", "lookup", "--format", "")
	if want := "table\njson\nyaml\n"; !strings.HasPrefix(r.out, want) {
		t.Errorf("got %q, want it to begin with %q", r.out, want)
	}
}

func TestHelpGroupsCommandsByJob(t *testing.T) {
	t.Parallel()
	for parent := range helpGroups {
		help := runCLI(t.Context(), nil, "", strings.Fields(parent+" --help")...).out
		if _, ungrouped, found := strings.Cut(help, "\nCommands:\n"); found {
			t.Errorf("grove %s: add these commands to helpGroups:\n%s", parent, ungrouped)
		}
		if want := "COMMAND\n\nTokens:\n  token "; parent == "" && !strings.Contains(help, want) {
			t.Errorf("got %q, want the tokens first", help)
		}
	}
}

func TestHelpTeachesOneCommandForEachJob(t *testing.T) {
	t.Parallel()
	isListed := func(command string) bool {
		words := strings.Fields(command)
		name := words[len(words)-1]
		words[len(words)-1] = "--help"
		return strings.Contains(runCLI(t.Context(), nil, "", words...).out, "\n  "+name+" ")
	}
	for other, taught := range taughtInstead {
		if isListed(other) || !isListed(taught) {
			t.Errorf("want the help to list %q, and not %q", taught, other)
		}
		if r := runCLI(t.Context(), nil, "", strings.Fields(other+" --help")...); !strings.Contains(r.out, "`grove "+taught+"`") {
			t.Errorf("%s: got the help %q, want it to name %q", other, r.out, taught)
		}
	}
}
