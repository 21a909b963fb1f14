package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
)

func newEvents(env *process.Env) *cobra.Command {
	var filter, types, after string
	c := clientCommand(env, "events", "Follow the events of tokens, leases and leaders",
		cobra.NoArgs, func(s *session, _ []string) error {
			filter, err := s.withoutTokens(filter)
			if err != nil {
				return err
			}
			return s.client.Subscribe(s.ctx, client.Subscription{
				Query:   queryOf(map[string]string{"filter": filter, "types": types, "after": after}),
				OnEvent: s.printEvent,
				OnState: func(lost error) {
					if lost != nil {
						fmt.Fprintln(env.Stderr, "Reconnecting:", output.SingleLine(lost.Error()))
					} else {
						fmt.Fprintln(env.Stderr, "Waiting for events")
					}
				},
			})
		})
	c.Long = "Print events as they happen; JSON has one event per line. After a lost connection, the command resumes " +
		"where it stopped. It fails if the server no longer has the missed events. On a terminal, " +
		"long lines are cut; a pipe gets them whole."
	c.Flags().StringVar(&filter, "filter", "", filterUsage)
	c.Flags().StringVar(&types, "types", "", "event types, separated by commas (default: all)")
	c.Flags().StringVar(&after, "after", "", "start after this event ID or log index (default: now)")
	return c
}

func (s *session) printEvent(e client.Event) error {
	if !s.print.ForHumans() {
		return s.print.Record(e.Data)
	}
	line, err := view.Event(e.Data, s.print.Width)
	if err != nil {
		return err
	}
	return s.print.Lines(line)
}
