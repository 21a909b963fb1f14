package autoauth

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// login returns a response with Auth or, for a method with wrap_ttl, with WrapInfo.
func (a *Authenticator) login(ctx context.Context) (*api.Secret, error) {
	credential, err := a.readCredential(a.method.Credential)
	if err != nil {
		return nil, err
	}
	var body map[string]any
	switch a.method.Type {
	case config.TokenFile:
		return a.adoptToken(ctx, credential)
	case config.Cert:
		_, _ = a.readCredential(a.certificateFile()) // for watchCredential; the connection reports a bad file
		body = map[string]any{"name": a.method.Role}
	case config.JWT, config.Kubernetes:
		body = map[string]any{"role": a.method.Role, "jwt": credential}
	case config.AWS:
		if body, err = a.method.AWS.Body(ctx, a.method.Role); err != nil {
			return nil, err
		}
	case config.AppRole:
		if body, err = a.appRoleBody(ctx, credential); err != nil {
			return nil, err
		}
	}
	client := a.details.Observe(a.server.WrappingClient("", a.method.WrapTTL).WithNamespace(a.method.Namespace))
	secret, err := client.Logical().WriteWithContext(ctx, a.method.MountPath+"/login", body)
	switch wraps := a.method.WrapTTL > 0; {
	case err != nil:
		return nil, err
	case secret == nil, wraps && secret.WrapInfo == nil, !wraps && (secret.Auth == nil || secret.Auth.ClientToken == ""):
		return nil, errors.New("the response has no token: check mount_path, and that the login needs no MFA")
	}
	return secret, nil
}

// client returns a client for the namespace of the login.
func (a *Authenticator) client(token string) *api.Client {
	return a.server.Client(token).WithNamespace(a.method.Namespace)
}

// readCredential returns the content of a file, or its last content if it is now missing or empty.
func (a *Authenticator) readCredential(c config.Credential) (string, error) {
	if c.Path == "" {
		return c.Value, nil
	}
	text, err := textfile.Read(c.Path)
	if text = strings.TrimSpace(text); text == "" && err == nil || errors.Is(err, fs.ErrNotExist) {
		if last := a.credentials[c.Path]; last != "" {
			return last, nil
		}
		if c.Remove {
			option := "remove_secret_id_file_after_reading"
			if a.method.Type == config.JWT {
				option = "remove_jwt_after_reading"
			}
			return "", fmt.Errorf("%s is missing or empty; the agent removes this file unless %s is false", c.Path, option)
		}
		return "", fmt.Errorf("%s is missing or empty", c.Path)
	}
	if err != nil {
		return "", err
	}
	a.credentials[c.Path] = text
	if c.Remove {
		if target, err := filepath.EvalSymlinks(c.Path); err == nil && c.RemoveTarget {
			c.Path = target
		}
		if err := os.Remove(c.Path); err != nil {
			a.log.Warn("cannot remove a credential after reading it", "error", err)
		}
	}
	return text, nil
}

func (a *Authenticator) appRoleBody(ctx context.Context, secretID string) (map[string]any, error) {
	roleID, err := a.readCredential(config.Credential{Path: a.method.RoleIDFile, Value: a.method.RoleID})
	if err != nil {
		return nil, err
	}
	if a.method.WrappingPath != "" {
		if secretID != a.wrappingToken {
			unwrapped, err := a.unwrapSecretID(ctx, secretID)
			if err != nil {
				return nil, fmt.Errorf("unwrapping %s: %w", a.method.Credential.Path, err)
			}
			a.wrappingToken, a.unwrappedID = secretID, unwrapped
		}
		secretID = a.unwrappedID
	}
	return map[string]any{"role_id": roleID, "secret_id": secretID}, nil
}

// unwrapSecretID checks the creation path first, which reveals a secret ID that was wrapped again.
func (a *Authenticator) unwrapSecretID(ctx context.Context, token string) (string, error) {
	info, err := a.client("").Logical().WriteWithContext(ctx, "sys/wrapping/lookup", map[string]any{"token": token})
	if err != nil {
		return "", err
	}
	if got := field(info, "creation_path"); got != a.method.WrappingPath {
		return "", fmt.Errorf("it was wrapped at %q, but secret_id_response_wrapping_path is %q", got, a.method.WrappingPath)
	}
	secret, err := a.client(token).Logical().UnwrapWithContext(ctx, "")
	if err == nil && field(secret, "secret_id") == "" {
		err = errors.New("it holds no secret_id")
	}
	return field(secret, "secret_id"), err
}

func field(s *api.Secret, name string) string {
	if s == nil {
		return ""
	}
	text, _ := s.Data[name].(string)
	return text
}

// adoptToken describes an existing token as a login would.
func (a *Authenticator) adoptToken(ctx context.Context, token string) (*api.Secret, error) {
	info, err := a.details.Observe(a.client(token)).Auth().Token().LookupSelfWithContext(ctx)
	if err != nil {
		return nil, err
	}
	ttl, ttlErr := info.TokenTTL()
	renewable, err := info.TokenIsRenewable()
	auth := &api.SecretAuth{
		ClientToken: token, Accessor: field(info, "accessor"), LeaseDuration: int(ttl.Seconds()), Renewable: renewable,
	}
	if field(info, "expire_time") != "" {
		auth.LeaseDuration = max(auth.LeaseDuration, 1) // 0 means that it never expires
	}
	return &api.Secret{Auth: auth}, errors.Join(ttlErr, err)
}
