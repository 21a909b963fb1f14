package request

import (
	"net/netip"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// CallerState is what a request knows of its caller. The Gatekeeper fills it in at each attempt, and
// handlers read it. Checks, logins and copies that judge a variant of the request set it themselves.
type CallerState struct {
	Caller token.Record // zero if the token is missing or unknown
	Auth   Authorization
}

// Authorization holds the inputs and the result of the admission.
type Authorization struct {
	RefusedBy   Gate
	Decision    acl.Decision
	Evaluations int // number of ACL checks so far
	// DecidedBy is the ACL behind Decision. It is nil if the entrance has consulted none.
	DecidedBy *acl.ACL
	// CaseInsensitiveFrom is the first path segment that rules match regardless of case; 0 means
	// none.
	CaseInsensitiveFrom int
	TargetExists        bool            // the write is an update, not a create
	Status              fsm.TokenStatus // of the caller
	InDoubt             bool            // see InspectedToken
	// ReportedClient is the address of the client for which a gateway asks, or zero.
	ReportedClient netip.Addr

	route   *Route     // of the last admission; may be nil
	rules   pendingACL // of the caller
	bound   acl.ACL    // holds DecidedBy, which then needs no allocation
	adopted token.ID   // the last token that this request has adopted
	// adoptionFailed reports that the last attempt at an adoption has failed, so the old server may have that token.
	adoptionFailed bool
	batch          *fsm.BatchToken // the caller's decrypted batch token
	named          *fsm.BatchToken // see openNamed
	trail          token.Trail     // see Origins.Caller
	entity         EntityValues    // for the templates of the caller's policies
	hash           token.Hash      // cached hash of Input.Token
	hashSalt       token.Salt      // salt of hash; an empty replica has none yet

	lookup       callerLookup
	limitCounted bool // see CountLimitRefusal
}

// HasToken reports whether the request has a live token.
func (c *CallerState) HasToken() bool { return !c.Caller.Hash.IsZero() }

// ForgetCaller drops all that is known of the caller, before Input.Token changes.
func (c *CallerState) ForgetCaller() {
	c.Caller = token.Record{}
	c.Auth = Authorization{Evaluations: c.Auth.Evaluations}
}

// CallerIsRoot reports whether the caller is a root token without inline rules, uses or a budget. The routes
// that ask for one give keys or states with which a caller could shed such limits.
func (c *CallerState) CallerIsRoot() bool { return c.CallerHasAllRights() && !isConfined(&c.Caller) }

// CallerHasAllRights reports whether the caller is a root token without inline rules or other token.Limits.
// Unlike CallerIsRoot, it accepts one with uses or a budget, for routes that cannot help it escape them.
func (c *CallerState) CallerHasAllRights() bool {
	return c.Caller.HasPolicy(policy.Root) && c.Caller.Limits == ""
}

// CallerView returns the view of the caller's own namespace, which may lie above that of v. The gates have
// admitted the caller, so it reaches that namespace. Without a caller, the result is v.
func (c *CallerState) CallerView(v fsm.ScopeView) fsm.ScopeView {
	if !c.HasToken() {
		return v
	}
	return fsm.AcrossNamespaces(v).HomeOf(&c.Caller)
}

// CallerMayCreate reports whether the caller may make tokens. That depends on entities, which may belong to a
// namespace above its own.
func (c *CallerState) CallerMayCreate(v fsm.ScopeView) bool {
	return fsm.AcrossNamespaces(v).Tokens().MayCreate(c.Caller.Login)
}
