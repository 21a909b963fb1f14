package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/autoauth"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// Login describes how a job gets the token from which its other tokens descend.
type Login struct {
	Method string // of the agent's auto_auth
	Path   string // of the mount; "": the method's name
	Role   string // its name, or the role ID of approle
	// File or Variable holds the secret ID, the JWT or the token.
	File, Variable string
}

// method returns the login as the agent's configuration has it, with the credential read.
func (l *Login) method(env *process.Env) (*config.Method, error) {
	m := &config.Method{Type: config.MethodType(strings.ToLower(l.Method)), Role: l.Role}
	m.MountPath = "auth/" + strings.TrimPrefix(strings.Trim(cmp.Or(l.Path, string(m.Type)), "/"), "auth/")
	file, hasCredential := l.File, l.File != "" || l.Variable != ""
	switch m.Type {
	case config.AppRole:
		m.RoleID = l.Role
	case config.Kubernetes:
		if !hasCredential {
			file = config.ServiceAccountToken
		}
	case config.Cert, config.JWT, config.TokenFile:
	default:
		return nil, fmt.Errorf("-login=%s: want approle, cert, jwt, kubernetes or token_file", l.Method)
	}
	switch {
	case l.File != "" && l.Variable != "":
		return nil, errors.New("-login-file and -login-env exclude each other")
	case l.Role == "" && (m.Type == config.AppRole || m.Type == config.Kubernetes):
		return nil, fmt.Errorf("-login=%s needs -login-role", m.Type)
	case !hasCredential && (m.Type == config.JWT || m.Type == config.TokenFile):
		return nil, fmt.Errorf("-login=%s needs -login-file or -login-env", m.Type)
	case hasCredential && m.Type == config.Cert:
		return nil, errors.New("-login=cert takes its credential from -client-cert and -client-key")
	case m.Type == config.TokenFile && l.Role+l.Path != "":
		return nil, errors.New("-login=token_file takes no -login-role or -login-path")
	}
	var err error
	m.Credential.Value, err = readCredential(env, file, l.Variable)
	return m, err
}

// readCredential prints neither argument, because a user may have put the credential itself there.
func readCredential(env *process.Env, file, variable string) (string, error) {
	switch {
	case variable != "":
		if text := strings.TrimSpace(env.Getenv(variable)); text != "" {
			return text, nil
		}
		return "", errors.New("the variable of -login-env is unset or empty: the flag takes its name, without $")
	case file != "":
		text, err := textfile.Read(file)
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok && file != config.ServiceAccountToken {
			err = pathErr.Err
		}
		if text = strings.TrimSpace(text); err == nil && text == "" {
			err = errors.New("it is empty")
		}
		if err != nil {
			return "", fmt.Errorf("cannot read the file of -login-file: %w", err)
		}
		return text, nil
	}
	return "", nil
}

// logIn returns the token of a login, and keeps it alive until close.
func (j *Job) logIn(ctx context.Context, m *config.Method) (*holder, error) {
	var terms tokenTerms
	via := transport{client: j.Caller.ForPreparation(), onToken: func(t tokenTerms) { terms = t }}
	via.client.Token = ""
	c, err := via.vaultClient()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	secret, err := autoauth.LogIn(ctx, m, c)
	if err != nil {
		return nil, process.Exit(2, fmt.Errorf("error logging in with %s: %w", m.Type, err))
	}
	h := newHolder(ctx, j, "the login's token", secret.Auth)
	borrowed := m.Type == config.TokenFile
	h.kept, h.metered, h.outlives = borrowed || secret.Auth.Accessor == "", terms.Uses > 0, true
	if h.metered {
		h.fitLifetime(ctx, secret, began)
		return h, nil
	}
	if !borrowed {
		if err := h.checkIdentity(ctx); err != nil {
			h.discard(h.client) // an agent's token may be allowed to revoke it
			return nil, err
		}
	}
	via = transport{}
	if secret = h.fitLifetime(ctx, secret, began); secret.Auth.Renewable && !borrowed {
		via.increment = j.TTL
	}
	if err := h.keepAlive(h.name, secret, via); err != nil {
		h.close()
		return nil, err
	}
	return h, nil
}

// mayCreateTokens reports false if the login's token certainly cannot have a child.
func (h *holder) mayCreateTokens(ctx context.Context) bool {
	if h.metered || h.auth.Accessor == "" {
		return false
	}
	allowed, err := h.may(ctx, createPath)
	return allowed || err != nil
}
