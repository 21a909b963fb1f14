package request

import (
	"cmp"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Input is the request as the client sent it.
type Input struct {
	HTTP   *http.Request
	Writer http.ResponseWriter // only for deadlines and body limits
	Path   string              // without /v1/; ends with a slash for a list
	Data   map[string]any      // body or query
	// Namespace is the one that header and path name. Path is relative to it.
	Namespace *namespace.Namespace
	Token     token.ID
	Part      Part          // nil for a single request
	WrapTTL   time.Duration // positive if the response must be wrapped
	// Exchange is nil unless the request creates a token or logs in for a token exchange, or for
	// OAuth2 client credentials with an audience.
	Exchange *Exchange
	// EphemeralLogin makes a login issue a batch token that serves only this request, and never
	// reaches the client.
	EphemeralLogin bool
	// OAuthClient is the client ID that an ephemeral login has authenticated.
	OAuthClient string
	// StatedClient is the client_id that a caller with a bearer token has sent. Nothing has verified it.
	StatedClient string
}

// Header returns the first value of a header, or "". name must be canonical. http.Header.Get would spend most of its
// time on checking that.
func (in *Input) Header(name string) string {
	if values := in.HTTP.Header[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// AllowTime lets the request take d from now on, whatever the timeouts of the listener are.
func (in *Input) AllowTime(d time.Duration) error {
	c := http.NewResponseController(in.Writer)
	return cmp.Or(wire.ExtendDeadline(c.SetReadDeadline, d), wire.ExtendDeadline(c.SetWriteDeadline, d))
}
