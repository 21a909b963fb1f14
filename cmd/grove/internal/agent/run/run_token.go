package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

const (
	displayName = "run"
	// Parts of the warnings with which the server reports a lower limit than the requested one.
	cappedTTL = "TTL value is capped"
	cappedMax = "Explicit max TTL specified both during creation call and in role; using the lesser value of %d seconds"
)

// errNoChild wraps the refusal to create the run token.
var errNoChild = errors.New("error creating a token for the command")

// createRunToken creates the run token as a child of the caller's, and keeps it alive until close.
func (j *Job) createRunToken(ctx context.Context, caller *client.Client) (*holder, error) {
	body := map[string]any{"display_name": displayName, "ttl": j.TTL.String(), "type": "service"}
	if j.MaxTTL > 0 {
		body["explicit_max_ttl"] = j.MaxTTL.String()
	}
	caller, err := j.issuer(ctx, caller)
	if err != nil {
		return nil, err
	}
	created, err := parseToken(caller.Call(ctx, http.MethodPost, createPath+"/"+j.Role, nil, body))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoChild, err)
	}
	h := newHolder(ctx, j, "the command's token", created.Auth)
	h.home = caller.Namespace()
	if err = j.checkLifetime(created); err == nil {
		err = h.checkControl(ctx)
	}
	if err == nil {
		err = h.keepAlive(h.name, created, transport{increment: j.TTL, onToken: j.warnOfLongerTTL()})
	}
	if err != nil {
		h.discard(caller)
		return nil, err
	}
	return h, nil
}

// issuer returns the client that creates the run token. That token stays in the namespace of a caller from above,
// because it would lose the caller's policies in the addressed one. Only a role gives it others there.
func (j *Job) issuer(ctx context.Context, caller *client.Client) (*client.Client, error) {
	addressed := caller.Namespace()
	if addressed == "" || j.Role != "" {
		return caller, nil
	}
	self, err := caller.Call(ctx, http.MethodGet, lookupPath, nil, nil)
	if isRefusal(err) {
		return caller, nil // the creation tells whether the token works there
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoChild, err)
	}
	home, _ := self.Data()["namespace_path"].(string)
	if !strings.HasPrefix(addressed, home) { // home ends in a slash, so this also holds for the addressed one
		return caller, nil
	}
	if len(j.Policies) > 0 || j.Limits["allow"] != nil || j.Limits["deny"] != nil {
		return nil, fmt.Errorf("-policy, -allow and -deny would apply in the namespace of your token, which is above "+
			"%s/: use -role, or omit -namespace and start the paths with %s/",
			addressed, strings.TrimPrefix(addressed, home))
	}
	return caller.InNamespace(strings.TrimSuffix(home, "/")), nil
}

// checkLifetime refuses a new token to which the role has given another lifetime than the requested one.
// A shorter period is no fault: the token lives as long as it is renewed, and ends within the TTL.
func (j *Job) checkLifetime(created *api.Secret) error {
	if j.Role == "" {
		return nil
	}
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("the role %s cannot give the requested lifetime: %s", j.Role, fmt.Sprintf(format, args...))
	}
	ttl, renewable := keepalive.Terms(created)
	isCapped := slices.ContainsFunc(created.Warnings, func(w string) bool { return strings.Contains(w, cappedTTL) })
	switch maxTTL := grantedMax(created); {
	case created.Auth.Accessor == "":
		return refuse("it makes batch tokens, which cannot be renewed or revoked")
	case !renewable:
		return refuse("its tokens are not renewable")
	case ttl > j.TTL:
		return refuse("its tokens have a period, so a killed run would leave one for %s: "+
			"use a role without token_period, or accept that with -ttl=%[1]s", ttl)
	case maxTTL > 0 && maxTTL < j.MaxTTL.Truncate(time.Second):
		return refuse("its tokens end after %s: lower -explicit-max-ttl", maxTTL)
	case isCapped && j.DemandsTTL && ttl < min(j.TTL, cmp.Or(j.MaxTTL, j.TTL)).Truncate(time.Second):
		return refuse("its tokens end after %s: lower -ttl", ttl)
	}
	return nil
}

// grantedMax returns the lower of the requested explicit maximum and the role's, and 0 unless both exist.
func grantedMax(created *api.Secret) time.Duration {
	for _, warning := range created.Warnings {
		var seconds int64
		if _, err := fmt.Sscanf(warning, cappedMax, &seconds); err == nil {
			return time.Duration(seconds) * time.Second
		}
	}
	return 0
}

// checkControl verifies that requests with the run token act on that token, and may renew it.
func (h *holder) checkControl(ctx context.Context) error {
	renewed, err := parseToken(h.put(ctx, renewPath, nil))
	if err != nil {
		return fmt.Errorf("cannot renew the new token, which must be renewable and have the policy default: %w", err)
	}
	if renewed.Auth.Accessor != h.auth.Accessor {
		return errTokenReplaced
	}
	return nil
}

// warnOfLongerTTL returns an observer of renewals. A role may get a period while the command runs.
func (j *Job) warnOfLongerTTL() func(tokenTerms) {
	var once sync.Once
	return func(renewed tokenTerms) {
		if ttl := time.Duration(renewed.Seconds) * time.Second; ttl > j.TTL {
			once.Do(func() {
				j.Warn("the role now gives the command's token %s, for which it outlives a kill of grove run", ttl)
			})
		}
	}
}
