package agent

import (
	"context"
	"fmt"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/autoauth"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/render"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// fillSink writes each token to a sink. A file that has never been writable stops the agent, because
// its configuration is wrong. All other failures are retried.
func (a *agent) fillSink(ctx context.Context, sink config.Sink, delivered func()) error {
	hasWorked := false
	return a.token.forEach(ctx, func(ctx context.Context, token string) error {
		for retry := 0; ; retry++ {
			content, err := a.sinkContent(ctx, sink, token)
			if err == nil {
				if _, err = render.WriteFile(sink.File, []byte(content)); err != nil && !hasWorked {
					return fmt.Errorf("sink %w", err)
				}
			}
			if err == nil {
				hasWorked = true
				a.log.Info("token written", "path", sink.Path)
				delivered()
				return nil
			}
			a.log.Error("cannot write the token", "path", sink.Path, "error", err)
			if !keepalive.Pause(ctx, upstream.Backoff(retry, a.Method.MinBackoff, a.Method.MaxBackoff)) {
				return nil
			}
		}
	})
}

func (a *agent) sinkContent(ctx context.Context, sink config.Sink, token string) (string, error) {
	if sink.WrapTTL == 0 {
		return token, nil
	}
	return autoauth.Wrap(ctx, a.server, token, sink.WrapTTL)
}
