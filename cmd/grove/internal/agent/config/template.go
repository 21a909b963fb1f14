package config

import (
	"cmp"
	"fmt"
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
	// MinBackoff and MaxBackoff bound the pauses after a failure. They are 0 unless the method sets them.
	MinBackoff, MaxBackoff time.Duration
}

// Template produces a file or, for an env_template, a variable.
type Template struct {
	Source, Contents              string
	LeftDelimiter, RightDelimiter string
	ErrorOnMissingKey             bool
	DeniedFunctions               []string
	Sandbox                       string
	ToleratesErrors               bool // exempts failed evaluations from exit_on_retry_failure

	Variable    string
	Destination File
	Command     Command
	Wait        Wait
}

// Wait delays a changed file until its content has been the same for Min, but at most for Max.
type Wait struct{ Min, Max time.Duration }

// Name returns the destination or the variable.
func (t *Template) Name() string { return cmp.Or(t.Variable, t.Destination.Path) }

// Command runs after a file has changed, unless Args is empty.
type Command struct {
	Args        []string
	Env         ctconfig.EnvConfig
	Timeout     time.Duration // 0: the agent neither waits for the command nor stops it
	KillSignal  os.Signal     // nil: SIGKILL at the timeout
	KillTimeout time.Duration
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
		ErrorOnMissingKey: b.boolean("error_on_missing_key", false), ToleratesErrors: !b.boolean("error_fatal", true),
		DeniedFunctions: b.allNames("function_denylist", "function_blacklist"), Sandbox: b.text("sandbox_path"),
	}
	if (t.Source == "") == (t.Contents == "") {
		b.fail("source", "want either source or contents")
	}
	return t
}

func decodeFileTemplate(b *block) Template {
	t := decodeTemplate(b)
	t.Destination = File{
		Path: b.required("destination"), Mode: b.mode("perms"),
		CreateDirs: b.boolean("create_dest_dirs", true), Backup: b.boolean("backup", false),
	}
	t.Destination.User, t.Destination.Group = decodeOwner(b)
	if t.Destination.Mode == NoPermissions { // for perms, Vault takes zero for the default
		t.Destination.Mode = 0
	}
	t.Command, t.Wait = decodeCommand(b), decodeWait(b)
	b.refuseUnread("") // a misspelled perms would expose the file
	return t
}

// decodeOwner prefers user to uid, and group to gid.
func decodeOwner(template *block) (user, group string) {
	user, group = template.text("user"), template.text("group")
	uid, gid := template.text("uid"), template.text("gid")
	if user != "" && uid != "" && !isSameOwner(user, "", uid, "") {
		template.warn("uid", "ignored, because user names another owner: remove user to apply it")
	}
	if group != "" && gid != "" && !isSameOwner("", group, "", gid) {
		template.warn("gid", "ignored, because group names another group: remove group to apply it")
	}
	return cmp.Or(user, uid), cmp.Or(group, gid)
}

// decodeWait reads a block, or the texts "MIN" and "MIN:MAX".
func decodeWait(template *block) Wait {
	for i, it := range template.items {
		if strings.EqualFold(it.key, "wait") && !it.isBlock {
			least, most, _ := strings.Cut(it.text, ":")
			template.items[i] = item{key: it.key, isBlock: true, items: []item{
				{key: "min", text: strings.TrimSpace(least)}, {key: "max", text: strings.TrimSpace(most)},
			}}
		}
	}
	b := template.last("wait")
	least := b.duration("min", 0)
	w := Wait{Min: least, Max: max(least, b.duration("max", 4*least))}
	if !b.boolean("bool", true) || least == 0 { // bool is consul-template's name for "enabled"
		return Wait{}
	}
	return w
}

const (
	defaultCommandTimeout = 30 * time.Second
	defaultKillTimeout    = 5 * time.Second
)

func decodeCommand(template *block) Command {
	b := template.last("exec")
	env := b.merged("env")
	outerTimeout, setsTimeout := template.durationOrZero("command_timeout", defaultCommandTimeout), b.has("timeout")
	c := Command{
		Args:    template.values("command"),
		Timeout: b.durationOrZero("timeout", outerTimeout),
		Env: ctconfig.EnvConfig{
			Pristine: new(env.boolean("pristine", false)), Custom: env.values("custom"),
			Allowlist: env.names("allowlist", "whitelist"), Denylist: env.allNames("denylist", "blacklist"),
		},
	}
	if b.has("kill_signal") || b.has("kill_timeout") {
		c.KillSignal = b.signal("kill_signal", os.Interrupt)
	}
	c.KillTimeout = b.durationOrZero("kill_timeout", defaultKillTimeout)
	b.ignore(noEffectInVault, "enabled", "reload_signal", "splay")
	if b.has("command") {
		c.Args = b.values("command")
	}
	if len(c.Args) > 0 && strings.TrimSpace(c.Args[0]) == "" {
		c.Args = nil
	}
	const waitAdvice = "with zero, the agent neither waits for the command nor stops it: to make it wait, write %s = %q"
	switch {
	case c.Args == nil:
	case c.Timeout == 0 && setsTimeout:
		b.warn("timeout", fmt.Sprintf(waitAdvice, "timeout", cmp.Or(outerTimeout, defaultCommandTimeout)))
	case c.Timeout == 0:
		template.warn("command_timeout", fmt.Sprintf(waitAdvice, "command_timeout", defaultCommandTimeout))
	case c.KillTimeout == 0:
		b.warn("kill_timeout", fmt.Sprintf("with zero, the command has no time to stop by itself: to give it some, write kill_timeout = %q",
			defaultKillTimeout))
	}
	return c
}

func decodeExec(root *block) *Exec {
	if !root.has("exec") {
		return nil
	}
	b := root.merged("exec")
	e := &Exec{
		Args: b.values("command"), Restarts: b.choice("restart_on_secret_changes", "always", "never") == "always",
		StopSignal: b.signal("restart_stop_signal", syscall.SIGTERM),
	}
	if len(e.Args) == 0 {
		b.fail("command", "this option is required")
	}
	return e
}
