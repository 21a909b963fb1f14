package config

import (
	"cmp"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	ctconfig "github.com/hashicorp/consul-template/config"
)

// Rendering holds the templates and template_config.
type Rendering struct {
	Templates          []Template
	StaticInterval     time.Duration // between two reads of a secret without a lease
	Threshold          float64       // the part of a fixed lifetime after which a secret is replaced
	ExitOnRetryFailure bool
}

// Template produces a file or, for an env_template, a variable.
type Template struct {
	Source, Contents              string
	LeftDelimiter, RightDelimiter string
	ErrorOnMissingKey             bool
	DeniedFunctions               []string
	Sandbox                       string

	Variable    string
	Destination File
	Command     Command
}

// Name returns the destination or the variable.
func (t *Template) Name() string { return cmp.Or(t.Variable, t.Destination.Path) }

// Command runs after a file has changed, unless Args is empty.
type Command struct {
	Args                 []string
	Env                  ctconfig.EnvConfig
	Timeout, KillTimeout time.Duration
	KillSignal           os.Signal
}

// Exec is the program that gets the variables.
type Exec struct {
	Args       []string
	Restarts   bool
	StopSignal os.Signal
}

func decodeRendering(root *block) Rendering {
	b := root.merged("template_config")
	r := Rendering{
		StaticInterval:     b.duration("static_secret_render_interval", 5*time.Minute),
		ExitOnRetryFailure: b.boolean("exit_on_retry_failure", false),
		Threshold:          convert(b, "lease_renewal_threshold", 0.9, "a number above 0 and up to 1", parseFraction),
	}
	b.ignore("the agent reads one secret at a time", "max_connections_per_host")
	for _, t := range root.blocks("template", "templates") {
		for _, t := range t.unwrapLabels() { // Vault disregards a label
			r.Templates = append(r.Templates, decodeFileTemplate(t))
		}
	}
	named := map[string]bool{}
	for _, b := range root.labeled("env_template") {
		t := decodeTemplate(b)
		if t.Variable = b.label; b.label == "" || strings.Contains(b.label, "=") || named[b.label] {
			root.fail("env_template", "got the label %q, want the name of a variable, and each name once", b.label)
		}
		named[b.label] = true
		b.refuseUnread("")
		r.Templates = append(r.Templates, t)
	}
	return r
}

func parseFraction(text string) (float64, error) {
	if f, err := strconv.ParseFloat(text, 64); err == nil && f > 0 && f <= 1 {
		return f, nil
	}
	return 0, strconv.ErrRange
}

func decodeTemplate(b *block) Template {
	t := Template{
		Source: b.text("source"), Contents: b.text("contents"),
		LeftDelimiter: b.text("left_delimiter"), RightDelimiter: b.text("right_delimiter"),
		ErrorOnMissingKey: b.boolean("error_on_missing_key", false),
		DeniedFunctions:   b.list("function_denylist", "function_blacklist"), Sandbox: b.text("sandbox_path"),
	}
	if (t.Source == "") == (t.Contents == "") {
		b.fail("source", "want either source or contents")
	}
	b.ignore("exit_on_retry_failure decides for all templates", "error_fatal")
	return t
}

func decodeFileTemplate(b *block) Template {
	t := decodeTemplate(b)
	t.Destination = File{
		Path: b.required("destination"), Mode: b.mode("perms"),
		User: b.text("user", "uid"), Group: b.text("group", "gid"),
		CreateDirs: b.boolean("create_dest_dirs", true), Backup: b.boolean("backup", false),
	}
	t.Command = decodeCommand(b)
	b.ignore("the agent writes the files together, when it has read all secrets", "wait")
	b.refuseUnread("") // a misspelled perms would expose the file
	return t
}

func decodeCommand(template *block) Command {
	b := template.merged("exec")
	env := b.merged("env")
	c := Command{
		Args:       template.list("command"),
		Timeout:    b.duration("timeout", template.duration("command_timeout", 30*time.Second)),
		KillSignal: b.signal("kill_signal", os.Interrupt), KillTimeout: b.duration("kill_timeout", 5*time.Second),
		Env: ctconfig.EnvConfig{
			Pristine: new(env.boolean("pristine", false)), Custom: env.list("custom"),
			Allowlist: env.list("allowlist", "whitelist"), Denylist: env.list("denylist", "blacklist"),
		},
	}
	if b.has("command") {
		c.Args = b.list("command")
	}
	if len(c.Args) > 0 && strings.TrimSpace(c.Args[0]) == "" {
		c.Args = nil
	}
	return c
}

func decodeExec(root *block) *Exec {
	if !root.has("exec") {
		return nil
	}
	b := root.merged("exec")
	e := &Exec{
		Args: b.list("command"), Restarts: b.choice("restart_on_secret_changes", "always", "never") == "always",
		StopSignal: b.signal("restart_stop_signal", syscall.SIGTERM),
	}
	if len(e.Args) == 0 {
		b.fail("command", "this option is required")
	}
	return e
}
