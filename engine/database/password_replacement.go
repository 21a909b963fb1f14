package database

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

func passwordDigest(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// replacedLogin is a login with a generated password, which a write of its connection is about to
// replace. Grove has the only copy of that password.
type replacedLogin struct {
	username, serverID, supplied string
}

// loginReplacedBy returns nil unless the request discards a generated password.
func (a *account) loginReplacedBy(rq *engine.Request, c *config) *replacedLogin {
	isLost := func(login candidate) bool {
		isGenerated := login.Password != "" && passwordDigest(login.Password) != a.Supplied
		return isGenerated && login.Password != rq.Text("password")
	}
	logins := append([]candidate{{Password: a.Password}, {Password: a.Next}}, a.Candidates...)
	if !rq.Has("password") || !slices.ContainsFunc(logins, isLost) {
		return nil
	}
	return &replacedLogin{username: a.Username, serverID: a.serverID(c), supplied: a.Supplied}
}

// checkSuccessor logs in with the new password of a, whatever verify_connection says. Another user or
// server needs no login, unless it gets the password from before the rotation: a repeated set-up can
// name the same server by another address. Only a refusal counts then, because a new server may be down.
func (old *replacedLogin) checkSuccessor(
	ctx context.Context, outside *remote.Outside, p Plugin, c *config, a *account,
) error {
	isSameAccount := a.Username == old.username && a.serverID(c) == old.serverID
	if !isSameAccount && a.Supplied != old.supplied {
		return nil
	}
	err := a.verify(ctx, outside, p, true)
	if !isSameAccount && !isInvalid(err) {
		return nil
	}
	if err = blameConnection(err); !isInvalid(err) {
		return err
	}
	return engine.Invalid("the login with the new password fails, and the stored one may stem from rotate-root: "+
		"omit password to keep it, set the new one in the database first, or delete the connection to discard it: %v", err)
}
