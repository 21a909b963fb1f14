package mounts

import (
	"crypto/sha256"
	"encoding/base64"
	"maps"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// proofOf returns the proof for rec, the token of a login that has shown passcodes of the methods.
func proofOf(l *engine.Login, claim *request.EntityClaim, rec *token.Record, methods []string) token.PackedProof {
	if claim == nil || !claim.StoresProof {
		return ""
	}
	c := &claim.Claim
	p := token.Proof{
		Mount: c.Mount, GroupSource: c.GroupSource, Methods: token.PackTexts(methods),
		Custom: token.PackPairs(c.LoginCustom),
	}
	if p.Pinned = l.SharedAlias; p.Pinned {
		p.Groups = claim.Reported
	}
	if l.Account != "" && claim.StoresAccount && rec.Type != token.Batch {
		digest := sha256.Sum256([]byte(l.Account))
		p.Account = base64.RawURLEncoding.EncodeToString(digest[:12])
	}
	// A batch token has no children that would need a copy.
	if p.InMeta = rec.Type == token.Batch && maps.Equal(c.Metadata, rec.Meta); !p.InMeta {
		p.Metadata = token.PackPairs(c.Metadata)
	}
	return p.Pack()
}

// identityPolicies returns the policies that rec has through its entity after the login.
func identityPolicies(rq *request.Context, claim *request.EntityClaim, rec *token.Record) []string {
	if claim == nil || len(claim.Claim.Policies) == 0 {
		return nil
	}
	return rq.Scope().ProvenPolicies(claim.Entity, rec.Login.Proof)
}
