package request

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Exchange holds the terms that a token exchange adds to the token creation or the login that
// carries it out. Only Resource grants a right.
type Exchange struct {
	Constraints token.Constraints
	// End is the latest time at which the token of a login may expire, or zero.
	End time.Time
	// Clients has the trails of the client and of the actor. The new token descends from them as
	// well as from its subject.
	Clients token.Trail
	// Resource is the URI of a resource whose AppRole is the actor, or "". A consent to that resource
	// may then create its one generation of children, without a grant.
	Resource string
}

// ExchangeError refuses an exchange that asks for more than its subject has.
type ExchangeError struct {
	Code  string // of OAuth2
	cause *apierror.Error
}

// Error returns the description.
func (e *ExchangeError) Error() string { return e.cause.Error() }

// Unwrap returns the error with its HTTP status.
func (e *ExchangeError) Unwrap() error { return e.cause }

func exceedsSubject(code, format string, args ...any) error {
	return &ExchangeError{code, apierror.New(http.StatusBadRequest, fmt.Sprintf(format, args...))}
}

// Check refuses the exchange if it asks for a scope or an audience beyond the given policies and
// audience of its subject.
func (x *Exchange) Check(policies, audience []string) error {
	for _, name := range x.Constraints.Scope {
		if !slices.Contains(policies, name) && !slices.Contains(policies, policy.Root) {
			return exceedsSubject("invalid_scope", "the subject lacks the policy %.64s: "+
				"scope takes some of its policies, separated by spaces: %s", name, ListNames(policies))
		}
	}
	for _, name := range x.Constraints.Audience {
		if len(audience) > 0 && !slices.Contains(audience, name) {
			return exceedsSubject("invalid_target", "the subject is not meant for %.200s: "+
				"an exchange can only narrow its audience: %s", name, ListNames(audience))
		}
	}
	return nil
}
