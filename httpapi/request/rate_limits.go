package request

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/limit"
)

// RateLimits tells how the rate limit quotas of this node would treat a request.
type RateLimits interface {
	// Exhausted returns the name of the quota or plan that would refuse a request now, or "". It
	// counts nothing. asked describes the request. It needs the operation, the path and the state,
	// and also the caller with its token if the request counts for a holder. rt may be nil.
	Exhausted(asked *Context, rt *Route) (name string, isPlan bool, retryAfter time.Duration)
	// AccountOf returns the account for which the requests of the caller count with fsm.SwitchCreators on.
	AccountOf(rq *Context) RateAccount
	// CountTally implements Meter.CountRates, and Meter.CheckRates if dryRun is set.
	CountTally(rq *Context, t *RateTally, dryRun bool) error
	// ShareOf returns the holder for which the request counts. Pacer.Share adds sudo and the team.
	ShareOf(rq *Context) limit.Share
}

// RateAccount describes the issued token for which the requests of a token count.
type RateAccount struct {
	Token, Tree token.Accessor // see token.Account
	Meta        map[string]string
	FromLogin   bool
}

// RateConfig returns the settings that apply to all rate limits. It works even if no quota exists,
// because the rate limits of plans use these settings too.
func (mt Meter) RateConfig() quota.Config {
	rq := mt.rq
	if t := rq.State.Rates; t.Exist() {
		return t.Config()
	}
	var c quota.Config
	rq.Node.cluster().View(func(v fsm.ClusterView) { c = v.RateQuotas().Config() })
	return c
}
