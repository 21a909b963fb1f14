package tokenapi

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/wire"
)

// parseTTLs parses explicit_max_ttl, period and ttl, and applies the role's limits.
func (d *tokenDraft) parseTTLs() error {
	rq, rec := d.rq, &d.rec
	var err error
	if rec.ExplicitMax, err = parsePositiveDuration("explicit_max_ttl",
		rq.Fields.Text("explicit_max_ttl")); err != nil {
		return err
	}
	if rec.Period, err = parsePositiveDuration("period", rq.Fields.Text("period")); err != nil {
		return err
	}
	if rec.Period > 0 && !rq.Auth.Decision.Sudo {
		return apierror.BadRequest("root or sudo privileges required to create periodic token")
	}
	if ttl := rq.Fields.Text("ttl"); ttl != "" {
		rec.TTL, err = parsePositiveDuration("ttl", ttl)
	} else if lease := rq.Fields.Text("lease"); lease != "" {
		rec.TTL, err = parsePositiveDuration("lease", lease)
	}
	if err != nil {
		return err
	}
	if rq.Input.Exchange != nil { // the receiver must not extend the token
		rec.ExplicitMax = rec.TTL
	}
	d.period, d.explicitMax = rec.Period, rec.ExplicitMax
	if d.role != nil {
		d.explicitMax = d.minWithRole("Explicit max TTL", d.explicitMax, d.role.explicitMax())
		d.period = d.minWithRole("Period", d.period, d.role.period())
	}
	return nil
}

func parsePositiveDuration(name, v string) (time.Duration, error) {
	d, err := field.ParseDuration(v)
	if err != nil {
		return 0, apierror.BadRequest("%v", err)
	}
	if d < 0 {
		return 0, apierror.BadRequest("%s must be positive", name)
	}
	return d, nil
}

func (d *tokenDraft) minWithRole(what string, own, roles time.Duration) time.Duration {
	if own == 0 || roles == 0 {
		return cmp.Or(own, roles)
	}
	own = min(own, roles)
	d.rq.Warn("%s specified both during creation call and in role; using the lesser value of %d seconds",
		what, wire.Seconds(own))
	return own
}

// chooseTTL computes the initial TTL. Only root tokens that are not narrowed may have none.
func (d *tokenDraft) chooseTTL() error {
	rec := &d.rec
	asksForTTL := d.period > 0 || rec.TTL > 0
	if asksForTTL || !rec.HasPolicy(policy.Root) || d.isNarrowed() {
		defaultTTL, maxTTL := d.role.ttls(d.rq)
		g, ok := fsm.TTLRules{
			TTL: rec.TTL, Period: d.period, ExplicitMax: d.explicitMax, Default: defaultTTL, Max: maxTTL,
		}.Bounded().Resolve(d.rq.State.Now)
		if !ok {
			return apierror.BadRequest("past the max TTL, cannot renew")
		}
		d.rq.Responder().WarnCapped(g.Asked, g.Max, g.PeriodCapped)
		rec.TTL = g.TTL
	}
	if rec.TTL == 0 {
		rec.TTL = d.explicitMax
	}
	if rec.TTL == 0 {
		if d.rq.Caller.TTL != 0 {
			return apierror.BadRequest("expiring root tokens cannot create non-expiring root tokens")
		}
		rec.Renewable = false
		rec.BoundCIDRs = nil
	}
	return nil
}
