package agent

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/autoauth"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/render"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// maxSinkBackoff keeps the wait short for an application that has yet to write its public key.
const maxSinkBackoff = 3 * time.Second

// fillSink writes each token to a sink. A file that has never been writable stops the agent, because
// its configuration is wrong. All other failures are retried.
func (a *agent) fillSink(ctx context.Context, sink config.Sink, delivered func()) error {
	hasWorked, encryption := false, a.newSinkCipher(sink)
	return a.token.forEach(ctx, func(ctx context.Context, token string) error {
		for retry := 0; ; retry++ {
			content, err := a.sinkContent(ctx, sink, token)
			longestPause := a.Method.MaxBackoff
			if err == nil && encryption != nil {
				content, err = encryption.encrypt(content)
				longestPause = maxSinkBackoff
			}
			if err == nil {
				if err = render.CreateFile(sink.File, []byte(content)); err != nil && !hasWorked {
					return fmt.Errorf("sink %w", err)
				}
			}
			if err == nil {
				if !hasWorked {
					a.warnOfUmask(sink)
				}
				hasWorked = true
				a.log.Info("token written", "path", sink.Path)
				delivered()
				return nil
			}
			a.log.Error("cannot write the token", "path", sink.Path, "error", err)
			if !keepalive.Pause(ctx, upstream.Backoff(retry, a.Method.MinBackoff, longestPause)) {
				return nil
			}
		}
	})
}

// newSinkCipher returns nil for a sink that is not encrypted.
func (a *agent) newSinkCipher(sink config.Sink) *sinkCipher {
	if sink.Encryption == nil {
		return nil
	}
	c := &sinkCipher{Encryption: *sink.Encryption}
	if c.AADVariable != "" {
		if c.AAD = a.env.Getenv(c.AADVariable); c.AAD == "" {
			a.log.Warn("the variable of aad_env_var is empty", "variable", c.AADVariable)
		}
	}
	return c
}

// warnOfUmask explains why an application cannot read a sink whose mode allows it.
func (a *agent) warnOfUmask(sink config.Sink) {
	info, err := os.Lstat(sink.Path)
	if err == nil && info.Mode().IsRegular() && sink.Mode != config.DefaultSinkMode && sink.Mode&^info.Mode()&0o044 != 0 {
		a.log.Warn("the umask narrows the mode of a sink", "path", sink.Path, "mode", fmt.Sprintf("%#o", info.Mode().Perm()))
	}
}

func (a *agent) sinkContent(ctx context.Context, sink config.Sink, token string) (string, error) {
	if sink.WrapTTL == 0 {
		return token, nil
	}
	return autoauth.Wrap(ctx, a.server, token, sink.WrapTTL)
}
