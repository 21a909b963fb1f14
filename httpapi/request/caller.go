package request

import (
	"net/netip"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// CallerState is what a request knows of its caller. The Gatekeeper fills it in at each attempt, and
// handlers read it. Authorization checks and logins set it themselves, and so does a handler that
// copies the Context to judge a variant of the request.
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
	WithoutGrant        bool            // no policy grants the request; see ByToken and Route.WaivesGrant
	// ReportedClient is the address of the client for which a gateway asks, or zero.
	ReportedClient netip.Addr

	route   *Route     // of the last admission; may be nil
	rules   pendingACL // of the caller
	bound   acl.ACL    // the storage behind DecidedBy, which saves an allocation
	adopted token.ID   // the last token that this request has adopted or barred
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

// CallerIsRoot reports whether the caller is a root token without limits, constraints, a number of
// uses or a budget. The routes that require such a token give access to keys or states with which a
// restricted caller could escape its restrictions.
func (c *CallerState) CallerIsRoot() bool { return c.CallerHasAllRights() && !isConfined(&c.Caller) }

// CallerHasAllRights reports whether the caller is a root token without inline rules or other
// token.Limits. Unlike CallerIsRoot, it accepts a token with constraints, a number of uses or a
// budget. It is for routes that cannot help a token escape those.
func (c *CallerState) CallerHasAllRights() bool {
	return c.Caller.HasPolicy(policy.Root) && c.Caller.Limits == ""
}

// CallerView returns the view of the caller's own namespace, which may lie above the namespace of
// v. The gates have admitted the caller, so it may read there. Without a caller, the result is v.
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
