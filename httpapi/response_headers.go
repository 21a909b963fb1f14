package httpapi

import (
	"net/http"
	"strconv"

	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// writeHeaders sets the headers that describe the outcome, for errors too.
func writeHeaders(w http.ResponseWriter, rq *request.Context) {
	if rq.Outcome.Index > 0 {
		i := []string{strconv.FormatUint(rq.Outcome.Index, 10)}
		h := w.Header()
		h["X-Vault-Index"], h["X-Grove-Index"] = i, i
	}
	if len(rq.Advice) > 0 {
		w.Header()[wire.WarningHeader] = rq.Advice
	}
	if rq.Outcome.RevokedTokens > 0 {
		w.Header().Set("X-Grove-Revoked", strconv.FormatUint(rq.Outcome.RevokedTokens, 10))
	}
	writeUndoHeaders(w, rq)
	if rq.Idempotency != nil && rq.Idempotency.Replayed {
		w.Header().Set("Idempotency-Replayed", "true")
	}
	if rq.State.Staleness >= 0 {
		w.Header().Set("X-Grove-Age-Ms", strconv.FormatInt(rq.State.Staleness.Milliseconds(), 10))
	}
}

// writeUndoHeaders tells how a destructive request can be undone. A dry run tells only that there is no archive,
// so that a client can say so before it asks for a confirmation.
func writeUndoHeaders(w http.ResponseWriter, rq *request.Context) {
	state := rq.Undo().Offer()
	if rq.Input.Data["dry_run"] == true && rq.Auth.Decision.Allowed && !rq.Node.Archives() {
		state = wire.UndoNoArchive
	}
	if state != "" {
		w.Header().Set(wire.UndoHeader, string(state))
	}
	hasID := state != "" && state != wire.UndoNoArchive
	if hasID || rq.Undo().IsArchivedRevocation() {
		w.Header().Set(wire.RequestIDHeader, rq.ID())
	}
}
