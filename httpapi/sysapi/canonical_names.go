package sysapi

import (
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/request"
)

// canonicalLowerCase is the request.Canonicalizer for case-insensitive names.
func canonicalLowerCase(_ *request.Context, text string) (string, int) {
	return strings.ToLower(text), 0
}

func canonicalPolicyName(_ *request.Context, text string) (string, int) {
	return strings.ToLower(strings.TrimSpace(text)), 0
}

// canonicalMountPath trims the slashes around the path of a mount or audit device.
func canonicalMountPath(_ *request.Context, text string) (string, int) {
	return strings.Trim(text, "/"), request.CaseSensitive
}

// canonicalListSlash drops the trailing slash from a read of a path that can also be listed.
func canonicalListSlash(rq *request.Context, text string) (string, int) {
	if rq.Op == acl.Read {
		return "", request.CaseSensitive
	}
	return text, request.CaseSensitive
}

// canonicalPrefix canonicalizes a lease prefix by the rules of the engine that it points into.
func canonicalPrefix(rq *request.Context, text string) (string, int) {
	if strings.HasPrefix(text, "sys/") {
		return text, request.CaseSensitive
	}
	at := requestForPath(rq, text)
	if at.Auth.CaseInsensitiveFrom == 0 {
		return at.Path, request.CaseSensitive
	}
	return at.Path, at.Auth.CaseInsensitiveFrom
}

// requestForPath returns a context that holds the canonical form of another path.
func requestForPath(rq *request.Context, path string) *request.Context {
	path = strings.TrimLeft(path, "/") // the ACL also ignores leading slashes
	other := &request.Context{Ctx: rq.Ctx, Node: rq.Node, Input: request.Input{HTTP: rq.Input.HTTP, Path: path}, Path: path}
	if strings.HasPrefix(path, "sys/") || strings.HasPrefix(path, "identity/") {
		other.CanonicalizeSystemPath()
	} else {
		mounts.FindRoute(other)
	}
	return other
}
