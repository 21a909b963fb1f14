package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/agent"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newAgent(env *process.Env) *cobra.Command {
	var connection client.ConnectionFlags
	o := agent.Options{DefaultAddress: client.DefaultAddress, LoadTLS: connection.TLSConfig}
	c := &cobra.Command{
		Use: "agent", Short: "Keep an application's token and secrets current", Args: cobra.NoArgs,
		Long: "Log in for an application, keep its token and leases alive, and deliver them in files, in variables or " +
			"through a listener. The configuration files are those of Vault's agent. " +
			"Flags override environment variables, which override the files.",
		Example: "  grove agent -config=/etc/grove/agent.hcl",
	}
	connection.Register(c)
	f := c.Flags()
	f.StringArrayVar(&o.ConfigPaths, "config", nil,
		"configuration file in HCL or JSON, or a folder of them; repeatable; also GROVE_AGENT_CONFIG_PATH")
	exit := f.Bool("exit-after-auth", false, "exit when all sinks and templates are written")
	f.StringVar(&o.LogLevel, "log-level", "", "trace, debug, info, warn or error; also GROVE_LOG_LEVEL or VAULT_LOG_LEVEL")
	f.StringVar(&o.LogFormat, "log-format", "", "standard or json; also GROVE_LOG_FORMAT or VAULT_LOG_FORMAT")
	f.StringVar(&o.LogFile.Path, "log-file", "", "also write the log to this file")
	f.Int64Var(&o.LogFile.MaxBytes, "log-rotate-bytes", 0, "rotate the log file at this size")
	f.DurationVar(&o.LogFile.MaxAge, "log-rotate-duration", 0, "rotate the log file after this time (default 24h)")
	f.IntVar(&o.LogFile.MaxFiles, "log-rotate-max-files", 0, "number of rotated log files to keep (default all)")
	f.StringVar(&o.Namespace, "namespace", "", "only root is accepted, because Grove has no namespaces")
	f.Lookup("namespace").Hidden = true
	c.RunE = func(c *cobra.Command, _ []string) error {
		if path := env.Setting("", "AGENT_CONFIG_PATH"); path != "" && len(o.ConfigPaths) == 0 {
			o.ConfigPaths = []string{path}
		}
		if len(o.ConfigPaths) == 0 {
			return errors.New("name a configuration with -config=FILE; `grove run` needs no file")
		}
		if o.Address = connection.Address; f.Changed("exit-after-auth") {
			o.ExitAfterAuth = exit
		}
		return agent.Run(c.Context(), env, o)
	}
	return c
}
