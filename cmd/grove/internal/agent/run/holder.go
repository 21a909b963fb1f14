package run

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

const (
	createPath     = "auth/token/create"
	lookupPath     = "auth/token/lookup-self"
	renewPath      = "auth/token/renew-self"
	renewLeasePath = "sys/leases/renew"
)

var errTokenReplaced = errors.New("an agent or proxy replaces the token of each request: use the address of the server")

// holder keeps the run token or the token of a login alive, with the leases that it has read, until close.
type holder struct {
	job    *Job
	name   string         // of the token, for messages
	client *client.Client // has the token
	home   string         // the namespace in which the run token was created
	auth   *api.SecretAuth
	leases []string

	kept    bool // the token is not revoked: it is a batch token, or belongs to another program
	metered bool // the token has limited uses, so only requests that the command needs are sent
	// outlives reports that the token would not end within the job's TTL after a kill. Its leases then get
	// that TTL themselves.
	outlives bool
	// endsAfter is the maximum lifetime of a login's token if it is below the requested one, and otherwise 0.
	endsAfter time.Duration

	renewing     context.Context
	stopRenewals context.CancelFunc
	renewals     sync.WaitGroup
}

func newHolder(ctx context.Context, j *Job, name string, auth *api.SecretAuth) *holder {
	h := &holder{job: j, name: name, client: j.Caller.ForPreparation(), auth: auth}
	h.client.Token = auth.ClientToken
	h.renewing, h.stopRenewals = context.WithCancel(context.WithoutCancel(ctx))
	return h
}

// keepAlive renews a token or lease in the background, and warns when that is no longer possible.
func (h *holder) keepAlive(name string, secret *api.Secret, via transport) error {
	via.client = h.client
	renewer, err := via.vaultClient()
	if err != nil {
		return err
	}
	h.renewals.Go(func() {
		var once sync.Once
		err := keepalive.Keep(h.renewing, renewer, secret, func(err error) {
			once.Do(func() { h.job.Warn("cannot renew %s; retrying: %v", name, err) })
		})
		switch {
		case h.renewing.Err() != nil:
		case errors.Is(err, keepalive.ErrExpiring):
			h.job.Warn("%s cannot be extended and ends soon; the command keeps running", name)
		default:
			h.job.Warn("%s is no longer renewed; the command keeps running: %v", name, err)
		}
	})
	return nil
}

// keepLease renews a lease until close.
func (h *holder) keepLease(ctx context.Context, route string, secret *api.Secret) error {
	h.leases = append(h.leases, secret.LeaseID)
	name := "the lease of " + route
	if !h.outlives {
		return h.keepAlive(name, secret, transport{})
	}
	renewed, err := h.renewLease(ctx, secret.LeaseID, h.job.TTL)
	if err == nil {
		return h.keepAlive(name, renewed, transport{increment: h.job.TTL})
	}
	if ttl, _ := keepalive.Terms(secret); ttl > h.job.TTL {
		return fmt.Errorf("%s would outlive -ttl, because neither it nor %s can be shortened: "+
			"allow the login to create tokens, or raise -ttl to %s: %w", name, h.name, ttl, err)
	}
	return h.keepAlive(name, secret, transport{increment: h.job.TTL})
}

func (h *holder) renewLease(ctx context.Context, id string, ttl time.Duration) (*api.Secret, error) {
	return parseSecret(h.put(ctx, renewLeasePath, map[string]any{"lease_id": id, "increment": ttl.String()}))
}

func (h *holder) put(ctx context.Context, path string, body any) (*client.Response, error) {
	return h.client.Call(ctx, http.MethodPut, path, nil, body)
}

// may reports whether the token may update a path. Asking spares the audit log a refusal.
func (h *holder) may(ctx context.Context, path string) (bool, error) {
	response, err := h.put(ctx, "sys/capabilities-self", map[string]string{"path": path})
	if err != nil {
		return false, err
	}
	var allowed struct{ Capabilities []string }
	err = response.DecodeData(&allowed)
	return slices.Contains(allowed.Capabilities, "update") || slices.Contains(allowed.Capabilities, "root"), err
}

// checkIdentity returns errTokenReplaced if requests with the token act on another one, as through an agent
// that forces its own. A refusal is no error: an agent's token could then not revoke itself either.
func (h *holder) checkIdentity(ctx context.Context) error {
	response, err := h.client.Call(ctx, http.MethodGet, lookupPath, nil, nil)
	if isRefusal(err) {
		return nil
	} else if err != nil {
		return err
	}
	// An agent blanks both fields of its own token, and a batch token has no accessor.
	accessor, _ := response.Data()["accessor"].(string)
	if id, _ := response.Data()["id"].(string); accessor != h.auth.Accessor || accessor == "" && id == "" {
		return errTokenReplaced
	}
	return nil
}

// isBound reports whether the token is bound to a client certificate.
func (h *holder) isBound(ctx context.Context) bool {
	response, err := h.client.Call(ctx, http.MethodGet, lookupPath, nil, nil)
	return err == nil && response.Data()["binding"] != nil
}

func parseSecret(response *client.Response, err error) (*api.Secret, error) {
	if err != nil {
		return nil, err
	}
	secret, err := api.ParseSecret(bytes.NewReader(response.Body))
	if err == nil && secret == nil {
		err = errors.New("the response is empty")
	}
	return secret, err
}

func parseToken(response *client.Response, err error) (*api.Secret, error) {
	secret, err := parseSecret(response, err)
	if err == nil && secret.Auth == nil {
		err = errors.New("the response has no token")
	}
	return secret, err
}

// statusOf returns the status of an error response, and 0 for anything else.
func statusOf(err error) int {
	if refusal, ok := errors.AsType[*client.APIError](err); ok {
		return refusal.Status
	}
	return 0
}

// isRefusal reports whether the server has rejected a request, as opposed to being busy or away.
func isRefusal(err error) bool {
	return statusOf(err) == http.StatusBadRequest || statusOf(err) == http.StatusForbidden
}
