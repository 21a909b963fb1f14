package page

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/wire"
)

const lookupSelf = "auth/token/lookup-self"

// Session is the content of the session cookie. The user can change it, so only Token has
// authority; the other fields serve the display and Sign out.
type Session struct {
	Token    string    `json:"id"`
	Accessor string    `json:"accessor"`
	Name     string    `json:"display_name"`
	Expires  time.Time `json:"expire_time,omitzero"`
	// Issued is set if the sign-in has created the token. Signing out then revokes it.
	Issued bool `json:"issued,omitempty"`
	// Authorizes is set if the token may be a login that gives access to applications. Signing out ends that access.
	Authorizes bool `json:"authorizes,omitempty"`
	// Entity tells whether a later sign-in is by the same person.
	Entity string `json:"entity_id,omitempty"`
	// Metered is set if the token has a budget. Pages then send no requests in the background.
	Metered bool `json:"metered,omitempty"`
	// Home is the namespace of the token, and Namespace is the one that the user has picked.
	Home      string `json:"namespace_path,omitempty"`
	Namespace string `json:"picked,omitempty"`
}

// sessionEnded is the error of a request that needs a new sign-in.
type sessionEnded struct{ reason string }

func (e *sessionEnded) Error() string { return e.reason }

// endedBy returns a *sessionEnded if err refuses the token itself, and otherwise nil. The failed
// call must not name a second token, whose refusal could be mistaken for the end of the session.
func (s Session) endedBy(err error) error {
	if Status(err) != http.StatusForbidden {
		return nil
	}
	lock, locked := strings.CutPrefix(err.Error(), "permission denied: token is locked")
	switch {
	case locked:
		return &sessionEnded{"Your token is locked" + lock}
	case strings.HasPrefix(err.Error(), "permission denied: invalid token: the checksum"):
		return &sessionEnded{"This key has a typing error. Copy it again."}
	case strings.HasPrefix(err.Error(), "permission denied: the token is bound to a client certificate"):
		return &sessionEnded{"This token is bound to a client certificate, which your browser has not presented."}
	case err.Error() != invalidToken:
		return nil
	case s.Name == "":
		return &sessionEnded{"This token is not valid. It may have expired or been revoked."}
	case !s.Expires.IsZero() && time.Until(s.Expires) < time.Second: // allows for clock skew
		return &sessionEnded{"Your token has expired. Sign in again."}
	}
	return &sessionEnded{"Your token was revoked, or it ended with its parent. Sign in again."}
}

// StartSession verifies a token and stores it in the session cookie. It signs another person out.
func (c *Context) StartSession(token string, issued bool) error {
	if c.Node.Standby() {
		return c.startStandbySession(token)
	}
	var self wire.TokenData
	user := *c
	user.Session = Session{Token: token}
	err := user.Read(Path(lookupSelf), nil, &self)
	switch ended := user.Session.endedBy(err); {
	case ended != nil:
		return Errorf(http.StatusForbidden, "%v", ended)
	case Status(err) == http.StatusForbidden:
		return Errorf(http.StatusForbidden,
			"%v The default policy grants that. A token that is bound to other addresses is refused, too.", err)
	case err != nil:
		return err
	case self.NumUses != 0 || user.checkSession() != nil: // the lookup may have taken the last use
		return Errorf(http.StatusForbidden, "This token has a limited number of uses, "+
			"and every page would consume several. This check has consumed one.")
	}
	user.Namespace = self.NamespacePath
	s := Session{
		Token: token, Accessor: string(self.Accessor), Name: truncate(user.ownLabel(&self), shortLength), Issued: issued,
		Entity: self.EntityID, Metered: self.Budget != nil, Home: self.NamespacePath, Namespace: self.NamespacePath,
	}
	if self.ExpireTime != nil {
		s.Expires = *self.ExpireTime
	}
	if strings.HasPrefix(c.Namespace, s.Home) {
		s.Namespace = c.Namespace
	}
	isLogin := self.Orphan && s.Entity != "" && s.Accessor != ""
	s.Authorizes = isLogin && s.Home == ""
	return c.replaceSession(s)
}

// startStandbySession accepts only a root token. A standby refuses lookups, so the token must read a
// route that operates the cluster.
func (c *Context) startStandbySession(token string) error {
	user := *c
	user.Session = Session{Token: token}
	err := user.Read(Path("sys/storage/raft/archive/config").Sudo(), nil, nil)
	if Status(err) == http.StatusForbidden {
		return Errorf(http.StatusForbidden,
			"Only a root token of this cluster can sign in to a standby, if it is current. The answer was: %v", err)
	} else if err != nil {
		return err
	}
	return c.replaceSession(Session{Token: token, Name: "root"})
}

// HasLiveSession reports whether the browser of a public route is signed in with a token that works now.
func (c *Context) HasLiveSession() (bool, error) {
	var s Session
	if !c.Cookies.Get(sessionCookie, &s) || s.Token == "" {
		return false, nil
	}
	err := c.site.api.CheckToken(c.Request, s.Token)
	if apierror.IsRefusal(err) && apierror.From(err).Status != http.StatusTooManyRequests {
		return false, nil
	}
	return err == nil, limitError(err)
}

// EndSession removes the cookies of the session.
func (c *Context) EndSession() {
	c.Cookies.Delete(sessionCookie)
	c.Cookies.Delete(earlierCookie)
}

// checkSession returns an error if the token could not start a session now.
func (c *Context) checkSession() error {
	if !c.Node.Serving() {
		return nil
	}
	err := c.Read(Path(lookupSelf), nil, nil)
	if Status(err) != http.StatusForbidden {
		return nil
	}
	return cmp.Or[error](c.Session.endedBy(err),
		&sessionEnded{"Your token is bound to another address, or has lost read on " + lookupSelf + "."})
}

// redirectToSignIn leads to the sign-in page, which shows the reason and returns to this page. The
// cookie stays, so that every open tab learns the reason.
func (c *Context) redirectToSignIn(reason string) error {
	// An event stream would follow the redirect, and use up the reason that is meant for the user.
	if c.wantsJSON() || c.isLiveUpdate() || c.Request.Header.Get("Accept") == "text/event-stream" {
		return c.sendJSON(http.StatusUnauthorized, map[string]string{"error": "The session has ended."})
	}
	if reason != "" {
		c.Cookies.setFlash("warn", reason, c.undo)
	}
	query := url.Values{}
	if here := c.Request.URL.RequestURI(); c.Request.Method == http.MethodGet && here != Home {
		query.Set("next", here)
	}
	if c.Session.Home != "" {
		query.Set("namespace", c.Session.Home)
	}
	return c.Redirect(strings.TrimSuffix(SignIn+"?"+query.Encode(), "?"))
}
