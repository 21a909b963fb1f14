package tokenapi

import (
	"errors"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	renewFields         = engine.Fields{"token": engine.Text, "increment": engine.Seconds}
	renewAccessorFields = engine.Fields{"accessor": engine.Text, "increment": engine.Seconds}
)

func renewToken(rq *request.Context) (*wire.Response, error) {
	id, err := tokenID(rq)
	if err != nil {
		return nil, err
	}
	rec, ok, err := rq.Tokens().FindByID(id)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, errNotFoundToRenew
	}
	return renew(rq, id, &rec)
}

func renewSelf(rq *request.Context) (*wire.Response, error) {
	return renew(rq, rq.Input.Token, &rq.Caller)
}

func renewAccessor(rq *request.Context) (*wire.Response, error) {
	rec, err := rq.Tokens().FindAccessor()
	if err != nil {
		return nil, err
	}
	return renew(rq, "", &rec)
}

// renew extends a token by the field "increment".
func renew(rq *request.Context, id token.ID, rec *token.Record) (*wire.Response, error) {
	if err := rq.Wrapper().CheckAfterEffect(); err != nil {
		return nil, err
	}
	if err := rq.Tokens().CheckDoubt(rec); err != nil {
		return nil, err
	}
	if err := rq.Tokens().AwaitMemoryFor(rec); err != nil {
		return nil, err
	}
	rq.Entities().RememberPolicies(rec)
	switch {
	case rec.Type == token.Batch:
		return nil, errBatchRenewed
	case rec.Hash == rq.Caller.Hash && rec.UsesLeft == 1:
		return nil, errNotFoundToRenew // this request consumes the token's last use
	case rec.Path == wire.RootTokenPath:
		return nil, apierror.BadRequest("invalid lease ID")
	case rec.FromLogin():
		return renewLogin(rq, id, rec)
	case belongsToOtherRun(rq, rec):
		return showUnrenewed(rq, id, rec)
	}
	if err := rq.Node.Adopter.Renew(rq, rec.Accessor, rq.Fields.Seconds("increment")); err != nil {
		return nil, err
	}
	c := &fsm.RenewToken{
		Caller: rq.CommandCaller(), Target: fsm.Target{Token: rec.Hash}, Increment: rq.Fields.Seconds("increment"),
	}
	c.DefaultTTL, c.MaxTTL = rq.Scope().MountTTLs(request.TokenMount)
	period := rec.Period
	if rec.Role != "" {
		if err := applyRoleTTLs(rq, c, rec); err != nil {
			return nil, err
		}
		period = c.Period
	}
	warnOfIgnoredIncrement(rq, period, c.MaxTTL, c.ExplicitMax, rec.ExplicitMax)
	return proposeRenewal(rq, c, id, periodAboveMax(period, c.MaxTTL, c.ExplicitMax, rec.ExplicitMax))
}

// renewLogin renews a token that an auth method has issued.
func renewLogin(rq *request.Context, id token.ID, rec *token.Record) (*wire.Response, error) {
	c, terms, err := enginecall.LoginRenewal(rq, rec)
	if err != nil {
		return nil, err
	}
	warnOfIgnoredIncrement(rq, terms.Period, terms.MaxTTL, terms.ExplicitMax, rec.ExplicitMax)
	return proposeRenewal(rq, c, id, periodAboveMax(terms.Period, terms.MaxTTL, terms.ExplicitMax, rec.ExplicitMax))
}

// warnOfIgnoredIncrement warns if a renewal is meant to shorten the life of a periodic token, which
// always gets its whole period.
func warnOfIgnoredIncrement(rq *request.Context, period time.Duration, maxima ...time.Duration) {
	increment := rq.Fields.Seconds("increment")
	if period > 0 && increment > 0 && increment < request.MinNonZero(period, request.MinNonZero(maxima...)) {
		rq.Warn("the increment of %s was ignored, because every renewal gives this token its period of %s: "+
			"to end it earlier, revoke it",
			wire.FormatDuration(increment), wire.FormatDuration(period))
	}
}

