package agent

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/autoauth"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/render"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
	"github.com/tokengrove/grove/internal/fileowner"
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
				if err = a.writeSink(sink, content, !hasWorked); err != nil && !hasWorked {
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

// writeSink replaces the file, and warns if an application may have lost its access to it.
func (a *agent) writeSink(sink config.Sink, content string, isFirst bool) error {
	before, hadFile := regularFile(sink.Path)
	if err := render.CreateFile(sink.File, []byte(content)); err != nil {
		return err
	}
	after, isFile := regularFile(sink.Path)
	if !isFile {
		return nil
	}
	var earlierMode fs.FileMode
	if hadFile {
		earlierMode = before.Mode()
		a.warnOfNewOwner(sink, before, after)
	}
	if isFirst {
		a.warnOfUmask(sink, earlierMode, after.Mode())
	}
	return nil
}

func regularFile(path string) (fs.FileInfo, bool) {
	info, err := os.Stat(path)
	return info, err == nil && info.Mode().IsRegular()
}

func (a *agent) warnOfNewOwner(sink config.Sink, before, after fs.FileInfo) {
	const groupRead = 0o040
	oldUser, oldGroup := fileowner.Of(before)
	newUser, newGroup := fileowner.Of(after)
	var needsRoot string
	if newUser != 0 {
		needsRoot = ", and run the agent as root or with CAP_CHOWN"
	}
	if sink.User == "" && oldUser != newUser {
		a.log.Warn(fmt.Sprintf("a sink has replaced another user's file: to keep that user, write owner = %d in its config%s",
			oldUser, needsRoot), "path", sink.Path)
	}
	if sink.Group == "" && oldGroup != newGroup && sink.Mode&groupRead != 0 {
		a.log.Warn(fmt.Sprintf("a sink has replaced another group's file: to keep that group, write group = %d in its config, "+
			"which the agent can apply as root or as a member", oldGroup), "path", sink.Path)
	}
}

// warnOfUmask names a umask that allows the sink's mode. The default mode counts only if a group is meant
// to read the file, or could read the earlier one.
func (a *agent) warnOfUmask(sink config.Sink, earlierMode, mode fs.FileMode) {
	wanted := sink.Mode.Perm()
	lost := wanted &^ mode
	if !sink.SetsMode && sink.Group == "" {
		lost &= earlierMode
	}
	if lost == 0 {
		return
	}
	searchable := (wanted & 0o444) >> 2 // the readers must be able to enter new folders
	umask := 0o077 &^ (wanted | searchable)
	a.log.Warn(fmt.Sprintf("the umask narrows the mode of a sink: to get %04o, start the agent with umask %04o "+
		"(UMask=%04[2]o in systemd), which its commands inherit", wanted, umask), "path", sink.Path, "mode", fmt.Sprintf("%#o", mode.Perm()))
}

func (a *agent) sinkContent(ctx context.Context, sink config.Sink, token string) (string, error) {
	if sink.WrapTTL == 0 {
		return token, nil
	}
	return autoauth.Wrap(ctx, a.server, token, sink.WrapTTL)
}
