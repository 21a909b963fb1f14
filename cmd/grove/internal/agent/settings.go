package agent

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/logfile"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// Options hold the flags. A flag overrides the environment, which overrides the files.
type Options struct {
	IsProxy                 bool // runs as `grove proxy`
	ConfigPaths             []string
	Address, DefaultAddress string
	Namespace               string
	ExitAfterAuth           *bool // nil: as in the files
	LogLevel, LogFormat     string
	LogFile                 logfile.Config
	LogsToStdout            bool
	OnlyVerifies            bool        // ends after reading the configuration
	Header                  http.Header // for every request to the server
	Warnings                []string
	// Variables holds the flags for TLS, by the name of their variable without VAULT_.
	Variables map[string]string
	// LoadTLS reads the TLS files that the variables of env name.
	LoadTLS func(env *process.Env) (*tls.Config, error)
}

// settings are the files with the flags and the environment applied.
type settings struct {
	*config.Config
	env      *process.Env // in which the options of the files stand in for unset variables
	guestEnv *process.Env // without the certificate of the method cert
	address  string
	logLevel hclog.Level
	logJSON  bool
}

func loadSettings(env *process.Env, o Options) (*settings, error) {
	program := config.AgentProgram
	if o.IsProxy {
		program = config.ProxyProgram
	}
	c, err := config.Load(program, o.ConfigPaths, env.Setting(o.Address, "ADDR"))
	if err != nil {
		return nil, err
	}
	login := cmp.Or(c.Method, &config.Method{}).Variables
	s := &settings{Config: c, guestEnv: layered(env, o.Variables, c.Variables)}
	s.guestEnv = layered(s.guestEnv, map[string]string{"CACERT": login["CACERT"]}, nil)
	s.env = layered(s.guestEnv, login, nil)
	s.Warnings = append(s.Warnings, o.Warnings...)
	s.applyTransportVariables()
	s.address = cmp.Or(s.env.Setting(o.Address, "ADDR"), o.DefaultAddress)
	s.ExitAfterAuth = *cmp.Or(o.ExitAfterAuth, &c.ExitAfterAuth)
	if c.ExitIsDisputed && o.ExitAfterAuth == nil {
		s.Warnings = append(s.Warnings, "exit_after_auth: a later file's false does not undo an earlier true: "+
			"to keep the agent running, start it with -exit-after-auth=false")
	}
	if text := env.Setting("", "MAX_RETRIES"); text != "" {
		if s.Retries, err = strconv.Atoi(text); err != nil {
			return nil, fmt.Errorf("MAX_RETRIES=%q: want a number", text)
		}
	}
	for _, t := range c.Rendering.Templates {
		if _, err := os.Stat(t.Source); t.Source != "" && err != nil {
			return nil, fmt.Errorf("template.source: %w", err)
		}
	}
	c.SetNamespace(env.Setting(o.Namespace, "NAMESPACE"))
	return s, s.applyLogOptions(o)
}

// layered returns an environment in which overrides win over the variables, and defaults stand in for
// unset ones. It relies on Setting, which asks for GROVE_ first and for VAULT_ last.
func layered(env *process.Env, overrides, defaults map[string]string) *process.Env {
	find := func(values map[string]string, prefix, name string) string {
		if name, ok := strings.CutPrefix(name, prefix); ok {
			return values[name]
		}
		return ""
	}
	result := new(*env)
	result.Getenv = func(name string) string {
		return cmp.Or(find(overrides, "GROVE_", name), env.Getenv(name), find(defaults, "VAULT_", name))
	}
	return result
}

func (s *settings) applyTransportVariables() {
	subsystems := s.env.Setting("", "AGENT_DISABLE_KEEP_ALIVES") + s.env.Setting("", "AGENT_DISABLE_IDLE_CONNECTIONS")
	if s.Proxy.Program == config.ProxyProgram {
		subsystems = s.env.Setting("", "PROXY_DISABLE_KEEP_ALIVES") + s.env.Setting("", "PROXY_DISABLE_IDLE_CONNECTIONS")
	}
	s.NoKeepAlives = s.NoKeepAlives || subsystems != ""
	for _, name := range []string{"RATE_LIMIT", "SRV_LOOKUP", "WRAP_TTL", "MFA"} {
		if s.env.Setting("", name) != "" {
			s.Warnings = append(s.Warnings, "VAULT_"+name+": the agent ignores this variable")
		}
	}
}

func (s *settings) applyLogOptions(o Options) error {
	level := strings.ToLower(strings.TrimSpace(s.env.Setting(o.LogLevel, "LOG_LEVEL")))
	aliases := map[string]string{"": "info", "notice": "info", "warning": "warn", "err": "error"}
	if s.logLevel = hclog.LevelFromString(cmp.Or(aliases[level], level)); s.logLevel == hclog.NoLevel {
		return fmt.Errorf("log level %q: want trace, debug, info, warn or error", level)
	}
	format := strings.ToLower(cmp.Or(s.env.Setting(o.LogFormat, "LOG_FORMAT"), "standard"))
	if s.logJSON = format == "json"; !s.logJSON && format != "standard" {
		return fmt.Errorf("log format %q: want standard or json", format)
	}
	flags, file := o.LogFile, s.LogFile
	s.LogFile = logfile.Config{
		Path: cmp.Or(flags.Path, file.Path), MaxBytes: cmp.Or(flags.MaxBytes, file.MaxBytes),
		MaxAge: cmp.Or(flags.MaxAge, file.MaxAge), MaxFiles: cmp.Or(flags.MaxFiles, file.MaxFiles),
	}
	if info, err := os.Stat(s.LogFile.Path); err == nil && info.IsDir() || strings.HasSuffix(s.LogFile.Path, "/") {
		s.LogFile.Path = filepath.Join(s.LogFile.Path, string(s.Proxy.Program)+".log")
	}
	return nil
}

