package render

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// request reads a path, or writes to it if data is not nil.
func (s *session) request(ctx context.Context, target string, data map[string]any) (*api.Secret, error) {
	u, err := url.Parse(target)
	if err != nil {
		return nil, err
	}
	mount, err := s.kvMount(ctx, u.Path)
	if err != nil {
		return nil, err
	}
	route := kvRoute(mount, u.Path, "data", "metadata", "subkeys")
	if data != nil {
		if mount != "" {
			data = map[string]any{"data": data}
		}
		return s.client.Logical().WriteWithContext(ctx, route, data)
	}
	secret, err := s.client.Logical().ReadWithDataWithContext(ctx, route, u.Query())
	if err == nil && isMissing(secret) {
		return nil, fmt.Errorf("no secret exists at %s", route)
	}
	return secret, err
}

// isMissing recognizes the bodies of a 404, which the client returns without an error: one with only
// warnings, and one with the metadata of a deleted version.
func isMissing(secret *api.Secret) bool {
	if secret == nil || secret.Data == nil && secret.Auth == nil && len(secret.Warnings) > 0 {
		return true
	}
	data, hasData := secret.Data["data"]
	return hasData && data == nil && secret.Data["metadata"] != nil
}

func (s *session) list(ctx context.Context, folder string) ([]string, error) {
	mount, err := s.kvMount(ctx, folder)
	if err != nil {
		return nil, err
	}
	secret, err := s.client.Logical().ListWithContext(ctx, kvRoute(mount, folder+"/", "metadata"))
	if err != nil || secret == nil {
		return nil, err
	}
	return slices.Sorted(slices.Values(stringsIn(secret.Data["keys"]))), nil
}

// kvMount returns the mount of a path if it is a KV engine of version 2, and otherwise "".
func (s *session) kvMount(ctx context.Context, route string) (string, error) {
	info, err := s.client.Logical().ReadWithContext(ctx, "sys/internal/ui/mounts/"+route)
	if keepalive.IsRefusal(err) {
		return "", nil // the request itself has the better error
	}
	if err != nil || info == nil {
		return "", err
	}
	if options, _ := info.Data["options"].(map[string]any); info.Data["type"] != "kv" || options["version"] != "2" {
		return "", nil
	}
	mount, _ := info.Data["path"].(string)
	return mount, nil
}

// kvRoute inserts the first section after the mount, unless the path leads into one of the sections.
func kvRoute(mount, route string, sections ...string) string {
	rest := strings.TrimPrefix(route+"/", mount)
	if first, below, _ := strings.Cut(rest, "/"); mount == "" || below != "" && slices.Contains(sections, first) {
		return route
	}
	return path.Join(mount, sections[0], rest)
}

// waitForSecret renews a secret if it can, and returns when the secret must be requested again.
func (s *session) waitForSecret(ctx context.Context, target string, secret *api.Secret) {
	started := time.Now()
	if _, renewable := keepalive.Terms(secret); renewable {
		_ = keepalive.Keep(ctx, s.client, secret, func(err error) { // each result calls for a new secret
			s.Log.Warn("cannot renew a lease", "path", target, "error", err)
		})
	} else {
		keepalive.Pause(ctx, s.refreshTime(secret))
	}
	keepalive.Pause(ctx, time.Second-time.Since(started))
}

// refreshTime returns how long the files may have a secret that cannot be renewed.
func (r *Renderer) refreshTime(secret *api.Secret) time.Duration {
	seconds := func(field string) time.Duration {
		number, _ := secret.Data[field].(json.Number)
		n, _ := number.Int64()
		return time.Duration(n) * time.Second
	}
	share := func(d time.Duration) time.Duration { return time.Duration(float64(d) * r.Threshold) }
	switch ttl, _ := keepalive.Terms(secret); {
	case ttl > 0 && (secret.LeaseID != "" || secret.Auth != nil):
		return share(ttl)
	case ttl > 0: // a hint of KV version 1
		return min(share(ttl), r.StaticInterval)
	case secret.Data["certificate"] != nil && seconds("expiration") > 0:
		return share(time.Until(time.Unix(0, 0).Add(seconds("expiration"))))
	case secret.Data["secret_id"] != nil && seconds("secret_id_ttl") > 0:
		return share(seconds("secret_id_ttl"))
	case secret.Data["rotation_period"] != nil && secret.Data["ttl"] != nil:
		return min(seconds("ttl")+time.Second, r.StaticInterval)
	}
	return r.StaticInterval
}

// stringsIn returns all strings in a JSON value.
func stringsIn(value any) (all []string) {
	switch value := value.(type) {
	case string:
		return []string{value}
	case []any:
		for _, element := range value {
			all = append(all, stringsIn(element)...)
		}
	case map[string]any:
		for _, element := range value {
			all = append(all, stringsIn(element)...)
		}
	}
	return all
}