func proposeRenewal(
	rq *request.Context, c fsm.Command, id token.ID, cappedPeriod time.Duration,
) (*wire.Response, error) {
	if rq.Idempotency != nil {
		rq.Idempotency.Memo.ID, rq.Idempotency.Memo.Period = id, cappedPeriod
	}
	r, err := rq.Propose(c)
	if err == nil && c.Kind() == fsm.KindEntityRenewal {
		// Wait so that the response shows the policies of the new groups. If the wait fails, the
		// renewal has still succeeded, and the response may show those of the former groups.
		_ = rq.Node.WaitIndex(rq.Ctx, r.Index)
	}
	return showRenewal(rq, id, cappedPeriod, &r, err)
}

// periodAboveMax returns period if it exceeds MinNonZero(maxima), and 0 otherwise.
func periodAboveMax(period time.Duration, maxima ...time.Duration) time.Duration {
	if period <= request.MinNonZero(maxima...) {
		return 0
	}
	return period
}

// showRenewal renders a renewed token. period is the original period if it was capped, and 0
// otherwise. A capped period may be capped again by the token's remaining lifetime, which gives two
// warnings.
func showRenewal(
	rq *request.Context, id token.ID, period time.Duration, r *fsm.Result, err error,
) (*wire.Response, error) {
	if err != nil {
		return nil, asInvalid(err)
	}
	if period > 0 && r.Asked != period {
		rq.Responder().WarnCapped(period, r.Asked, true)
		period = 0
	}
	rq.Responder().WarnCapped(r.Asked, r.Max, period > 0)
	granted := r.Granted
	if end := rq.KeyResolver().OverlapEnd(id); end != 0 && end.Sub(r.At) < granted {
		granted = max(0, end.Sub(r.At))
		rq.Warn("this key was replaced by a rotation and ends at %s: the renewal extends only the new key",
			rq.Clock().Time(end).Format(time.RFC3339))
	}
	return &wire.Response{Auth: rq.Entities().NewAuth(id, r.Token, granted), MountType: "token"}, nil
}

func showRenewed(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	return showRenewal(rq, rq.Idempotency.Memo.ID, rq.Idempotency.Memo.Period, r, err)
}

// applyRoleTTLs copies the role's current period and maximum TTL into c. A shorter period of the
// token takes precedence, so that a renewal never grants more than the token was issued with.
func applyRoleTTLs(rq *request.Context, c *fsm.RenewToken, rec *token.Record) error {
	ro, ok := findRole(rq, rec.Role)
	if !ok {
		return apierror.BadRequest("original token role %q could not be found, not renewing", rec.Role)
	}
	c.Period, c.ExplicitMax = ro.period(), ro.explicitMax()
	c.DefaultTTL, c.MaxTTL = ro.ttls(rq)
	c.Period = request.MinNonZero(c.Period, rec.Period)
	return nil
}

var (
	errMissingTokenID = apierror.New(http.StatusBadRequest, "missing token ID")
	errNullTokenID    = apierror.New(http.StatusForbidden, "invalid token")

	errNotFoundToRenew = apierror.New(http.StatusBadRequest, "token not found")
)

// tokenID returns the field "token".
func tokenID(rq *request.Context) (token.ID, error) {
	id := token.ID(rq.Fields.Text("token"))
	switch {
	case rq.KeyResolver().IsMistyped(id):
		return "", errMistypedField
	case id != "":
		return id, nil
	case rq.Fields.Has("token") && rq.Input.Data["token"] == nil:
		return "", errNullTokenID
	}
	return "", errMissingTokenID
}

// asInvalid turns a NotFound result into the 400 that Vault returns.
func asInvalid(err error) error {
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.NotFound {
		return apierror.New(http.StatusBadRequest, e.Message)
	}
	return err
}
