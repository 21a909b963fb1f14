package tokenapi

import (
	"crypto/sha256"
	"fmt"
	"maps"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// This file keeps the command of `grove run` from extending its token, which must end within its TTL
// when the run is killed. A further child for the command would not do: the token of a role can seldom
// create one.

// runMeta is the key of the metadata with the digest of the wire.RunHeader of a token's creation.
const runMeta = "grove_run"

// runDigest returns the digest of the request's wire.RunHeader, or "" without that header.
func runDigest(rq *request.Context) string {
	secret := rq.Input.HTTP.Header.Get(wire.RunHeader)
	if secret == "" {
		return ""
	}
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(secret)))
}

// bindToRun reserves the renewal of the token for the run that creates it, if there is one.
func (d *tokenDraft) bindToRun() {
	if digest := runDigest(d.rq); digest != "" {
		meta := map[string]string{}
		maps.Copy(meta, d.rec.Meta)
		meta[runMeta] = digest
		d.rec.Meta = meta
	}
}

// belongsToOtherRun reports whether a run has created rec, and the request does not come from that run.
func belongsToOtherRun(rq *request.Context, rec *token.Record) bool {
	digest := rec.Meta[runMeta]
	return digest != "" && digest != runDigest(rq)
}

// showUnrenewed answers a renewal with the time that the token has left. A refusal would stop the
// programs that renew every token that they get.
func showUnrenewed(rq *request.Context, id token.ID, rec *token.Record) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // the replica may lack a renewal or the revocation
	}
	rq.Idempotency = nil // nothing changes, so there is nothing to store
	rq.Warn("the token was not extended, because only the grove run that has created it renews it: " +
		"to let it outlive that run for longer, raise the run's -ttl")
	left := max(0, rec.Deadline.Sub(rq.State.Now))
	return &wire.Response{Auth: rq.Entities().NewAuth(id, rec, left), MountType: "token"}, nil
}
