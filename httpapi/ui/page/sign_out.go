package page

import (
	"cmp"
	"net/http"
	"slices"
)

const (
	// earlierCookie has the tokens that later sign-ins of the same person have replaced, the oldest first.
	earlierCookie = "grove_earlier"
	// maxEarlier keeps that cookie near 3 KiB. Common proxies refuse more than 8 KiB for all cookies together.
	maxEarlier = 20

	invalidToken = "permission denied: invalid token"
)

// accessFilters select what a login has given to applications. The codes are first, so that none becomes an
// access token after those have ended.
var accessFilters = []string{
	`path == "sys/grove/ticket/code"`,
	`path matches "^sys/grove/oauth2/(sign-in|consent)/"`,
}

// heldToken is a token that the browser has signed in with. The fields are those of Session.
type heldToken struct {
	Token      string `json:"t"`
	Accessor   string `json:"a"`
	Issued     bool   `json:"i,omitempty"`
	Authorizes bool   `json:"z,omitempty"`
}

func (s Session) held() heldToken { return heldToken{s.Token, s.Accessor, s.Issued, s.Authorizes} }

// needsEnding reports whether Sign out has anything to do for the token.
func (h heldToken) needsEnding() bool { return h.Issued || h.Authorizes }

// is reports whether s has this token, perhaps with another key. A batch token has no accessor.
func (h heldToken) is(s Session) bool {
	return cmp.Or(h.Accessor, h.Token) == cmp.Or(s.Accessor, s.Token)
}

// heldTokens returns the tokens that Sign out must end, the oldest first. s is the browser's session.
func (c *Context) heldTokens(s Session) (held []heldToken) {
	c.Cookies.Get(earlierCookie, &held)
	return slices.DeleteFunc(append(held, s.held()), func(h heldToken) bool { return !h.needsEnding() })
}

// storedSession returns the session in the browser's cookie, also on a public page.
func (c *Context) storedSession() (s Session) {
	c.Cookies.Get(sessionCookie, &s)
	return s
}

// HoldsTokens reports whether Sign out has anything to end. That can be so after the session's own token has ended.
func (c *Context) HoldsTokens() bool { return len(c.heldTokens(c.storedSession())) > 0 }

// replaceSession makes next the browser's session. If the person stays the same, her earlier tokens stay
// valid until Sign out, so that a fresh login for one application does not end her access at the others.
// All other tokens end now, and so do the oldest ones that the cookie has no room for.
func (c *Context) replaceSession(next Session) error {
	previous := c.storedSession()
	var earlier []heldToken
	for _, h := range c.heldTokens(previous) {
		if h.is(next) {
			next.Issued = next.Issued || h.Issued
		} else {
			earlier = append(earlier, h)
		}
	}
	if err := c.Cookies.Set(sessionCookie, next, 0); err != nil {
		return err
	}
	kept := 0
	if isSamePerson := next.Entity != "" && next.Entity == previous.Entity; isSamePerson {
		kept = c.rememberNewest(earlier)
	}
	if kept == 0 {
		c.Cookies.Delete(earlierCookie)
	}
	if err := c.endTokens(earlier[:len(earlier)-kept]); err != nil {
		warning := "An earlier sign-in in this browser may still be valid. " + err.Error()
		c.warnings = append(c.warnings, warning)
		c.Cookies.setFlash("warn", warning, undoOffer{})
	}
	return nil
}

// rememberNewest stores as many of the last tokens as fit, and returns their number.
func (c *Context) rememberNewest(held []heldToken) int {
	n := min(len(held), maxEarlier)
	for n > 0 && c.Cookies.Set(earlierCookie, held[len(held)-n:], 0) != nil {
		n--
	}
	return n
}

// SignOut removes the session, and ends what all its sign-ins have obtained. It reports whether these have
// issued a token. The error describes a failed revocation for the user.
func (c *Context) SignOut() (issued bool, err error) {
	held := c.heldTokens(c.storedSession())
	c.EndSession()
	return slices.ContainsFunc(held, func(h heldToken) bool { return h.Issued }), c.endTokens(held)
}

// endTokens goes on after a failure, and returns the first one.
func (c *Context) endTokens(held []heldToken) (failure error) {
	for _, h := range slices.Backward(held) {
		err := c.endToken(h)
		hasEnded := err == nil || err.Error() == invalidToken
		if !hasEnded && failure == nil {
			failure = Errorf(Status(err), "A revocation has failed, so look for the tokens on Home: %v", err)
		}
	}
	return failure
}

// endToken revokes a token that only this browser knows. A token that the user has entered may be in use
// elsewhere, so it stays valid, and only its codes and access tokens end.
func (c *Context) endToken(h heldToken) error {
	if !c.Node.Serving() {
		return Errorf(http.StatusServiceUnavailable, "this node serves no requests now")
	}
	user := *c
	user.Session = Session{Token: h.Token}
	user.Namespace = ""
	if h.Issued {
		return user.Write(Path("auth/token/revoke-self"), nil, nil)
	}
	var failure error
	for _, filter := range accessFilters {
		body := map[string]any{"filter": filter, "below": h.Accessor, "require_match": true}
		failure = cmp.Or(failure, user.Write(Path("sys/grove/own/tokens/revoke"), body, nil))
	}
	return failure
}
