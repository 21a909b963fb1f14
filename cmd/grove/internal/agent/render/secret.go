package render

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// The longest pauses between two attempts to replace a credential.
const (
	hurryInOutage     = 3 * time.Second
	hurryAfterRefusal = 20 * time.Second
)

// secretRequest is a call of secret or pkiCert.
type secretRequest struct {
	key, target string
	data        map[string]any // nil: a read
	mayReuse    bool           // a certificate in the template's files
}

// route returns the path without its query.
func (r secretRequest) route() string {
	route, _, _ := strings.Cut(r.target, "?")
	return route
}

// arguments leaves out a CSR, which a command may have prepared for the next certificate.
func (r secretRequest) arguments() string {
	data := cloneObject(r.data)
	delete(data, "csr")
	return fmt.Sprintf("%#v", data)
}

// load returns the credential in the store while that is good, and otherwise asks the server.
func (e *execution) load(r secretRequest) (secret *api.Secret, wait waitFunc, err error) {
	entry, err := e.Store.Find(e.ctx, credential.Key{Source: credential.Template, Name: r.key})
	isFirst := !e.wasHeld[r.key]
	switch {
	case err != nil:
	case entry != nil && entry.Due().Err() == nil && (!isFirst || entry.Arguments == r.arguments()):
	default:
		secret, entry, err = e.obtain(r, r.mayReuse && isFirst && entry == nil)
	}
	switch {
	case keepalive.IsRefusal(err):
		if keepalive.HasEnded(err) {
			e.Store.Suspect(e.client.Token())
		}
		if !isFirst {
			e.hurry = cmp.Or(e.hurry, hurryAfterRefusal)
		}
		return nil, nil, err
	case err != nil:
		if !isFirst {
			e.hurry = hurryInOutage
		}
		return nil, nil, err
	case entry == nil:
		due := time.Now().Add(max(e.refreshTime(secret), time.Second))
		return secret, func(ctx context.Context) { keepalive.PauseUntil(ctx, due) }, nil
	}
	e.wasHeld[r.key] = true
	return entry.Secret, func(ctx context.Context) { e.waitUntilDue(ctx, entry) }, nil
}

// obtain returns a new response, and its entry in the store if a login must not repeat the request.
func (e *execution) obtain(r secretRequest, mayReuse bool) (*api.Secret, *credential.Entry, error) {
	if mayReuse {
		secret, life, err := e.reuseCertificate(r)
		if err != nil {
			return nil, nil, err
		}
		if secret != nil {
			return e.hold(r, secret, life, false, false)
		}
	}
	var details credential.Details
	secret, err := e.request(e.ctx, details.Observe(e.client), r.target, r.data)
	if secret = cmp.Or(secret, &api.Secret{}); err != nil { // a write may have no response
		return nil, nil, err
	}
	for _, warning := range secret.Warnings {
		e.Log.Warn("the server warns", "path", r.target, "warning", warning)
	}
	issues := r.data != nil || strings.Contains(r.target, "identity/oidc/token/")
	terms, isCredential := credential.TermsOf(secret, issues, details.Skew)
	life := terms.Lifetime(e.Threshold)
	switch a := secret.Auth; {
	case a != nil && (a.ClientToken == "" || e.Store.Holds(a.ClientToken)): // a renewal
		return secret, nil, nil
	case !isCredential && (r.data == nil || len(secret.Data) == 0):
		return secret, nil, nil
	case a == nil && terms.TTL == 0:
		life = keepalive.Lifetime{End: time.Now().Add(2 * e.StaticInterval), Reserve: e.StaticInterval}
	}
	return e.hold(r, secret, life, terms.Tied, details.Metered)
}

func (s *session) hold(r secretRequest, secret *api.Secret, life keepalive.Lifetime, tied, metered bool,
) (*api.Secret, *credential.Entry, error) {
	body, err := json.Marshal(secret)
	if err != nil {
		return nil, nil, err
	}
	entry, err := s.Store.Add(credential.Answer{
		Key:       credential.Key{Source: credential.Template, Name: r.key},
		Namespace: s.client.Namespace(), Path: r.route(), Arguments: r.arguments(), Token: s.client.Token(), Tied: tied, Body: body,
	}, life, metered)
	return secret, entry, err
}

// waitUntilDue returns when a credential must be requested again.
func (s *session) waitUntilDue(ctx context.Context, entry *credential.Entry) {
	select {
	case <-ctx.Done():
		return
	case <-entry.Due().Done():
	}
	if login := s.Store.Login(); entry.Tied && (login == nil || login.Due().Err() != nil) {
		keepalive.Pause(ctx, time.Second) // a login is under way, and its token ends ctx
	}
	if keepalive.Pause(ctx, min(time.Second-time.Since(entry.Received), time.Second)) {
		s.Log.Debug("replacing a credential", "path", entry.Path, "reason", context.Cause(entry.Due()))
	}
}

// request reads a path, or writes to it if data is not nil.
func (s *session) request(ctx context.Context, client *api.Client, target string, data map[string]any) (*api.Secret, error) {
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
		return client.Logical().WriteWithContext(ctx, route, data)
	}
	secret, err := client.Logical().ReadWithDataWithContext(ctx, route, u.Query())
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

// refreshTime returns how long the files may have a response that is not in the store.
func (r *Renderer) refreshTime(secret *api.Secret) time.Duration {
	number, _ := secret.Data["ttl"].(json.Number)
	untilRotation, err := number.Int64()
	switch ttl, _ := keepalive.Terms(secret); {
	case ttl > 0: // a hint of KV version 1
		return min(time.Duration(float64(ttl)*r.Threshold), r.StaticInterval)
	case err == nil && (secret.Data["rotation_period"] != nil || secret.Data["rotation_schedule"] != nil):
		return min(time.Duration(min(untilRotation, math.MaxUint32)+1)*time.Second, r.StaticInterval)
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
