package request

// Entrance names the way in which the requests of a route are admitted.
type Entrance uint8

// The entrances. Those up to ByOAuthClient have a caller, whose token passes all gates.
const (
	// ByPolicy needs a token whose policies allow the request.
	ByPolicy Entrance = iota
	// BySudo is ByPolicy, and also needs the capability sudo.
	BySudo
	// ByToken needs a token but no grant for the route's path, although a deny holds. The handler
	// checks the token's rights on other paths.
	ByToken
	// ByWrappingToken is ByPolicy, and takes a wrapping token in the body or as the caller.
	ByWrappingToken
	// ByOAuthClient is ByPolicy, and accepts the credentials of an AppRole in place of a token.
	ByOAuthClient
	// Login is a login path of an auth method. It ignores the token of a request.
	Login
	// LoginStep is a later request of a login, and has the same rate and concurrency limits as the
	// first.
	LoginStep
	// Report is a write without a token, and has the rate and concurrency limits of a login.
	Report
	// ByOptionalToken is Public, but shows more to a token. That token needs no policy, and is not
	// charged.
	ByOptionalToken
	// Schema is ByOptionalToken without audit records, for data that depends only on the release.
	Schema
	// Public needs no token.
	Public
	// Status is Public, and bypasses the audit devices, as in Vault.
	Status
	// Check is an authorization check, whose caller is the token under test.
	Check
)

// OAuthTokenPath is the only route with the entrance ByOAuthClient that checks no policy.
const OAuthTokenPath = "sys/grove/oauth2/token"

// HasCaller reports whether a request acts with the rights of a token, which pays for it.
func (e Entrance) HasCaller() bool { return e <= ByOAuthClient }

// TakesCredentials reports whether a request may log in.
func (e Entrance) TakesCredentials() bool { return e == Login || e == ByOAuthClient }

// TakesOptionalToken reports whether a request may send a token, which must then be admitted.
func (e Entrance) TakesOptionalToken() bool { return e == ByOptionalToken || e == Schema }

// IsOpen reports whether a request needs neither a token nor credentials.
func (e Entrance) IsOpen() bool { return e > Login }

// Workload names what the requests of a route need besides a request slot and a quorum.
type Workload uint8

// The workloads.
const (
	// Ordinary requests need nothing else.
	Ordinary Workload = iota
	// LargeList responses grow with the number of tokens, and take one of the few slots for lists.
	LargeList
	// Streamed updates have a file as their body, which the handler reads.
	Streamed
	// WithoutQuorum reads use the local state if no read barrier can be passed.
	WithoutQuorum
)

// Enters reports whether the route has that entrance. A nil route is ByPolicy.
func (rt *Route) Enters(e Entrance) bool { return rt.entrance() == e }

func (rt *Route) entrance() Entrance {
	if rt == nil {
		return ByPolicy
	}
	return rt.Entrance
}

// Has reports whether the route has that workload. rt may be nil.
func (rt *Route) Has(w Workload) bool { return rt != nil && rt.Workload == w }

// EnteredBySudo reports whether the route of the request needs sudo.
func (rq *Context) EnteredBySudo() bool { return rq.Auth.route.Enters(BySudo) }
