package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newMonitor(env *process.Env) *cobra.Command {
	var level, format string
	c := clientCommand(env, "monitor", "Follow the log of a node", cobra.NoArgs, func(s *session, _ []string) error {
		log, err := s.client.Download(s.ctx, "sys/monitor", queryOf(map[string]string{"log_level": level, "log_format": format}))
		if err != nil {
			return fmt.Errorf("error following the log: %w", err)
		}
		defer log.Close()
		return s.printLog(log)
	})
	c.Long = "Print the log of the node at -address as it is written, until you press Ctrl-C. The level does not depend " +
		"on that of the node's own log. The command works without a quorum. The token needs read and sudo on sys/monitor."
	c.Flags().StringVar(&level, "log-level", "info", "trace, debug, info, warn or error")
	c.Flags().StringVar(&format, "log-format", "standard", "standard or json")
	return c
}

// printLog copies lines until the stream or the command ends.
func (s *session) printLog(log io.Reader) error {
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadString('\n')
		switch {
		case s.ctx.Err() != nil:
			return nil
		case errors.Is(err, io.EOF):
			return process.Exit(2, errors.New("the node has ended the stream: it stops, or the token has lost its permission"))
		case err != nil:
			return process.Exit(2, fmt.Errorf("the connection to the node is lost: %w", err))
		}
		if _, err := fmt.Fprintln(s.env.Stdout, output.EscapeControls(strings.TrimSuffix(line, "\n"))); err != nil {
			return err
		}
	}
}
