package mounts

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/passcode"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// A login that an enforcement selects takes three log entries. The first commits what the engine has
// done, and so uses up a secret ID or an OIDC state. The second counts the passcodes, and the third
// stores the token. With the header X-Vault-MFA, one request makes all three.

// mayNeedPasscodes reports whether an enforcement may select the login. It then needs a read barrier,
// because a lagging replica may not know the entity's groups. An enforcement that the replica lacks
// makes the login stale.
func mayNeedPasscodes(rq *request.Context) bool {
	for _, e := range rq.Scope().MFA().Enforcements {
		if e.MaySelect(rq.Mount.Entry.Accessor, rq.Mount.Entry.ShownType()) {
			return true
		}
	}
	return false
}

// findChallenge returns the second factor that a login must show, or nil.
func findChallenge(rq *request.Context, claim *request.EntityClaim) *passcode.Challenge {
	state := rq.Scope().MFA()
	if claim == nil || !state.Enforced() {
		return nil
	}
	entity := claim.Entity.ID.String()
	l := mfa.Login{
		MountAccessor: rq.Mount.Entry.Accessor, MountType: rq.Mount.Entry.ShownType(),
		Entities: append(claim.Entity.Merged.Strings(), entity),
	}
	for _, g := range claim.Groups {
		l.Groups = append(l.Groups, g.ID.String())
	}
	c := &passcode.Challenge{Entity: entity, State: state}
	for _, e := range state.Enforcements {
		if e.Selects(&l) {
			c.Enforcements = append(c.Enforcements, e)
		}
	}
	if len(c.Enforcements) == 0 {
		return nil
	}
	return c
}

// issueOrChallenge issues the token of a login, unless an enforcement selects it.
func issueOrChallenge(rq *request.Context, l *engine.Login, claim *request.EntityClaim) (*wire.Response, error) {
	c := findChallenge(rq, claim)
	_, hasHeader := rq.Input.HTTP.Header[passcode.Header]
	if c == nil {
		if hasHeader {
			rq.Warn("Found an MFA header, but no login enforcement applies to this login: the passcode was ignored")
		}
		return issueLoginToken(rq, l, claim, nil)
	}
	p, err := newPendingLogin(rq, l, c.Entity)
	if err != nil {
		return nil, err
	}
	if err := checkLoginQuotas(rq, l, claim); err != nil {
		return nil, err
	}
	if err := commitFirstFactor(rq, l, claim); err != nil {
		return nil, err
	}
	p.describeForAudit(rq, c)
	if !hasHeader {
		return p.askForPasscodes(rq, c)
	}
	codes, err := passcode.FromHeader(rq.Input.HTTP.Header)
	if err != nil {
		return nil, err
	}
	return p.complete(rq, codes)
}

// commitFirstFactor applies a login without a token. It checks the lockout of the user before the
// client learns that its credentials are right. A first login gets its entity, so that an
// administrator can generate a secret for it.
func commitFirstFactor(rq *request.Context, l *engine.Login, claim *request.EntityClaim) error {
	t := enginecall.Transaction(rq)
	t.Caller.Token = token.Hash{}
	if claim.Claim.NewAlias.IsZero() {
		claim = nil // the last login and the groups change only with the second factor
	}
	r, err := rq.ProposeFirstStep(loginCommand(claim, t, l.CountedAs))
	if r.Code == fsm.Forbidden {
		return apierror.ErrPermissionDenied
	}
	if err != nil {
		return err
	}
	rq.Outcome.Index = r.Index
	return apierror.AsUnavailable(rq.Node.WaitIndex(rq.Ctx, r.Index))
}

func (p *pendingLogin) askForPasscodes(rq *request.Context, c *passcode.Challenge) (*wire.Response, error) {
	id, err := p.requestID(rq)
	if err != nil {
		return nil, err
	}
	requirement := &wire.MFARequirement{RequestID: id, Constraints: c.Constraints()}
	rq.RecordMFA(request.MFARequired)
	rq.Warn("This login is subject to MFA validation: "+
		"send a passcode with the mfa_request_id to sys/mfa/validate within %s", wire.FormatDuration(pendingLoginTTL))
	return &wire.Response{Auth: &wire.Auth{
		Policies: []string{}, TokenType: "default", MFARequirement: requirement,
	}}, nil
}

// describeForAudit names the user in the response record. The request of the second phase does not.
func (p *pendingLogin) describeForAudit(rq *request.Context, c *passcode.Challenge) {
	rq.Outcome.MFA = &audit.MFA{LoginPath: p.Path, EntityID: p.Entity}
	if c != nil {
		for _, e := range c.Enforcements {
			rq.Outcome.MFA.Enforcements = append(rq.Outcome.MFA.Enforcements, e.Name)
		}
	}
}

