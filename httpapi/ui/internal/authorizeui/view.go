package authorizeui

import (
	"cmp"
	"html/template"
	"net/http"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// consent is what the API would grant. The form sends Scope and End back, so that the token gets nothing that
// the page has not shown.
type consent struct {
	Client, Resource, URI string
	Policies, Withheld    []string
	Rules                 []struct {
		Path         string
		Capabilities []string
	}
	MoreRules  int `json:"more_rules"`
	Scope      string
	CallsGrove bool      `json:"calls_grove"`
	End        time.Time `json:"expire_time"`
}

// Duration returns the time until the end, in whole minutes if it has any.
func (c *consent) Duration() time.Duration {
	left := time.Until(c.End)
	return cmp.Or(left.Round(time.Minute), left.Round(time.Second))
}

// view is the dot of all templates. Each uses a part of it.
type view struct {
	User        string
	SignInURL   string
	Destination destination
	ResponseURL template.URL
	Reason      string
	Consent     *consent
}

func newView(c *page.Context, r *request) *view {
	return &view{User: c.Session.Name, SignInURL: r.signInURL(), Destination: r.destination()}
}

func render(c *page.Context, v page.View) error {
	v.WithoutMenu, v.Assets = true, append(v.Assets, "authorize.css")
	return c.Render(v)
}

func renderConsent(c *page.Context, r *request, offered *consent) error {
	v := newView(c, r)
	v.Consent = offered
	return render(c, page.View{Template: "consent", Title: "Allow access?", Data: v, Assets: []string{"consent.js"}})
}

// renderInvalid explains a request that has no verified redirect URI.
func renderInvalid(c *page.Context, reason string) error {
	return render(c, page.View{
		Template: "invalid", Title: "The application's request is not valid", Status: http.StatusBadRequest,
		Data: &view{Reason: reason},
	})
}

// renderDenial stays on Grove's page, because the remedy is often another login, which the application cannot offer.
func renderDenial(c *page.Context, r *request, a answer, reason string) error {
	v := newView(c, r)
	v.Reason, v.ResponseURL = reason, r.responseURL(a)
	if r.isSilent() || v.ResponseURL == "" {
		return forward(c, r, a)
	}
	return render(c, page.View{Template: "denied", Title: "You have no access", Status: http.StatusForbidden, Data: v})
}

// forward takes an answer to the client. A redirect would not do, because the Content-Security-Policy stops
// one that follows a form, such as that of the sign-in.
func forward(c *page.Context, r *request, a answer) error {
	v := newView(c, r)
	if v.ResponseURL = r.responseURL(a); v.ResponseURL == "" {
		return renderInvalid(c, a.Description)
	}
	return render(c, page.View{
		Template: "forward", Title: "Returning to the application", Forward: string(v.ResponseURL), Data: v,
	})
}
