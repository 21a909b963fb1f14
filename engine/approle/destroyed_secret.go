package approle

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// A role remembers its destroyed custom secret IDs, so that a repeated set-up does not revive a leaked one.
// Terraform changes a secret ID by destroying its accessor and adding its value again. The token that has
// destroyed an accessor may therefore add that secret ID again.

// noToken is the value of an endedKey that no caller matches.
const noToken = "none"

// endedKey returns the key that marks a destroyed custom secret ID. Its value names the token that may add it again.
func (r *role) endedKey(sum string) string { return "ended/" + r.name + "/" + sum }

// callerID identifies the token of a request.
func callerID(rq *engine.Request) string {
	var trail token.Trail
	if rq.Makers != nil {
		trail, _ = rq.Makers(token.SecretIDStep) // a caller that may create no secret ID can still destroy one
	}
	return trail.Last().ID.String()
}

// destroy deletes a secret ID on request. replacer is the callerID that may add it again, or noToken.
func (r *role) destroy(rq *engine.Request, sum string, s *secretEntry, replacer string) {
	if !s.Generated {
		r.barForGood(rq, sum)
		rq.Storage.Put(r.endedKey(sum), []byte(replacer))
	}
	r.deleteSecret(rq, sum, s)
}

// admitCustomSecret refuses a destroyed secret ID, unless the caller replaces it.
func (r *role) admitCustomSecret(rq *engine.Request, sum string) error {
	replacer, wasDestroyed := rq.Storage.Find(r.endedKey(sum))
	if !wasDestroyed {
		return nil
	}
	if string(replacer) != callerID(rq) {
		return engine.Invalid("failed to store secret_id: it was destroyed, and may have leaked: choose another one")
	}
	rq.Storage.Delete(r.endedKey(sum))
	return nil
}
