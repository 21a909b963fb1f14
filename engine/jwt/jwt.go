// Package jwt implements Vault's JWT/OIDC login method. A role of type "jwt" accepts a JWT from the
// client. A role of type "oidc" sends the user's browser to an OpenID provider.
//
// go-jose verifies signatures, with public keys only. This package validates the claims. It decodes
// them into a map, because decoding into a struct would also match other spellings of a claim name.
//
// Storage:
//
//	config              the configuration, with the client secret sealed
//	role/NAME           a role; names are lower case
//	done/DEADLINE-ID    marks a finished browser login
//	posted/DEADLINE-ID  a sealed ID token that a browser has posted
//
// # Keys
//
// Keys come from the configuration, a JWKS URL or a provider's discovery document. Each node caches
// fetched keys under a digest of their source, so a new configuration never uses the keys of
// another source.
//
// Keys are refreshed after 10 minutes and discovery documents after an hour. One request fetches
// while others wait or use the old value. An unknown key also triggers a refresh, at a limited
// rate. A withdrawn key therefore works for at most 10 minutes. While the host is down, cached
// values stay in use for up to a day.
//
// # Browser logins
//
// auth_url is unauthenticated, so it must not write: any client could fill the Raft log. A pending
// login exists only in the sealed state parameter. A finished login is marked in storage, in the
// transaction that creates its token or before its rejection is sent.
//
// A provider accepts a code only once, but a handler may run twice, so each node caches recent
// exchanges for a minute. A posted ID token is verified before it is stored. A posted code is not
// stored, because PKCE binds it to the attempt. The userinfo endpoint adds claims, but never
// replaces those that describe the ID token itself.
package jwt

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/folder"
)

// Cache sizes per node.
const (
	maxSources     = 256 // providers and JWKS URLs, across all mounts
	maxTeamSources = 128 // those of one team
	maxExchanges   = 128 // recent code exchanges
	// maxTeamDocuments bounds the bytes of the documents behind the sources of one team. It holds the largest source.
	maxTeamDocuments = 2 * maxResponseSize
)

// method implements engine.Method.
type method struct {
	sources   *teamCache[sourceKey, *keySource]
	exchanges *teamCache[exchangeKey, *exchange]
	clock     func() time.Time // for cache expiry
}

// New returns the JWT/OIDC login method.
func New() engine.Method { return newMethod(time.Now) }

func newMethod(clock func() time.Time) *method {
	return &method{
		sources: newTeamCache(maxSources, maxTeamSources,
			func(_ sourceKey, s *keySource) { s.client.CloseIdleConnections() }),
		exchanges: newTeamCache[exchangeKey, *exchange](maxExchanges, maxExchanges, nil),
		clock:     clock,
	}
}

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.Method.
func (m *method) Paths() []engine.Path {
	callback := engine.Fields{
		"state": engine.Text, "code": engine.Text, "id_token": engine.Text, "client_nonce": engine.Text,
		"error": engine.Text, "error_description": engine.Text,
	}
	return []engine.Path{
		{Pattern: "config", Schema: configSchema, Ops: ops{engine.Read: readConfig, engine.Write: m.writeConfig}},
		{Pattern: "role", Ops: ops{engine.List: folder.List("role/")}},
		{
			Pattern: "role/{name}", Name: engine.LowerCase, Schema: roleSchema, Exists: folder.Exists("role/", roleName),
			Ops: ops{engine.Read: readRole, engine.Write: writeRole, engine.Delete: folder.Delete("role/", roleName)},
		},
		{
			Pattern: "login", Login: true, Fields: engine.Fields{"role": engine.Text, "jwt": engine.Text},
			Ops: ops{engine.Write: m.login},
		},
		{
			Pattern: "oidc/auth_url", Login: true,
			Fields: engine.Fields{"role": engine.Text, "redirect_uri": engine.Text, "client_nonce": engine.Text},
			Ops:    ops{engine.Write: m.authURL},
		},
		{
			Pattern: "oidc/callback", Login: true, Fields: callback,
			Ops: ops{engine.Read: m.callback, engine.Write: m.callbackPost},
		},
	}
}
