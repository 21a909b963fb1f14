package reference

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/cli"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

const commandsIntro = "`grove server` runs a node. Most other commands are clients of a running node: they find it by " +
	"`GROVE_ADDR`, and send the token in `GROVE_TOKEN` or the one that `grove login` has stored. " +
	"[Environment variables](environment.md) lists all variables.\n\n" +
	"A flag can have one dash or two. In an argument `KEY=VALUE`, the value `@FILE` stands for the content of a file, and `-` for the " +
	"standard input. An argument that is only `@FILE` or `-` supplies a JSON object with several parameters.\n\n" +
	"The exit code is 0 for success, 1 for a wrong call or a local failure, and 2 if the server has refused the request."

func commandsPage(t *testing.T) *page {
	p := newPage("commands", "Commands", "Every command of the program `grove`, with its flags.")
	p.paragraph(commandsIntro)
	root := cli.NewRoot(cmdtest.Env(nil))
	commands := runnableCommands(root)
	var contents [][]string
	for _, c := range commands {
		contents = append(contents, []string{fmt.Sprintf("[`%s`](#%s)", c.CommandPath(), anchor(c.CommandPath())), c.Short + "."})
	}
	p.table([]string{"command", "purpose"}, contents)
	p.paragraph("`grove help COMMAND` prints the same texts, and `grove completion bash`, `zsh`, `fish` or `powershell` prints a script " +
		"that completes commands and flags in that shell.")

	p.heading(2, "Common client flags")
	p.paragraph("A flag takes precedence over its environment variable.")
	read, _, err := root.Find([]string{"read"})
	if err != nil {
		t.Fatal(err)
	}
	_, common := cli.SplitFlags(read)
	writeFlags(t, p, common)
	for _, c := range commands {
		writeCommand(t, p, c)
	}
	return p
}

// runnableCommands returns the commands below c that are no mere groups, in alphabetical order. A
// command with subcommands and flags, such as "grove migrate", does work of its own.
func runnableCommands(c *cobra.Command) (all []*cobra.Command) {
	for _, sub := range c.Commands() {
		if !sub.HasSubCommands() || sub.HasAvailableLocalFlags() {
			all = append(all, sub)
		}
		all = append(all, runnableCommands(sub)...)
	}
	return all
}

func writeCommand(t *testing.T, p *page, c *cobra.Command) {
	if c.Long == "" {
		t.Errorf("%s has no description: add one to cmd/grove/cli/help_texts.go", c.CommandPath())
	}
	p.heading(2, c.CommandPath())
	p.code("text", c.UseLine())
	writeDescription(p, c.Long)
	own, common := cli.SplitFlags(c)
	writeFlags(t, p, own)
	if common.HasFlags() {
		p.paragraph("It takes the [common client flags](#common-client-flags).")
	}
	p.code("shell", strings.TrimSpace(c.Example))
}

// writeDescription converts the help text of a command, whose indented lines keep their shape.
func writeDescription(p *page, text string) {
	lines := strings.Split(text, "\n")
	for len(lines) > 0 {
		indented := strings.HasPrefix(lines[0], "  ")
		n := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "  ") != indented })
		if n < 0 {
			n = len(lines)
		}
		if block := strings.Join(lines[:n], "\n"); indented {
			p.code("text", block)
		} else {
			p.paragraph(markFlags(block))
		}
		lines = lines[n:]
	}
}

var flagOrVariable = regexp.MustCompile(`(^|[\s(])(-[a-z][\w-]*(?:=[\w/.=-]*\w)?|[A-Z]+_[A-Z_]+|'[^']+')`)

// markFlags turns the flags, variables and quoted arguments of a help text into code spans.
func markFlags(text string) string {
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = flagOrVariable.ReplaceAllString(parts[i], "$1`$2`")
	}
	return strings.Join(parts, "`")
}

var flagTypes = map[string]string{
	"bool": "boolean", "int": "integer", "int64": "integer", "uint": "integer", "uint64": "integer", "float64": "number",
	"stringArray": "string", "stringSlice": "list", "stringToString": "KEY=VALUE",
}

func writeFlags(t *testing.T, p *page, flags *pflag.FlagSet) {
	var rows [][]string
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Usage == "" {
			t.Errorf("the flag -%s has no text", f.Name)
			return
		}
		name, kind, value := code("-"+f.Name), f.Value.Type(), code(f.DefValue)
		if f.Shorthand != "" {
			name += ", " + code("-"+f.Shorthand)
		}
		if plain, ok := flagTypes[kind]; ok {
			kind = plain
		}
		if slices.Contains([]string{"false", "0", "0s", "[]"}, f.DefValue) {
			value = ""
		}
		rows = append(rows, []string{name, kind, value, markFlags(f.Usage)})
	})
	p.table([]string{"flag", "type", "default", "meaning"}, rows)
}