// completeLogin issues the token of a pending login if the passcodes are right. The replica must have
// passed a read barrier.
func completeLogin(rq *request.Context, requestID string, codes passcode.Codes) (*wire.Response, error) {
	p, err := openPendingLogin(rq, requestID)
	if err != nil {
		return nil, err
	}
	p.describeForAudit(rq, nil)
	if _, err := loginBinding(rq, &p.Login); err != nil { // before a passcode is spent
		return nil, err
	}
	if err := checkOwnJWT(rq, &p.Login); err != nil {
		return nil, err
	}
	if p.Login.InDirectory && !p.Login.NotRenewable {
		if err := p.checkDirectory(rq); err != nil {
			return nil, err
		}
	}
	return rq.Wrapper().WrapIfRequested(p.complete(rq, codes))
}

// offerKey describes a key with which the user of a pending login can complete it. The replica must
// have passed a read barrier.
func offerKey(rq *request.Context, requestID, method string) (*wire.Response, error) {
	p, err := openPendingLogin(rq, requestID)
	if err != nil {
		return nil, err
	}
	defer restoreRoute(rq, rq.Path, rq.Mount)
	claim, err := p.reclaim(rq)
	if err != nil {
		return nil, err
	}
	c, err := p.challenge(rq, claim)
	if err != nil {
		return nil, err
	}
	return c.SelfEnroll(rq, method)
}

// restoreRoute undoes the effect of pendingLogin.resume on the request.
func restoreRoute(rq *request.Context, path string, s *request.Mount) { rq.Path, rq.Mount = path, s }

// complete verifies the passcodes and issues the token. It repeats stale commands itself: the engine
// cannot run again, and a passcode counts only once.
func (p *pendingLogin) complete(rq *request.Context, codes passcode.Codes) (*wire.Response, error) {
	defer restoreRoute(rq, rq.Path, rq.Mount)
	verified := false
	var methods []string
	return Login(rq, func() (*wire.Response, error) {
		claim, err := p.reclaim(rq)
		if err != nil {
			return nil, err
		}
		if !verified {
			if err := checkLoginQuotas(rq, &p.Login, claim); err != nil {
				return nil, err
			}
			c, err := p.challenge(rq, claim)
			if err == nil {
				methods, err = c.Verify(rq, codes)
			}
			if err != nil {
				return nil, err
			}
			verified = true
		}
		return issueLoginToken(rq, &p.Login, claim, methods)
	})
}

// reclaim resumes the login, and requires that its alias still belongs to the same enabled entity.
func (p *pendingLogin) reclaim(rq *request.Context) (*request.EntityClaim, error) {
	if err := p.resume(rq); err != nil {
		return nil, err
	}
	claim, err := claimEntity(rq, &p.Login)
	if err != nil {
		return nil, err
	}
	if claim == nil || !claim.Claim.NewAlias.IsZero() || claim.Entity.ID.String() != p.Entity {
		return nil, errLoginChanged
	}
	return claim, nil
}

// challenge returns the second factor that the login must show now.
func (p *pendingLogin) challenge(rq *request.Context, claim *request.EntityClaim) (*passcode.Challenge, error) {
	c := findChallenge(rq, claim)
	if c == nil {
		return nil, apierror.BadRequest("no login enforcement applies to this login any longer: log in again")
	}
	c.Request, c.Seed = p.Request, p.Seed
	p.describeForAudit(rq, c)
	return c, nil
}

// checkDirectory asks an external directory whether it still has the user, with the same policies, and
// takes the present groups. A renewal does the same.
func (p *pendingLogin) checkDirectory(rq *request.Context) error {
	defer restoreRoute(rq, rq.Path, rq.Mount)
	if err := p.resume(rq); err != nil {
		return err
	}
	ctx, cancel := rq.Outbound().Context()
	defer cancel()
	rec := token.Record{
		Policies: request.SanitizePolicies(p.Login.Policies, !p.Login.NoDefault),
		Login:    token.Login{Data: p.Login.Data},
	}
	current, err := rq.Mount.Engine.Method.Renew(ctx, enginecall.Request(rq), &rec)
	if err = enginecall.Error(err); apierror.IsRefusal(err) {
		return errLoginChanged
	}
	if err == nil && current.User != nil {
		p.Login.Groups = current.User.Groups
	}
	return err
}
