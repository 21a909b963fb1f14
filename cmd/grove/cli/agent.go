package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/agent"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newAgent(env *process.Env) *cobra.Command {
	return withAgentFlags(env, agent.Options{}, "AGENT_CONFIG_PATH", &cobra.Command{
		Use: "agent", Short: "Keep an application's token and secrets current", Args: cobra.NoArgs,
		Long: "Log in for an application, keep its token and leases alive, and deliver them in files, in variables or " +
			"through a listener. The configuration files are those of Vault's agent. " +
			"Flags override environment variables, which override the files.",
		Example: "  grove agent -config=/etc/grove/agent.hcl",
	})
}

// withAgentFlags completes the command of the agent or the proxy.
func withAgentFlags(env *process.Env, o agent.Options, configVariable string, c *cobra.Command) *cobra.Command {
	var connection client.ConnectionFlags
	connection.Register(c)
	f := c.Flags()
	f.StringArrayVar(&o.ConfigPaths, "config", nil,
		"configuration file in HCL or JSON, or a folder of them; repeatable; also GROVE_"+configVariable)
	f.StringVar(&o.Namespace, "namespace", "", "namespace of the login and the secrets; also GROVE_NAMESPACE or VAULT_NAMESPACE")
	exit := f.Bool("exit-after-auth", false, "exit when all files are written")
	headers := f.StringArray("header", nil, "NAME=VALUE of a header for every request to the server; repeatable")
	registerAgentLogFlags(f, &o)
	registerHiddenAgentFlags(f, &o)
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		if path := env.Setting("", configVariable); path != "" && len(o.ConfigPaths) == 0 {
			o.ConfigPaths = []string{path}
		}
		if len(o.ConfigPaths) == 0 {
			return errors.New("name a configuration with -config=FILE; `grove run` needs no file")
		}
		if o.Address = connection.Address; f.Changed("exit-after-auth") {
			o.ExitAfterAuth = exit
		}
		if o.Header, err = parseAgentHeaders(*headers); err != nil {
			return err
		}
		if text := f.Lookup("log-rotate-duration").Value.String(); text != "" {
			if o.LogFile.MaxAge, err = process.ParseDuration(text); err != nil {
				return fmt.Errorf("-log-rotate-duration=%q: want a duration such as 24h", text)
			}
		}
		o.DefaultAddress, o.LoadTLS = client.DefaultAddress, new(client.ConnectionFlags).TLSConfig
		o.Variables, o.Warnings = changedAgentFlags(f)
		return agent.Run(c.Context(), env, o)
	}
	return c
}

func registerAgentLogFlags(f *pflag.FlagSet, o *agent.Options) {
	f.StringVar(&o.LogLevel, "log-level", "", "trace, debug, info, warn or error; also GROVE_LOG_LEVEL or VAULT_LOG_LEVEL")
	f.StringVar(&o.LogFormat, "log-format", "", "standard or json; also GROVE_LOG_FORMAT or VAULT_LOG_FORMAT")
	f.StringVar(&o.LogFile.Path, "log-file", "", "also write the log to this file")
	f.Int64Var(&o.LogFile.MaxBytes, "log-rotate-bytes", 0, "rotate the log file at this size")
	f.String("log-rotate-duration", "", "rotate the log file after this `duration` (default 24h)")
	f.IntVar(&o.LogFile.MaxFiles, "log-rotate-max-files", 0, "number of rotated log files to keep (default all)")
}

const unusedByAgent = "accepted as by Vault's agent, and ignored"

func registerHiddenAgentFlags(f *pflag.FlagSet, o *agent.Options) {
	hidden := pflag.NewFlagSet("", pflag.ContinueOnError)
	hidden.BoolVar(&o.LogsToStdout, "combine-logs", false, "write the log to standard output")
	hidden.BoolVar(&o.OnlyVerifies, "test-verify-only", false, "exit after reading the configuration")
	hidden.StringVar(&o.Namespace, "ns", "", "the same as -namespace")
	hidden.Bool("disable-redirects", false, "the agent never follows a redirect")
	hidden.Bool("non-interactive", false, "the agent never prompts")
	hidden.Bool("policy-override", false, unusedByAgent)
	for _, name := range []string{"agent-address", "mfa", "unlock-key", "wrap-ttl"} {
		hidden.String(name, "", unusedByAgent)
	}
	hidden.VisitAll(func(flag *pflag.Flag) { flag.Hidden = true })
	f.AddFlagSet(hidden)
}

// changedAgentFlags returns the flags for TLS as variables, so that -tls-skip-verify=false overrides a file.
func changedAgentFlags(f *pflag.FlagSet) (variables map[string]string, warnings []string) {
	names := map[string]string{
		"ca-cert": "CACERT", "ca-path": "CAPATH", "client-cert": "CLIENT_CERT", "client-key": "CLIENT_KEY",
		"tls-server-name": "TLS_SERVER_NAME", "tls-skip-verify": "SKIP_VERIFY",
	}
	variables = map[string]string{}
	f.Visit(func(flag *pflag.Flag) {
		if name, ok := names[flag.Name]; ok {
			variables[name] = flag.Value.String()
		} else if flag.Usage == unusedByAgent {
			warnings = append(warnings, "-"+flag.Name+": the agent ignores this flag")
		}
	})
	return variables, warnings
}

func parseAgentHeaders(pairs []string) (http.Header, error) {
	header := http.Header{}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if name = strings.TrimSpace(name); !ok || name == "" || strings.HasPrefix(strings.ToLower(name), "x-vault-") {
			return nil, errors.New("-header: want NAME=VALUE, with a name that does not start with X-Vault-")
		}
		header.Add(name, strings.TrimSpace(value))
	}
	return header, nil
}
