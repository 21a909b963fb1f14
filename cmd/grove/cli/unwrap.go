package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newUnwrap(env *process.Env) *cobra.Command {
	return clientCommand(env, "unwrap [TOKEN | -]", "Retrieve a wrapped response; a wrapping token works only once", cobra.MaximumNArgs(1), func(s *session, args []string) error {
		s.client.WrapTTL = "" // VAULT_WRAP_TTL must not wrap the response again
		var body map[string]any
		if len(args) > 0 {
			t, err := s.expand(args[0])
			if err != nil {
				return fmt.Errorf("reading the wrapping token: %w", withoutPath(err))
			}
			if t = strings.TrimSpace(t); s.client.Token == "" {
				s.client.Token = t
			} else if t != s.client.Token {
				body = map[string]any{"token": t}
			}
		}
		a, err := s.put("unwrapping", "sys/wrapping/unwrap", body)
		if err != nil {
			return replaceNotFound(err, "could not find wrapped response")
		}
		return s.print.Response(a)
	})
}
