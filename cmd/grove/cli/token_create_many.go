package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// createTokens sends the same creation count times. Only its response has a token, so each response is
// printed before the next request, and an interruption lets the present request finish.
func (s *session) createTokens(count int, path string, body map[string]any) error {
	field := "token"
	if s.client.WrapTTL != "" {
		field = "wrapping_token"
	}
	switch {
	case count < 1:
		return fmt.Errorf("-count=%d: want at least 1", count)
	case body["id"] != nil:
		return errors.New("-count cannot be combined with -id, because each token needs its own value")
	case s.client.HasIdempotencyKey():
		return errors.New("-count cannot be combined with -idempotency-key, which stands for one request")
	case s.client.PrintsOnly():
		return errors.New("-count sends several requests, so omit it to print the request for one token")
	case s.print.Field != "" && s.print.Field != field:
		return fmt.Errorf("-field=%s would not show the tokens: with -count, use -field=%s or none", s.print.Field, field)
	}
	path = strings.TrimRight(path, "/")
	for created := 0; created < count; {
		next := count - created
		if created == 0 {
			next = 1 // shows whether the output works
		}
		more, err := s.client.Repeat(context.WithoutCancel(s.ctx), next, path, body)
		if created == 0 && len(more) > 0 {
			err = errors.Join(err, s.print.Warnings(more[0].Fields), s.print.Advice(more[0].Advice))
		}
		created += len(more)
		if err = errors.Join(err, s.print.NewTokens(more, field)); err == nil && created < count {
			err = s.ctx.Err()
		}
		if err != nil {
			return process.Exit(2, fmt.Errorf("error creating tokens, after %d of %d: %w", created, count, err))
		}
	}
	return nil
}
