package testservices

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// GitHub is a fake of the GitHub Enterprise REST API under /api/v3. It serves the user of a token,
// the user's organizations and teams, and organizations by name.
type GitHub struct {
	server
	mu    sync.Mutex
	users map[string]User // by token
	orgs  map[string]int64
}

// User is a GitHub user with memberships in organizations and teams.
type User struct {
	Login string
	Orgs  []string
	Teams []Team
	// NoOrgs means that the token lacks the scope read:org.
	NoOrgs bool
}

// Team is a team of an organization.
type Team struct{ Org, Name, Slug string }

// NewGitHub runs a fake GitHub until the end of the test. Organization IDs start at 1001.
func NewGitHub(t testing.TB, secure bool, orgs ...string) *GitHub {
	t.Helper()
	g := &GitHub{users: map[string]User{}, orgs: map[string]int64{}}
	for i, name := range orgs {
		g.orgs[name] = int64(1001 + i)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v3/user", g.authenticated(g.user))
	mux.HandleFunc("GET /api/v3/user/orgs", g.authenticated(g.userOrgs))
	mux.HandleFunc("GET /api/v3/user/teams", g.authenticated(g.userTeams))
	mux.HandleFunc("GET /api/v3/orgs/{name}", g.org)
	g.start(t, secure, mux)
	g.URL += "/api/v3"
	return g
}

// Put assigns a token to a user.
func (g *GitHub) Put(token string, u User) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.users[token] = u
}

// Revoke invalidates a token.
func (g *GitHub) Revoke(token string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.users, token)
}

// Rename renames an organization and keeps its ID.
func (g *GitHub) Rename(from, to string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.orgs[to] = g.orgs[from]
	delete(g.orgs, from)
}

// authenticated returns a handler that looks up the user of the token and then calls serve.
func (g *GitHub) authenticated(serve func(http.ResponseWriter, *http.Request, User)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("User-Agent") == "" {
			writeJSON(w, http.StatusForbidden, map[string]any{"message": "Request forbidden by administrative rules."})
			return
		}
		bearer, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		g.mu.Lock()
		defer g.mu.Unlock()
		u, ok := g.users[bearer]
		if !ok {
			writeJSON(w, http.StatusUnauthorized, map[string]any{
				"message": "Bad credentials", "documentation_url": "https://docs.github.com/rest",
			})
			return
		}
		serve(w, r, u)
	}
}

func (g *GitHub) user(w http.ResponseWriter, _ *http.Request, u User) {
	writeJSON(w, http.StatusOK, map[string]any{"login": u.Login, "id": 7, "type": "User"})
}

func (g *GitHub) userOrgs(w http.ResponseWriter, r *http.Request, u User) {
	if u.NoOrgs {
		writeJSON(w, http.StatusForbidden,
			map[string]any{"message": "You need at least read:org scope or user scope to list your organizations."})
		return
	}
	var all []any
	for _, name := range u.Orgs {
		all = append(all, map[string]any{"login": name, "id": g.orgs[name]})
	}
	writePage(w, r, all)
}

func (g *GitHub) userTeams(w http.ResponseWriter, r *http.Request, u User) {
	var all []any
	for i, t := range u.Teams {
		all = append(all, map[string]any{
			"id": i, "name": t.Name, "slug": t.Slug,
			"organization": map[string]any{"login": t.Org, "id": g.orgs[t.Org]},
		})
	}
	writePage(w, r, all)
}

func (g *GitHub) org(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	id, ok := g.orgs[r.PathValue("name")]
	if !ok {
		writeJSON(w, http.StatusNotFound, map[string]any{"message": "Not Found"})
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{"login": r.PathValue("name"), "id": id})
}

// writePage responds with one page of a list, and with a Link header if more pages follow.
func writePage(w http.ResponseWriter, r *http.Request, all []any) {
	size, err := strconv.Atoi(r.FormValue("per_page"))
	if err != nil || size < 1 || size > 100 {
		size = 30
	}
	n, err := strconv.Atoi(r.FormValue("page"))
	if err != nil || n < 1 {
		n = 1
	}
	from, to := min((n-1)*size, len(all)), min(n*size, len(all))
	if to < len(all) {
		w.Header().Set("Link",
			fmt.Sprintf(`<https://%s%s?per_page=%d&page=%d>; rel="next", <https://%[1]s%[2]s?page=9>; rel="last"`,
				r.Host, r.URL.Path, size, n+1))
	}
	writeJSON(w, http.StatusOK, append([]any{}, all[from:to]...))
}
