package sysapi

import (
	"cmp"
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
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
	path, anyCase := mountview.PolicyPath(rq, text)
	return path, cmp.Or(anyCase, request.CaseSensitive)
}