func (s *settings) connect(o Options, log hclog.Logger) (*upstream.Server, error) {
	text := cmp.Or(s.env.Setting("", "CLIENT_TIMEOUT"), "60s")
	timeout, err := process.ParseDuration(text)
	if err != nil || timeout < 0 {
		return nil, fmt.Errorf("CLIENT_TIMEOUT=%q: want a duration, for example 60s", text)
	}
	c := upstream.Config{
		Address: s.address, Proxy: s.env.Setting(s.env.Setting("", "PROXY_ADDR"), "HTTP_PROXY"),
		Timeout: timeout, NoKeepAlives: s.NoKeepAlives, Header: o.Header, Namespace: s.Namespace, Log: log,
		LoadTLS: func() (*tls.Config, error) { return o.LoadTLS(s.guestEnv) },
	}
	if s.Method == nil || s.Method.Variables["CLIENT_CERT"]+s.Method.Variables["CLIENT_KEY"] == "" {
		return upstream.New(c)
	}
	if s.guestEnv.Setting("", "CLIENT_CERT") == "" || s.guestEnv.Setting("", "CLIENT_KEY") == "" {
		c.LoadTLS = func() (*tls.Config, error) { // half of a pair belongs to the method
			t, err := o.LoadTLS(s.env)
			if err == nil {
				t.Certificates = nil
			}
			return t, err
		}
	}
	if c.Guest, err = upstream.New(c); err != nil {
		return nil, err
	}
	c.LoadTLS = func() (*tls.Config, error) { return o.LoadTLS(s.env) }
	if s.Method.KeepsCertificate {
		c.LoadTLS = keepFirstTLS(c.LoadTLS, log)
	}
	return upstream.New(c)
}

// keepFirstTLS returns a function that repeats the first result of load. It warns once of a new certificate.
func keepFirstTLS(load func() (*tls.Config, error), log hclog.Logger) func() (*tls.Config, error) {
	first := sync.OnceValues(load)
	warn := sync.OnceFunc(func() {
		log.Warn("the agent does not use its new client certificate: for that, write reload = true in the method's config")
	})
	isSame := func(a, b tls.Certificate) bool { return slices.EqualFunc(a.Certificate, b.Certificate, bytes.Equal) }
	return func() (*tls.Config, error) {
		kept, err := first()
		if err != nil {
			return nil, err
		}
		if now, err := load(); err == nil && !slices.EqualFunc(kept.Certificates, now.Certificates, isSame) {
			warn()
		}
		return kept.Clone(), nil
	}
}

// connectionVariables tell templates and their commands how to reach the server.
func (s *settings) connectionVariables() []string {
	variables := []string{"VAULT_ADDR=" + s.address, "BAO_ADDR=" + s.address}
	for _, name := range []string{"CACERT", "CAPATH", "CLIENT_CERT", "CLIENT_KEY", "TLS_SERVER_NAME", "SKIP_VERIFY"} {
		if value := s.env.Setting("", name); value != "" && value != "false" {
			variables = append(variables, "VAULT_"+name+"="+value, "BAO_"+name+"="+value)
		}
	}
	if s.Namespace != "" || s.env.Setting("", "NAMESPACE") != "" { // a flag may have overridden the variable
		for _, prefix := range process.VariablePrefixes {
			variables = append(variables, prefix+"NAMESPACE="+s.Namespace)
		}
	}
	return variables
}

// ipv6Advice returns a sentence for a listener on all IPv4 addresses, and otherwise "".
func ipv6Advice(c config.Listener) string {
	port, isWildcard := strings.CutPrefix(c.Address, "0.0.0.0:")
	if !isWildcard || c.Network != "tcp" {
		return ""
	}
	return fmt.Sprintf(`%s takes only IPv4: for IPv6 too, write address = "[::]:%s"`, c.Address, port)
}

// isAddressOf reports whether the URL of a server leads to a listener. It resolves no names.
func isAddressOf(address string, listener net.Addr) bool {
	tcp, ok := listener.(*net.TCPAddr)
	if !ok {
		return address == "unix://"+listener.String()
	}
	u, err := url.Parse(address)
	if err != nil || u.Port() != strconv.Itoa(tcp.Port) {
		return false
	}
	ip := net.ParseIP(u.Hostname())
	if u.Hostname() == "localhost" || ip.IsUnspecified() {
		ip = net.IPv4(127, 0, 0, 1)
	}
	return ip.Equal(tcp.IP) || ip.IsLoopback() && tcp.IP.IsUnspecified()
}
