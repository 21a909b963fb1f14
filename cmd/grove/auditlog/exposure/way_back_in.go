package exposure

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// WayBackIn is something that the source has read or set up, and that may allow a login with a new origin.
type WayBackIn struct {
	Kind   WayKind   `json:"kind"`
	Path   string    `json:"path"`
	Since  time.Time `json:"since"`
	Remedy string    `json:"remedy"`
	// Logins counts the later logins that may have used it, and that do not descend from the source.
	Logins  int            `json:"logins"`
	Clients []*LoginClient `json:"clients"` // at most maxCallers

	index       uint64          // of the log at Since
	mount, name string          // of the login method, and of its user or role
	jwts        map[string]bool // as the devices have recorded them
}

// WayKind tells which logins a way back in allows.
type WayKind string

// The kinds of ways back in.
const (
	RoleID      WayKind = "role ID"
	User        WayKind = "user"
	LoginRole   WayKind = "role"
	LoginMethod WayKind = "login method"
	JWT         WayKind = "JWT"
	Certificate WayKind = "certificate"
)

var remedies = map[WayKind]string{
	RoleID:      "replace it if the role has bind_secret_id=false",
	User:        "delete the user, or reset its password and settings",
	LoginRole:   "delete the role, or reset its settings",
	LoginMethod: "disable the method, or reset its settings",
	JWT:         "rotate its key with verification_ttl=0",
	Certificate: "replace the issuer if the role has no_store",
}

// wayRoutes matches "read" or "write", a space and the typedRoute. The first match counts, so any other change
// of a login method concerns all of its logins. The groups are the object and its name.
var wayRoutes = []struct {
	kind    WayKind
	pattern *lazyregexp.Regexp
}{
	{RoleID, lazyregexp.New(`^read auth (role/([^/]+)/role-id)`)},
	{User, lazyregexp.New(`^write auth ((?:map/)?users/([^/]+))`)},
	{LoginRole, lazyregexp.New(`^write auth ((?:role|certs)/([^/]+))`)},
	{LoginMethod, lazyregexp.New(`^write auth ()()`)},
	{JWT, lazyregexp.New(`^read identity (oidc/token/(.+))`)},
	{Certificate, lazyregexp.New(`^write pki ((?:issuer/[^/]+/)?(?:issue|sign|sign-verbatim)/(.+))`)},
}

// wayOf returns nil if the request prepares no login.
func wayOf(x *exchange) *WayBackIn {
	route := typedRoute(x)
	switch {
	case x.failed() || x.Point == "auth/token/":
		return nil
	case x.reads():
		route = "read " + route
	case changeKind(x) != "":
		route = "write " + route
	default:
		return nil
	}
	for _, r := range wayRoutes {
		if m := r.pattern.FindStringSubmatch(route); m != nil {
			return &WayBackIn{
				Kind: r.kind, Path: strings.TrimSuffix(x.Namespace.Path+x.Point+m[1], "/"), Since: x.time, Remedy: remedies[r.kind],
				Clients: []*LoginClient{}, index: x.outcome.Index, mount: x.Point, name: m[2], jwts: map[string]bool{},
			}
		}
	}
	return nil
}

// waysBackIn holds the ways by their paths.
type waysBackIn map[string]*WayBackIn

// add takes a request of the source.
func (all waysBackIn) add(x *exchange) {
	w := wayOf(x)
	if w == nil {
		return
	}
	if known := all[w.Path]; known == nil {
		all[w.Path] = w
	} else if w.Since.Before(known.Since) {
		known.Since, known.index = w.Since, w.index
	}
	if w.Kind == JWT {
		jwt, _ := x.response.Data["token"].(string) // "" stands for any, if the response is wrapped or missing
		all[w.Path].jwts[jwt] = true
	}
}
