package request

import (
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

const trailClaimContext = "grove trail of an identity token"

// SealClaim returns the encrypted trail of an identity token that this request issues, or "" below
// fsm.OriginVersion. The JWT carries its trail as a claim, because the JWT may outlive the caller.
// The trail is encrypted because other systems read the claims.
func (o Origins) SealClaim() (string, error) {
	rq := o.rq
	makers, err := o.Makers(token.JWTStep)
	if err != nil || makers == nil {
		return "", err
	} else if rq.Node.Keys == nil {
		return "", ErrNoKeys
	}
	id := token.StepIDOf(fmt.Sprint(makers.Last().ID, int64(rq.State.Now)))
	origin := makers.Then(token.NewStep(token.JWTStep, id, rq.State.Now, rq.Path)).Pack()
	sealed, err := rq.Node.Keys.Seal([]byte(origin), []byte(trailClaimContext))
	return batchEncoding.EncodeToString(sealed), err
}

// OpenClaim is the inverse of SealClaim. It returns "" for the claim of another cluster.
func (o Origins) OpenClaim(claim string) (token.Origin, error) {
	sealed, err := batchEncoding.DecodeString(claim)
	if err != nil || o.rq.Node.Keys == nil {
		return "", nil
	}
	origin, err := o.rq.Node.Keys.Open(sealed, []byte(trailClaimContext))
	if unavailable, ok := errors.AsType[*fsm.Error](err); ok {
		return "", unavailable
	} else if err != nil {
		return "", nil
	}
	return token.Origin(origin), nil
}

// AdmitClaim refuses an identity token that an incident covers. claim is the result of SealClaim. The
// token that has requested the JWT may still work, if the time of the incident excludes that token.
func (o Origins) AdmitClaim(claim string) error {
	var hasIncidents bool
	o.rq.Node.cluster().View(func(v fsm.ClusterView) { hasIncidents = len(v.Incidents()) > 0 })
	if !hasIncidents || claim == "" {
		return nil
	}
	origin, err := o.OpenClaim(claim)
	if err == nil && o.Admit(origin.Unpack()) != nil {
		return apierror.BadRequest("an incident covers the token")
	}
	return err
}
