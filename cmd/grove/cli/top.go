package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/top"
)

func newTop(env *process.Env) *cobra.Command {
	var cfg top.Config
	c := clientCommand(env, "top", "Watch nodes, rates, queues and events",
		cobra.NoArgs, func(s *session, _ []string) (err error) {
			if err := s.client.LoadToken(); err != nil { // a token helper may need the terminal
				return err
			}
			if cfg.Filter, err = s.withoutTokens(cfg.Filter); err != nil {
				return err
			}
			if s.print.Width == 0 || !s.print.ForHumans() {
				return top.PrintOnce(s.ctx, s.client, cfg, s.print)
			}
			return top.Run(s.ctx, s.client, cfg)
		})
	c.Long = "Watch nodes, rates, queues and recent events. Space pauses and q quits. Without a terminal, " +
		"or with -format or -field, the command prints the figures of one interval."
	c.Flags().DurationVar(&cfg.Interval, "interval", time.Second, "time between updates")
	c.Flags().StringVar(&cfg.Filter, "filter", "", "show only the events of these tokens; see grove token list -help")
	return c
}
