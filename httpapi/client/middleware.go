package client

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxPath is the length of the longest path that Grove decides about.
const maxPath = 8 << 10

var wildcard = regexp.MustCompile(`^\{[\pL\d_]+(\.\.\.)?\}$`)

// Require returns a handler that passes a request on to next only if its token has a capability on a path.
// The token comes from the header X-Vault-Token or "Authorization: Bearer". The check is that of
// AllowedFor, with the address in RemoteAddr and Config.CallerCertificate. CallerOf tells next who has
// called. Rate limit quotas tell the addresses apart only with Config.Gateway.
//
// A segment {name} of path stands for the wildcard of that name in the pattern of an http.ServeMux, and a
// last segment {name...} may have slashes. Register the handler at the mux, or else it has no such values.
// Require panics if path has any other brace, because the policies would not see that wildcard's value.
// It also panics for a capability or a path that Grove would refuse in every check.
//
//	status  cause
//	400     a wildcard is empty, or has a slash, a backslash, a dot segment or a control character
//	401     the token is missing or invalid, or the request has two different ones
//	403     the token lacks the capability
//	429     its budget or rate is used up; Retry-After is passed on
//	503     Grove has not decided
func (c *Client) Require(capability, path string, next http.Handler) http.Handler {
	if err := checkRequirement(capability, path); err != nil {
		panic(err)
	}
	segments := strings.Split(path, "/")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path, ok := expandPath(segments, r)
		if !ok || len(path) > maxPath {
			http.Error(w, "invalid path", http.StatusBadRequest)
			return
		}
		caller, allowed, err := c.check(r.Context(), c.peerOf(r), tokenOf(r), capability, path, briefCaller)
		switch {
		case statusOf(err) == http.StatusTooManyRequests:
			if e, ok := errors.AsType[throttledError](err); ok {
				w.Header().Set("Retry-After", e.retryAfter)
			}
			http.Error(w, "too many requests", http.StatusTooManyRequests)
		case err != nil:
			if r.Context().Err() != context.Canceled {
				cmp.Or(c.config.ErrorLog, log.Default()).Print(err)
			}
			http.Error(w, "the token cannot be checked: try again", http.StatusServiceUnavailable)
		case caller == nil:
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "missing or invalid token", http.StatusUnauthorized)
		case !allowed:
			http.Error(w, "permission denied", http.StatusForbidden)
		default:
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, caller)))
		}
	})
}

func checkRequirement(capability, path string) error {
	if known := []string{"create", "read", "update", "patch", "delete", "list", "sudo"}; !slices.Contains(known, capability) {
		return fmt.Errorf("grove: capability %q: want one of %v", capability, known)
	}
	for segment := range strings.SplitSeq(strings.TrimSuffix(path, "/"), "/") {
		switch {
		case segment == "" || segment == "." || segment == "..":
			return fmt.Errorf("grove: path %q has an empty segment or a dot segment: want one such as app/shop/{id}", path)
		case strings.ContainsAny(segment, "{}") && !wildcard.MatchString(segment):
			return fmt.Errorf("grove: path %q: a wildcard must be a whole segment, such as {id}", path)
		}
	}
	return nil
}

type callerKey struct{}

// CallerOf returns the token that Require has admitted, or nil outside of its handler.
func CallerOf(ctx context.Context) *Caller {
	caller, _ := ctx.Value(callerKey{}).(*Caller)
	return caller
}

// expandPath refuses a value that would let a policy see another resource than the service does.
func expandPath(segments []string, r *http.Request) (path string, ok bool) {
	expanded := make([]string, len(segments))
	for i, segment := range segments {
		name, isWildcard := strings.CutPrefix(segment, "{")
		if expanded[i] = segment; !isWildcard {
			continue
		}
		name, isRest := strings.CutSuffix(strings.TrimSuffix(name, "}"), "...")
		value := r.PathValue(name)
		if !isRest && strings.Contains(value, "/") || strings.Contains(value, `\`) || !utf8.ValidString(value) ||
			strings.ContainsFunc(value, unicode.IsControl) {
			return "", false
		}
		for part := range strings.SplitSeq(value, "/") {
			if part == "" || part == "." || part == ".." {
				return "", false
			}
		}
		expanded[i] = value
	}
	return strings.Join(expanded, "/"), true
}

// tokenOf returns "" if the request has different tokens, because the service might act on the other one.
func tokenOf(r *http.Request) (token string) {
	tokens := append([]string(nil), r.Header["X-Vault-Token"]...)
	for _, value := range r.Header["Authorization"] {
		if scheme, bearer, _ := strings.Cut(value, " "); strings.EqualFold(scheme, "Bearer") {
			tokens = append(tokens, strings.TrimSpace(bearer))
		}
	}
	for _, other := range tokens {
		if other != tokens[0] {
			return ""
		}
		token = other
	}
	return token
}

// PeerCertificate returns the client's certificate of the TLS connection of r, or nil. The server must
// ask for one, at least with tls.RequestClientCert.
func PeerCertificate(r *http.Request) *x509.Certificate {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return nil
	}
	return r.TLS.PeerCertificates[0]
}

func (c *Client) peerOf(r *http.Request) Peer {
	p := Peer{Address: remoteAddress(r)}
	if c.config.CallerCertificate != nil {
		p.Certificate = c.config.CallerCertificate(r)
	}
	return p
}

// remoteAddress returns an address that no bound token admits, if the client's is unknown.
func remoteAddress(r *http.Request) netip.Addr {
	if remote, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		return remote.Addr().WithZone("")
	}
	if remote, err := netip.ParseAddr(r.RemoteAddr); err == nil { // as middleware for proxies sets it
		return remote.WithZone("")
	}
	return netip.IPv4Unspecified()
}
