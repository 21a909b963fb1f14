package request

import (
	"maps"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// anyLogin is the token.Proof.Mount of AssumedProof. No mount has that accessor.
const anyLogin = "*"

// AssumedProof returns the proof to use for a question about an entity without a token. The proof
// shows every MFA method as passed, and gives each alias the metadata of its last login. No real
// token may get this proof.
func (s ScopeReader) AssumedProof() token.PackedProof {
	var ids []string
	for _, method := range s.MFA().Methods() {
		ids = append(ids, method.ID)
	}
	return token.Proof{Mount: anyLogin, Methods: token.PackTexts(ids)}.Pack()
}

// loginValues supplies the metadata of aliases for one token. The token gets the metadata of its
// own login, because the alias holds the values of the last login, which may be somebody else's.
type loginValues struct {
	proof token.PackedProof
	// path and meta are those of the token itself, if it has no parent.
	path string
	meta map[string]string
	// root is the top of the token's tree, if the token has a parent but no proof.
	root *forest.TokenCopy
	// strict leaves the aliases of other logins without values; see fsm.SwitchLoginProof.
	strict bool
}

func loginValuesOf(v fsm.ScopeView, rec *token.Record) loginValues {
	l := loginValues{proof: rec.Login.Proof, strict: v.Enforces(fsm.SwitchLoginProof)}
	switch {
	case rec.Orphan():
		l.path, l.meta = rec.Path, rec.Meta
	case l.proof == "":
		l.root = new(fsm.AcrossNamespaces(v).Tokens().Root(rec.Parent))
	}
	return l
}

// ownAlias returns the accessor of the mount of the token's login, "" if that is unknown, and the
// metadata of that login.
func (v *EntityValues) ownAlias() (accessor string, metadata pairs) {
	l := &v.login
	switch proof := l.proof.Unpack(); {
	case proof.InMeta:
		return proof.Mount, pairs{meta: l.meta}
	case l.proof != "":
		return proof.Mount, pairs{own: proof.Metadata}
	case l.root == nil:
		return v.earlierLogin(l.path, l.meta)
	case !l.root.IsZero():
		if root := l.root.Record(); root.Login.Entity == v.id {
			return v.earlierLogin(root.Path, root.Meta)
		}
	}
	return "", pairs{}
}

// earlierLogin is ownAlias for a token without a proof. path and meta belong to the token at the
// top of its tree. They show which metadata Vault, or a release without proofs, wrote to the alias
// at that login.
func (v *EntityValues) earlierLogin(path string, meta map[string]string) (accessor string, metadata pairs) {
	mt, ok := loginMountOf(v.mounts, namespace.NameOf(path))
	if !ok {
		return "", pairs{}
	}
	switch a, _ := v.entity.Aliases.On(mt.Accessor); mt.Type {
	case "approle", "jwt", "oidc":
		metadata.meta = meta
	case "kubernetes":
		metadata.meta = maps.Clone(meta)
		delete(metadata.meta, "role")
	case "ldap":
		metadata.meta = map[string]string{"name": meta["username"]}
	case "cert":
		if a.Metadata != "" { // the mount has enable_identity_alias_metadata
			metadata.meta = meta
		}
	}
	return mt.Accessor, metadata
}

// loginMountOf returns the login method that has issued a token with that source path.
func loginMountOf(mounts fsm.MountPaths, path string) (mount.Mount, bool) {
	for i := range len(path) {
		if path[i] != '/' {
			continue
		}
		if mt, ok := mounts.Get(path[:i+1]); ok {
			return mt, mt.Auth() && mt.Path != TokenMount
		}
	}
	return mount.Mount{}, false
}

// aliasPairs returns the metadata or the custom metadata that the token has for an alias.
func (v *EntityValues) aliasPairs(a *identity.Alias, custom bool) pairs {
	l := &v.login
	own, metadata := v.ownAlias()
	isOwn := own != "" && own == a.Mount
	tooDeep := l.root != nil && l.root.IsZero()
	followsLastLogin := own == anyLogin || (!l.strict && !tooDeep)
	switch {
	case !custom && isOwn:
		return metadata
	case !custom && followsLastLogin:
		return pairs{stored: a.Metadata}
	case !custom:
		return pairs{}
	case isOwn && l.proof != "":
		return pairs{own: l.proof.Unpack().Custom, stored: a.Custom}
	case followsLastLogin:
		return pairs{stored: a.AllCustom()}
	}
	return pairs{stored: a.Custom}
}

// pairs reads metadata from a token and from its entity, without copying it. The token's values win.
type pairs struct {
	own    token.Pairs
	meta   map[string]string
	stored identity.Pairs
}

func (p pairs) get(key string) string {
	if value, ok := p.own.Get(key); ok {
		return value
	}
	if value, ok := p.meta[key]; ok {
		return value
	}
	value, _ := p.stored.Get(key)
	return value
}

func (p pairs) toMap() map[string]string {
	all := maps.Collect(p.stored.All)
	maps.Copy(all, p.meta)
	maps.Insert(all, p.own.All)
	return all
}
