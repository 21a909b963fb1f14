package cli

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
)

const ownPath = "sys/grove/own/"

// tokenReach says which tokens a command may reach.
type tokenReach int

const (
	allTokens       tokenReach = iota // the command has no flag -own
	allOrOwnTokens                    // all, or the caller's if it may not reach all
	ownTokens                         // -own
	ownAfterRefusal                   // the request for all tokens was refused
)

// withOwnFlag lets a command work for a holder without sudo.
func withOwnFlag(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("own", false,
		"only your descendants, and after a person's login the tokens of your entity (default if you may not "+
			"reach all tokens)")
	return c
}

func tokenReachOf(c *cobra.Command) tokenReach {
	switch own, err := c.Flags().GetBool("own"); {
	case err != nil:
		return allTokens
	case own:
		return ownTokens
	}
	return allOrOwnTokens
}

// forOwnTokens returns the request that does the same for the caller's own tokens, if there is one.
func (r request) forOwnTokens() (own request, ok bool) {
	own, own.body = r, maps.Clone(r.body)
	switch {
	case r.path == "sys/grove/tokens", r.path == "sys/grove/forest", r.path == revokeByFilterPath,
		strings.HasPrefix(r.path, locksPath):
		own.path = ownPath + strings.TrimPrefix(r.path, "sys/grove/")
		delete(own.body, "descendants") // a holder's lock always covers them
	case r.path == "auth/token/revoke", r.path == "auth/token/revoke-accessor":
		own.path = ownPath + "tokens/revoke"
	case r.path == "auth/token/lookup-accessor":
		// Anything else may be a token, which must not appear in a URL.
		accessor, _ := r.body["accessor"].(string)
		own.method, own.path, own.body = http.MethodGet, ownPath+"tokens/"+url.PathEscape(accessor), nil
		return own, accessorForm.MatchString(accessor)
	default:
		return r, false
	}
	return own, true
}

// sendInScope sends r, or its form for the caller's own tokens.
func (s *session) sendInScope(r request, send func(request) (*client.Response, error)) (*client.Response, error) {
	own, hasOwn := r.forOwnTokens()
	switch {
	case s.reach == ownTokens && !hasOwn && r.path != "auth/token/lookup" && !strings.HasSuffix(r.path, "-self"):
		return nil, errors.New("-own needs an accessor or a filter, and cannot be combined with -mode")
	case s.reach == allTokens || !hasOwn:
		return send(r)
	case s.reach != allOrOwnTokens:
		return send(own)
	}
	refusal, refused := send(r)
	if !isForbidden(refused) {
		return refusal, refused
	}
	// A revocation that reaches nothing was probably meant for foreign tokens. It must neither succeed nor
	// reach the tokens of a migration's old server.
	if r.path == revokeByFilterPath {
		own.body["require_match"] = true
	}
	a, err := send(own)
	if isForbidden(err) || err == nil && revokedNothing(a) {
		return refusal, refused
	}
	s.reach = ownAfterRefusal
	s.warn("Your token may not reach all tokens, so this covers only your own.")
	return a, err
}

func isForbidden(err error) bool { return hasStatus(err, http.StatusForbidden) }

func revokedNothing(a *client.Response) bool {
	var report struct{ Data struct{ Matched *int } }
	return json.Unmarshal(a.Body, &report) == nil && report.Data.Matched != nil && *report.Data.Matched == 0
}

// call sends a request without printing anything of the response.
func (s *session) call(r request) (*client.Response, error) {
	return s.sendInScope(r, func(r request) (*client.Response, error) {
		var body any
		if r.body != nil {
			body = r.body
		}
		return s.client.Call(s.ctx, r.method, r.path, r.query, body)
	})
}

// dryRun previews a revocation.
func (s *session) dryRun(path string, body map[string]any) (*client.Response, error) {
	return s.sendInScope(request{path: path, body: body}, func(r request) (*client.Response, error) {
		return s.client.DryRun(s.ctx, r.path, r.body)
	})
}
