package github

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// Pagination limits.
const (
	perPage  = 100
	maxPages = 20
)

// client calls the GitHub API with a user's token.
type client struct {
	server *remote.Server
	token  string // empty for anonymous requests
}

type organization struct {
	ID    int64  `json:"id"`
	Login string `json:"login"`
}

type githubTeam struct {
	Name         string       `json:"name"`
	Slug         string       `json:"slug"`
	Organization organization `json:"organization"`
}

// newClient returns a client for the configured GitHub server.
func (m *method) newClient(outside *remote.Outside, c *config, token string) (*client, error) {
	baseURL := defaultBaseURL
	if c.BaseURL != "" {
		baseURL = strings.TrimSuffix(c.BaseURL, "/")
	}
	s, err := m.servers.Get(outside, baseURL, m.ca)
	return &client{s, token}, err
}

// get fetches path and decodes the response. found is false after status 401 or 404. next reports
// whether there is another page.
func (gh *client) get(ctx context.Context, path string, query url.Values, into any) (found, next bool, err error) {
	rs, err := gh.server.Do(ctx, remote.Call{
		Method: http.MethodGet, Path: path, Query: query, Bearer: gh.token, Accept: "application/vnd.github+json",
	})
	if err != nil {
		return false, false, err
	}
	switch {
	case rs.Status == http.StatusUnauthorized, rs.Status == http.StatusNotFound:
		return false, false, nil
	case rs.Status == http.StatusTooManyRequests, rs.Status == http.StatusForbidden && rateLimited(rs):
		return false, false, engine.Unreachable("GitHub's rate limit is exceeded by too many requests: try again later")
	case rs.Status == http.StatusForbidden:
		return false, false, engine.Invalid("GitHub does not let this token read %s: a token needs the scope read:org",
			strings.TrimPrefix(path, "/"))
	}
	return true, strings.Contains(rs.Header.Get("Link"), `rel="next"`), rs.Decode(into)
}

// rateLimited reports whether a 403 is caused by a rate limit. GitHub signals its secondary limits
// with Retry-After or only in the message.
func rateLimited(rs *remote.Answer) bool {
	return rs.Header.Get("X-Ratelimit-Remaining") == "0" || rs.Header.Get("Retry-After") != "" ||
		rs.Contains("secondary rate limit")
}

// getAllPages fetches all pages of a list.
func getAllPages[T any](ctx context.Context, gh *client, path string) (all []T, found bool, err error) {
	for page := 1; page <= maxPages; page++ {
		var items []T
		found, next, err := gh.get(ctx, path,
			url.Values{"per_page": {strconv.Itoa(perPage)}, "page": {strconv.Itoa(page)}}, &items)
		if err != nil || !found {
			return nil, false, err
		}
		if all = append(all, items...); !next {
			return all, true, nil
		}
	}
	return nil, false, engine.Invalid("GitHub has more than %d entries in %s: longer lists are not supported",
		maxPages*perPage, strings.TrimPrefix(path, "/"))
}

// organizationID fetches the ID of the organization. The ID is public, so no token is needed.
func (m *method) organizationID(ctx context.Context, outside *remote.Outside, c *config) (int64, error) {
	gh, err := m.newClient(outside, c, "")
	if err != nil {
		return 0, err
	}
	var o organization
	found, _, err := gh.get(ctx, "/orgs/"+url.PathEscape(c.Organization), nil, &o)
	switch {
	case err != nil:
		return 0, err
	case !found || o.ID == 0:
		return 0, engine.Invalid("organization_id not found for %s: check the name, or set organization_id",
			c.Organization)
	}
	return o.ID, nil
}
