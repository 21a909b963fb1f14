package autoauth

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

var errNewCredential = errors.New("there is a new credential")

// watchCredential rereads a JWT or a certificate between two logins, which also removes a JWT's file. It
// returns when ctx ends or, with enable_reauth_on_new_credentials, when the credential has changed. It
// must not run during a login.
func (a *Authenticator) watchCredential(ctx context.Context) error {
	if a.method.ReadPeriod == 0 {
		<-ctx.Done()
		return ctx.Err()
	}
	source := a.method.Credential
	if a.method.Type == config.Cert {
		if source = a.certificateFile(); a.credentials[source.Path] == "" {
			_, _ = a.readCredential(source) // a restored token has had no login
		}
	}
	for keepalive.Pause(ctx, a.method.ReadPeriod) {
		last := a.credentials[source.Path]
		if now, err := a.readCredential(source); err == nil && last != "" && now != last && a.method.FollowsCredential {
			if a.method.Type == config.Cert {
				keepalive.Pause(ctx, time.Second) // until the connections have reread the files
			}
			return errNewCredential
		}
	}
	return ctx.Err()
}

func (a *Authenticator) certificateFile() config.Credential {
	return config.Credential{Path: a.method.Variables["CLIENT_CERT"]}
}
