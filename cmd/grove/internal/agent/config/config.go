// Package config reads the configuration files of Vault's agent and proxy, in HCL or JSON.
//
// Every option is applied or named: in a warning if the agent is safe without it, and otherwise in
// an error.
package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/logfile"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/internal/configtext"
)

// Program names the command that reads the files.
type Program string

// The proxy is an agent without templates, and with its own names for routes and a few options.
const (
	AgentProgram Program = "agent"
	ProxyProgram Program = "proxy"
)

// Config is the content of all files, with the defaults filled in.
type Config struct {
	// Variables holds the options that an environment variable overrides, by its name without VAULT_.
	Variables      map[string]string
	Namespace      string // of the templates and the sinks; see SetNamespace
	Retries        int
	NoKeepAlives   bool
	ExitAfterAuth  bool
	ExitIsDisputed bool // ExitAfterAuth holds although a later file says false
	PIDFile        string
	LogFile        logfile.Config

	Method    *Method // nil without auto_auth
	Sinks     []Sink
	Rendering Rendering
	Exec      *Exec // nil without exec
	Proxy     Proxy

	Warnings []string
}

const defaultRetries = 12

const noEffectInVault = "it has no effect in Vault's agent either"

// Load reads files, and the .hcl and .json files of folders. Templates and listeners add up. Any other
// block or option of a later file replaces that of an earlier one, except for connectionOptions. address is
// the one that a flag or a variable names, or "".
func Load(program Program, paths []string, address string) (*Config, error) {
	var files []file
	var warnings []string
	for _, path := range paths {
		for _, name := range filesAt(path) {
			text, err := textfile.Read(name)
			if err != nil {
				return nil, err
			}
			items, textWarnings, err := configtext.ParseConfig(text, parse)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			for _, w := range textWarnings {
				warnings = append(warnings, name+":"+w)
			}
			files = append(files, file{name, items})
		}
	}
	c, err := decode(program, files, address)
	if err != nil { // a warning may name the cause
		return nil, errors.New(strings.Join(append([]string{err.Error()}, warnings...), "\n"))
	}
	c.Warnings = append(warnings, c.Warnings...)
	return c, nil
}

func filesAt(path string) (files []string) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return []string{path} // a file, or reading it reports the error
	}
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); !e.IsDir() && e.Name()[0] != '.' && (ext == ".hcl" || ext == ".json") {
			files = append(files, filepath.Join(path, e.Name()))
		}
	}
	return files
}

func decode(program Program, files []file, address string) (*Config, error) {
	var found findings
	writtenToken, writtenExit := writtenTokenOption(program, files), lastValueInFiles(files, "exit_after_auth")
	root := found.mergeFiles(program, files, address)
	if program == ProxyProgram {
		root.ignore("only `grove agent` renders templates and starts programs",
			"template", "templates", "template_config", "env_template", "exec")
	}
	c := &Config{
		Variables: map[string]string{
			"LOG_LEVEL": root.text("log_level"), "LOG_FORMAT": root.text("log_format"),
		},
		NoKeepAlives:  len(root.allNames("disable_keep_alives", "disable_idle_connections")) > 0,
		ExitAfterAuth: root.boolean("exit_after_auth", false),
		PIDFile:       root.text("pid_file"),
		LogFile: logfile.Config{
			Path: root.text("log_file"), MaxBytes: int64(root.integer("log_rotate_bytes")),
			MaxAge: root.duration("log_rotate_duration", 0), MaxFiles: root.integer("log_rotate_max_files"),
		},
		Rendering: decodeRendering(root),
		Exec:      decodeExec(root),
		Proxy:     decodeProxy(root, program),
	}
	c.decodeServer(root.merged("vault"))
	if root.has("auto_auth") {
		c.Method, c.Sinks = decodeAutoAuth(root.merged("auto_auth"), &c.Rendering)
	}
	root.ignore("the agent has no metrics", "telemetry")
	root.ignore(noEffectInVault, "disable_mlock", "default_max_request_duration", "cluster_name")
	root.ignore("it belongs in the block auto_auth", "sink", "sinks")
	if err := errors.Join(found.errors...); err != nil {
		return nil, err
	}
	if exits, _ := strconv.ParseBool(writtenExit); !exits {
		c.ExitIsDisputed = c.ExitAfterAuth
	}
	c.settleTokenOption(root, writtenToken)
	found.warnOfUnread()
	c.Warnings = found.warnings
	if err := c.validate(); err != nil { // a warning may name the cause
		return nil, errors.New(strings.Join(append([]string{err.Error()}, c.Warnings...), "\n"))
	}
	return c, nil
}

func (c *Config) decodeServer(b *block) {
	for option, variable := range map[string]string{
		"address": "ADDR", "ca_cert": "CACERT", "ca_path": "CAPATH", "client_cert": "CLIENT_CERT",
		"client_key": "CLIENT_KEY", "tls_server_name": "TLS_SERVER_NAME",
	} {
		c.Variables[variable] = b.text(option)
	}
	c.Variables["SKIP_VERIFY"] = strconv.FormatBool(b.boolean("tls_skip_verify", false))
	c.Namespace = b.text("namespace")
	c.Retries = max(cmp.Or(b.merged("retry").integer("num_retries"), defaultRetries), 0)
}

// SetNamespace settles the namespaces of the agent and of its login. override, from a flag or a variable, replaces
// both. Otherwise each of the options vault.namespace and auto_auth.method.namespace stands in for the other.
func (c *Config) SetNamespace(override string) {
	login := cmp.Or(c.Method, &Method{})
	own, ofLogin := cmp.Or(override, c.Namespace, login.Namespace), cmp.Or(override, login.Namespace, c.Namespace)
	c.Namespace, login.Namespace = process.NamespacePath(own), process.NamespacePath(ofLogin)
}

// needsToken reports whether the agent itself uses its token.
func (c *Config) needsToken() bool {
	return len(c.Rendering.Templates) > 0 || c.Exec != nil || c.Proxy.AddsToken
}

func (c *Config) validate() error {
	needsToken := c.needsToken()
	wraps := c.Method != nil && c.Method.WrapTTL > 0
	switch {
	case c.Method == nil && needsToken:
		return errors.New("templates, exec and use_auto_auth_token need the block auto_auth")
	case c.Method == nil && len(c.Proxy.Listeners) == 0:
		return errors.New("the configuration has neither auto_auth nor a listener")
	case c.Method != nil && !needsToken && len(c.Sinks) == 0:
		return errors.New("auto_auth needs a sink inside of its block, a template, or use_auto_auth_token")
	case wraps && (needsToken || len(c.Sinks) != 1 || c.Sinks[0].WrapTTL > 0):
		return errors.New("auto_auth.method.wrap_ttl hides the token from the agent, so it allows only one sink " +
			"without wrap_ttl, and no templates or use_auto_auth_token: set wrap_ttl on the sink instead")
	}
	for _, t := range c.Rendering.Templates {
		if t.Variable != "" && c.Exec == nil {
			return errors.New("env_template needs the block exec")
		}
	}
	return nil
}
