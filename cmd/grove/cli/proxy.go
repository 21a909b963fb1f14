package cli

import (
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/internal/agent"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newProxy(env *process.Env) *cobra.Command {
	return withAgentFlags(env, agent.Options{IsProxy: true}, "PROXY_CONFIG_PATH", &cobra.Command{
		Use: "proxy", Short: "Forward an application's requests, and add its token", Args: cobra.NoArgs,
		Long: "Log in for an application, and forward its requests to the server with that token. " +
			"The proxy is an agent without templates. The configuration files are those of Vault's proxy. " +
			"Flags override environment variables, which override the files.",
		Example: "  grove proxy -config=/etc/grove/proxy.hcl",
	})
}
