package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// maxCreatedTokens bounds the memory of the command, which prints the tokens at its end.
const maxCreatedTokens = 100_000

// createTokens sends the same creation count times. After a failure, it still prints the tokens that exist.
func (s *session) createTokens(count int, path string, body map[string]any) error {
	switch {
	case count < 1 || count > maxCreatedTokens:
		return fmt.Errorf("-count=%d: want 1 to %d", count, maxCreatedTokens)
	case body["id"] != nil:
		return errors.New("-count cannot be combined with -id, because each token needs its own value")
	case s.client.PrintsOnly():
		return errors.New("-count sends several requests, so omit it to print the request for one token")
	}
	if err := output.CheckTokenField(s.print.Field); err != nil {
		return err
	}
	var created []*client.Response
	var failure error
	for len(created) < count && failure == nil {
		var more []*client.Response
		more, failure = s.client.Repeat(s.ctx, count-len(created), path, body)
		created = append(created, more...)
	}
	if len(created) > 0 {
		err := errors.Join(s.print.Warnings(created[0].Fields), s.print.Advice(created[0].Advice), s.print.NewTokens(created))
		failure = cmp.Or(failure, err)
	}
	if failure != nil {
		return process.Exit(2, fmt.Errorf("error creating tokens, after %d of %d: %w", len(created), count, failure))
	}
	return nil
}
