package holderui

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// preview is the API's description of a token that does not exist yet.
type preview struct {
	Policies         []string
	IdentityPolicies []string `json:"identity_policies"`
	TTL              int64
	Orphan           bool
	Rights           page.ResultantACL
	RoleBudget       *struct {
		Requests, Tokens int64
		Refill           string
	} `json:"role_budget"`

	Warnings      []string  `json:"-"`
	SessionEnd    time.Time `json:"-"` // zero unless the session ends before the token would
	EndsAtSignOut bool      `json:"-"`
}

func readPreview(c *page.Context, role string, body map[string]any) (*preview, error) {
	_, hasAlias := body["entity_alias"]
	body = maps.Clone(body)
	delete(body, "entity_alias")
	if role != "" {
		body["role_name"] = role
	}
	p, call := new(preview), page.Call{Method: http.MethodPost, Path: page.Path("sys/grove/token-preview"), Body: body}
	var err error
	if p.Warnings, err = c.Fetch(call, p); err != nil {
		return nil, err
	}
	if hasAlias {
		p.Warnings = append(p.Warnings,
			"The token also gets the policies of the alias's entity, which this preview does not show.")
	}
	if !p.Orphan {
		if p.EndsAtSignOut = c.Session.Issued; p.TTL == 0 || time.Until(c.Session.Expires).Seconds() < float64(p.TTL) {
			p.SessionEnd = c.Session.Expires
		}
	}
	return p, nil
}

// Rules returns the rules that set the token apart from others.
func (p *preview) Rules() []page.Rule {
	return slices.DeleteFunc(p.effectiveRules(), isBasic)
}

// BasicRules returns the rules with which a token manages itself.
func (p *preview) BasicRules() []page.Rule {
	return slices.DeleteFunc(p.effectiveRules(), func(r page.Rule) bool { return !isBasic(r) })
}

// effectiveRules omits each denial that is no exception to another rule.
func (p *preview) effectiveRules() []page.Rule {
	all := p.Rights.Rules()
	return slices.DeleteFunc(slices.Clone(all), func(r page.Rule) bool {
		return r.Denies() && !slices.ContainsFunc(all, func(wider page.Rule) bool {
			return wider.Prefix && !wider.Denies() && strings.HasPrefix(r.Path, wider.Path)
		})
	})
}

// isBasic reports whether the built-in default policy has a rule for the path.
func isBasic(r page.Rule) bool {
	ownEntity := strings.HasPrefix(r.Path, "identity/entity/") && !r.Prefix &&
		slices.Equal(r.Capabilities, []string{"read"})
	return ownEntity || strings.Contains(acl.DefaultPolicyText, `path "`+r.Pattern()+`"`)
}
