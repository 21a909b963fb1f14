package token

import "strings"

// accessPath starts the source paths of access tokens. The kind, the target and the client follow.
const accessPath = "sys/grove/oauth2/"

// AccessKind tells what an application has obtained from a person.
type AccessKind string

// The kinds of access tokens.
const (
	// SignIn opens only the endpoint userinfo of its provider.
	SignIn AccessKind = "sign-in"
	// Consent works only at its resource.
	Consent AccessKind = "consent"
	// Exchanged is a child of a Consent, with which the server of the resource calls Grove.
	Exchanged AccessKind = "exchange"
)

// Access describes an access token of the OIDC provider. It is zero for all other tokens.
type Access struct {
	Kind   AccessKind
	Target string // the name of the provider for SignIn, and otherwise that of the resource
	Client string // the name of the client
}

// Path returns the source path of the token. No name may contain a slash.
func (a Access) Path() string { return accessPath + string(a.Kind) + "/" + a.Target + "/" + a.Client }

// AccessOf is the inverse of Access.Path. It returns zero for any other path.
func AccessOf(path string) Access {
	rest, found := strings.CutPrefix(path, accessPath)
	if !found {
		return Access{}
	}
	kind, rest, _ := strings.Cut(rest, "/")
	target, client, _ := strings.Cut(rest, "/")
	switch kind := AccessKind(kind); kind {
	case SignIn, Consent, Exchanged:
		return Access{Kind: kind, Target: target, Client: client}
	}
	return Access{}
}

// Access describes the token if it is an access token. Each of those has a limited depth. A wrapping
// token takes its path from a request, but has no limits.
func (r *Record) Access() Access {
	if r.Limits == "" {
		return Access{}
	}
	return AccessOf(r.Path)
}
