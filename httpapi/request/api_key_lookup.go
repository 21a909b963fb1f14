package request

import (
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// KeyResolver maps the values that clients send to the hashes of tokens. A token has several values
// after a rotation, and another kind of hash if it was imported.
type KeyResolver struct{ rq *Context }

// KeyResolver returns the KeyResolver of the request.
func (rq *Context) KeyResolver() KeyResolver { return KeyResolver{rq} }

// RotatesSelf is the path at which a key replaces itself.
const RotatesSelf = "sys/grove/keys/rotate-self"

// MistypedKey explains the refusal of a key with a wrong checksum.
const MistypedKey = "the checksum of the key is wrong: copy the key again"

// KeyCounts counts what has happened to API keys on this node.
type KeyCounts struct {
	Rotations, Mistyped         atomic.Uint64
	LeaksAccepted, LeaksIgnored atomic.Uint64
}

// TokenHash returns the Record.Hash of the token that id stands for. If a rotation has ended id,
// the result is the hash of no token.
func (k KeyResolver) TokenHash(id token.ID) token.Hash { return k.resolve(k.KeyHash(id)) }

func (k KeyResolver) resolve(key token.Hash) token.Hash {
	h, _ := k.rq.State.Rotations.Resolve(key, k.rq.State.Now)
	return h
}

// OverlapEnd returns the time until which id works if a rotation has replaced it, and 0 otherwise.
func (k KeyResolver) OverlapEnd(id token.ID) token.Instant {
	rq := k.rq
	if id == "" || rq.State.Rotations == (fsm.Rotations{}) {
		return 0
	}
	_, end := rq.State.Rotations.Resolve(k.KeyHash(id), rq.State.Now)
	return end
}

// CallerUsesPrevious reports whether a rotation has replaced the key that the caller has sent.
func (k KeyResolver) CallerUsesPrevious() bool {
	return k.rq.Auth.Status.Rotation != nil && k.OverlapEnd(k.rq.Input.Token) != 0
}

// LimitToKey adjusts the record of a token to the key id that the client has sent. If a rotation has
// replaced id, the record gets the hint of id, and a deadline no later than the end of the overlap.
func (k KeyResolver) LimitToKey(rec *token.Record, id token.ID, status *fsm.TokenStatus) {
	if status.Rotation == nil {
		return
	}
	if end := k.OverlapEnd(id); end != 0 {
		rec.Hint = id.Hint()
		if rec.Deadline == 0 || end < rec.Deadline {
			rec.Deadline = end
		}
	}
}

// ShowRotation adds the times of a token's last rotation to its description. r may be nil.
func (k KeyResolver) ShowRotation(d *wire.TokenData, r *fsm.Rotation) {
	if r != nil {
		d.RotationTime = k.rq.Clock().Time(r.At)
	}
	if r.Overlaps(k.rq.State.Now) {
		d.PreviousKeyEnd = k.rq.Clock().Time(r.PreviousEnd)
	}
}

// RevokedKey is the subject of a revocation by value.
type RevokedKey struct {
	Key   token.Hash // for fsm.RevokeKey
	Token token.Hash
	// Replaced is the rotation of the token if the value is not its present key.
	Replaced *fsm.Rotation
	// Lineage is the value for fsm.Target.Lineage. It is zero unless the key is unknown and the
	// cluster has an archive.
	Lineage token.Lineage
}

// Target returns the target of a revocation of the whole token.
func (k RevokedKey) Target() fsm.Target { return fsm.Target{Token: k.Token, Lineage: k.Lineage} }

// FindRevoked returns what the revocation of id acts on. Unlike TokenHash, it also finds the token of a
// key that has ended by rotating itself. It must not be called inside a view.
func (k KeyResolver) FindRevoked(id token.ID) RevokedKey {
	rq := k.rq
	found := RevokedKey{Key: k.KeyHash(id)}
	now := rq.State.Now
	var needsLineage bool
	rq.Node.cluster().View(func(v fsm.ClusterView) {
		if v.Maintenance().Archive().Enabled() {
			_, alive := v.Lookup(found.Key, now)
			needsLineage = !alive
		}
	})
	rotations := rq.State.Rotations
	found.Token = found.Key
	if rotations == (fsm.Rotations{}) && !needsLineage {
		return found
	}
	l, ok := id.Lineage(rq.State.Cluster.Salt)
	if ok {
		found.Key = rotations.KeyOrOrigin(found.Key, l, now)
	} else {
		l = token.LineageOf(found.Key)
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		found.Token, found.Replaced = fsm.AcrossNamespaces(v).TokenOfRevokedKey(found.Key, now)
	})
	leadsToNoOtherToken := found.Token == found.Key && found.Replaced == nil
	if needsLineage && leadsToNoOtherToken && rotations.Of(found.Key) == nil {
		found.Lineage = l
	}
	return found
}

// RevocationOf returns the command that revokes id. For a replaced key, see fsm.RevokeKey.
func (k KeyResolver) RevocationOf(id token.ID) fsm.Command {
	found := k.FindRevoked(id)
	if found.Replaced != nil {
		return &fsm.RevokeKey{Caller: k.rq.CommandCaller(), Key: found.Key}
	}
	return &fsm.RevokeToken{Caller: k.rq.CommandCaller(), Target: found.Target()}
}

// WarnIfTokenSurvives reports whether id is a replaced key whose revocation leaves its token alive.
// It warns if that revocation ends an overlap.
func (k KeyResolver) WarnIfTokenSurvives(id token.ID) bool {
	survives := id != "" && k.FindRevoked(id).Replaced.OutlivesKey(k.rq.Caller.Hash)
	if survives && k.OverlapEnd(id) != 0 {
		k.rq.Warn("this key was replaced by a rotation, so revoking it only ends the overlap: " +
			"to end the new key too, revoke the token by its accessor")
	}
	return survives
}

// IsMistyped reports whether id has the form of the keys of a role, but a wrong checksum. It
// needs no read barrier. A custom or imported token may have that form, too, so the result is false
// if the local replica knows id, or if an old server may know it.
func (k KeyResolver) IsMistyped(id token.ID) bool {
	rq := k.rq
	prefix, intact := id.KeyPrefix()
	if prefix == "" || intact {
		return false
	}
	var roles ordered.Map[role.Role]
	var known bool
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		known = fsm.AcrossNamespaces(v).Tokens().IsAlive(k.TokenHash(id), rq.State.Now) || v.Adoptions().Active(rq.State.Now)
		roles = v.Rules().RoleTable()
	})
	return !known && rq.Node.keyPrefixesOf(roles)[prefix]
}

// keyPrefixes is the set of the key prefixes of all roles, for one version of the table of roles.
type keyPrefixes struct {
	roles ordered.Map[role.Role]
	set   map[token.KeyPrefix]bool
}

// keyPrefixesOf returns the key prefixes of roles. It caches them, so that a request without a
// valid token does not read all roles.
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

// KeyHash returns the hash under which id is stored. To find a token, use TokenHash.
func (k KeyResolver) KeyHash(id token.ID) token.Hash {
	if h, found := k.findImported(id); found {
		return h
	}
	return k.rq.Node.tokenHasher(k.rq.State.Cluster.Salt).Hash(id)
}
