package request

import (
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// RotatesSelf is the path at which a key replaces itself.
const RotatesSelf = "sys/grove/keys/rotate-self"

// MistypedKey explains the refusal of a key with a wrong checksum.
const MistypedKey = "the checksum of the key is wrong: copy the key again"

// KeyCounts counts what has happened to API keys on this node.
type KeyCounts struct {
	Rotations, Mistyped         atomic.Uint64
	LeaksAccepted, LeaksIgnored atomic.Uint64
}

// Hash returns the Record.Hash of the token that id stands for. No token has the result if a
// rotation has ended id.
func (rq *Context) Hash(id token.ID) token.Hash { return rq.resolveKey(rq.KeyHash(id)) }

func (rq *Context) resolveKey(key token.Hash) token.Hash {
	h, _ := rq.State.Rotations.Resolve(key, rq.State.Now)
	return h
}

// OverlapEnd returns the time until which id works if a rotation has replaced it, and 0 otherwise.
func (rq *Context) OverlapEnd(id token.ID) token.Instant {
	if id == "" || rq.State.Rotations == (fsm.Rotations{}) {
		return 0
	}
	_, end := rq.State.Rotations.Resolve(rq.KeyHash(id), rq.State.Now)
	return end
}

// UsesPreviousKey reports whether a rotation has replaced the key that the caller has sent.
func (rq *Context) UsesPreviousKey() bool {
	return rq.Auth.Status.Rotation != nil && rq.OverlapEnd(rq.Input.Token) != 0
}

// LimitToKey changes the record of a token to what holds for its key id: a previous key ends with
// the overlap, and has a hint of its own.
func (rq *Context) LimitToKey(rec *token.Record, id token.ID, status *fsm.TokenStatus) {
	if status.Rotation == nil {
		return
	}
	if end := rq.OverlapEnd(id); end != 0 {
		if rec.Hint = id.Hint(); rec.Deadline == 0 || end < rec.Deadline {
			rec.Deadline = end
		}
	}
}

// ShowRotation adds the times of a token's last rotation to its description. r may be nil.
func (rq *Context) ShowRotation(d *wire.TokenData, r *fsm.Rotation) {
	if r != nil {
		d.RotationTime = r.At.Time()
	}
	if r.Overlaps(rq.State.Now) {
		d.PreviousKeyEnd = r.PreviousEnd.Time()
	}
}

// RevocationOf returns the command that revokes id. For a previous key, see fsm.RevokeKey.
func (rq *Context) RevocationOf(id token.ID) fsm.Command {
	if rq.OverlapEnd(id) != 0 {
		return &fsm.RevokeKey{Caller: rq.CommandCaller(), Key: rq.KeyHash(id)}
	}
	return &fsm.RevokeToken{Caller: rq.CommandCaller(), Target: fsm.Target{Token: rq.Hash(id)}}
}

// WarnIfTokenSurvives reports whether the revocation of id ends only an overlap, and warns if so.
func (rq *Context) WarnIfTokenSurvives(id token.ID) bool {
	survives := rq.OverlapEnd(id) != 0 && rq.State.Rotations.OutlivesKey(rq.KeyHash(id), rq.Caller.Hash)
	if survives {
		rq.Warn("this key was replaced by a rotation, so revoking it only ends the overlap: to end the new key too, revoke the token by its accessor")
	}
	return survives
}

// ReplayCaller returns the token whose stored answers the request may receive. A key that has
// replaced itself still gets the answer to that request, which holds the only copy of the new key.
func (rq *Context) ReplayCaller() token.Hash {
	key := rq.KeyHash(rq.Input.Token)
	if r := rq.State.Rotations.Of(key); r != nil && key == r.Previous && r.BySelf && rq.Path == RotatesSelf {
		return r.Token
	}
	return rq.resolveKey(key)
}

// IsMistypedKey reports whether id has the form of the keys of a role, but a wrong checksum. It
// needs no read barrier. A custom or imported token may have that form, too, so the result is false
// if the local replica knows id, or if an old server may know it.
func (rq *Context) IsMistypedKey(id token.ID) bool {
	prefix, intact := id.KeyPrefix()
	if prefix == "" || intact {
		return false
	}
	var roles ordered.Map[role.Role]
	var known bool
	rq.Node.Store.View(func(m *fsm.Machine) {
		rq.ReadClock(m)
		_, known = m.Lookup(rq.Hash(id), rq.State.Now)
		roles, known = m.Rules().RoleTable(), known || m.Adoptions().Active(rq.State.Now)
	})
	return !known && rq.Node.keyPrefixesOf(roles)[prefix]
}

// keyPrefixes is the set of the prefixes in one version of the table of roles.
type keyPrefixes struct {
	roles ordered.Map[role.Role]
	set   map[token.KeyPrefix]bool
}

// keyPrefixesOf caches the set, so that a stranger's request does not read all roles.
func (n *Node) keyPrefixesOf(roles ordered.Map[role.Role]) map[token.KeyPrefix]bool {
	p := n.keyPrefixes.Load()
	if p == nil || p.roles != roles {
		p = &keyPrefixes{roles, map[token.KeyPrefix]bool{}}
		for _, ro := range roles.All {
			p.set[ro.KeyPrefix] = true
		}
		n.keyPrefixes.Store(p)
	}
	return p.set
}
