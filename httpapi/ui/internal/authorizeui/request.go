package authorizeui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	providerFolder = "identity/oidc/provider"
	accessDenied   = "access_denied"
)

// clientParameters are those that a client may set. They lack the fields that state the person's consent.
var clientParameters = []string{
	"client_id", "redirect_uri", "response_type", "response_mode", "scope", "state", "nonce", "max_age", "prompt",
	"code_challenge", "code_challenge_method", "request", "request_uri", "resource",
}

// request is a client's authorization request.
type request struct {
	provider   string
	parameters url.Values
}

func newRequest(c *page.Context, sent url.Values) (*request, error) {
	r := &request{provider: c.Request.PathValue("provider"), parameters: url.Values{}}
	for _, name := range clientParameters {
		if len(sent[name]) > 1 {
			return nil, fmt.Errorf("the parameter %s is repeated, but may appear only once", name)
		}
		if value := sent.Get(name); value != "" {
			r.parameters.Set(name, value)
		}
	}
	return r, nil
}

// isSilent reports whether the client forbids any page that waits for the person.
func (r *request) isSilent() bool {
	return slices.Contains(strings.Fields(r.parameters.Get("prompt")), "none")
}

func (r *request) decisionURL() string {
	return decisionPrefix + url.PathEscape(r.provider) + "?" + r.parameters.Encode()
}

func (r *request) signInURL() string { return page.URL(page.SignIn, "next", r.decisionURL()) }

// answer is a response of the provider's routes, which have the format of OAuth2.
type answer struct {
	Issuer      string `json:"iss"`
	Code        string
	Error       string
	Description string   `json:"error_description"`
	Client      string   // the name, from checkClient
	Consent     *consent // instead of Code, until the person has approved it
}

// isVerified reports whether the redirect URI belongs to the client. The API names its issuer only then.
func (a answer) isVerified() bool { return a.Issuer != "" }

// withError keeps the error of an unverified answer, which says what is wrong with the client.
func (a answer) withError(code, description string) answer {
	if a.isVerified() {
		a.Error, a.Description = code, description
	}
	return a
}

// checkClient verifies the provider, the client and the redirect URI. It needs no session.
func (r *request) checkClient(c *page.Context) (answer, error) {
	query := page.Parameters("client_id", r.parameters.Get("client_id"), "redirect_uri", r.parameters.Get("redirect_uri"))
	return callProvider(c, page.Call{
		Method: http.MethodGet, Path: page.Path(providerFolder, r.provider, "check"), Query: query,
	})
}

// authorize asks for a code. approval is empty until the person has allowed what a page has shown.
func (r *request) authorize(c *page.Context, approval url.Values) (answer, error) {
	body := map[string]string{}
	for name := range r.parameters {
		body[name] = r.parameters.Get(name)
	}
	for name := range approval {
		body[name] = approval.Get(name)
	}
	return callProvider(c, page.Call{
		Method: http.MethodPost, Path: page.Path(providerFolder, r.provider, "authorize"), Body: body,
	})
}

// callProvider returns an error of OAuth2 as an answer, and any other refusal as an error.
func callProvider(c *page.Context, call page.Call) (a answer, err error) {
	rs, err := c.Call(call)
	if err == nil {
		err = json.Unmarshal(rs.Body, &a)
		return a, err
	}
	isBadRequest := rs != nil && rs.Status == http.StatusBadRequest
	if isBadRequest && json.Unmarshal(rs.Body, &a) == nil && a.Error != "" {
		return a, nil
	}
	return answer{}, err
}
