package run

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// roundingSlack covers the server's rounding of a token's age and of its remaining TTL.
const roundingSlack = 2 * time.Second

// demandedLifetime returns the lifetime that the user has asked for and the flag that sets it, or 0.
func (j *Job) demandedLifetime() (lifetime time.Duration, flag string) {
	switch {
	case j.MaxTTL > 0:
		return j.MaxTTL, "-explicit-max-ttl"
	case j.DemandsTTL:
		return j.TTL, "-ttl"
	}
	return 0, ""
}

// fitLifetime gives the token of a login the job's TTL, so that a killed run leaves nothing behind, and
// returns its new terms. It sets outlives and endsAfter. began is the time before the login.
func (h *holder) fitLifetime(ctx context.Context, login *api.Secret, began time.Time) *api.Secret {
	if h.kept {
		return login
	}
	j := h.job
	demanded, _ := j.demandedLifetime()
	if demanded > 0 {
		login = h.renewLogin(ctx, login, demanded) // only a renewal reveals the role's maximum
		if end := h.findMaximum(ctx, login, demanded); end+time.Since(began)+roundingSlack < demanded {
			h.endsAfter = end
		}
	}
	if demanded != j.TTL {
		login = h.renewLogin(ctx, login, j.TTL)
	}
	ttl, renewable := keepalive.Terms(login)
	h.outlives = h.metered || !renewable || ttl > j.TTL
	if ttl > j.TTL {
		j.Warn("%s cannot be shortened to -ttl, so it would outlive a kill of grove run by up to %s", h.name, ttl)
	}
	return login
}

// renewLogin returns the terms after a renewal, or the earlier ones if there was none.
func (h *holder) renewLogin(ctx context.Context, login *api.Secret, increment time.Duration) *api.Secret {
	if h.metered || !login.Auth.Renewable {
		return login
	}
	renewed, err := parseToken(h.put(ctx, renewPath, map[string]string{"increment": increment.String()}))
	if err != nil {
		login.Auth.Renewable = !isRefusal(err)
		return login
	}
	return renewed
}

// findMaximum returns how long a token that was just renewed by demanded can live, or demanded if no
// maximum shows.
func (h *holder) findMaximum(ctx context.Context, login *api.Secret, demanded time.Duration) time.Duration {
	ttl, renewable := keepalive.Terms(login)
	isCapped := slices.ContainsFunc(login.Warnings, func(w string) bool { return strings.Contains(w, cappedTTL) })
	if h.metered || !renewable || isCapped {
		return ttl
	}
	if ttl == demanded {
		return demanded
	}
	// The token has a period, so only an explicit maximum ends it.
	var token struct {
		Seconds int64 `json:"explicit_max_ttl"`
	}
	response, err := h.client.Call(ctx, http.MethodGet, lookupPath, nil, nil)
	if err != nil || response.DecodeData(&token) != nil || token.Seconds == 0 {
		return demanded
	}
	return time.Duration(token.Seconds) * time.Second
}

// checkMaximum refuses a login whose token ends before the lifetime that the user has asked for.
func (h *holder) checkMaximum() error {
	if h.endsAfter == 0 {
		return nil
	}
	_, flag := h.job.demandedLifetime()
	return fmt.Errorf("the role of the login cannot give the requested lifetime: its token ends after %s: lower %s",
		h.endsAfter, flag)
}
