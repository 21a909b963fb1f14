package idtoken

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
)

// OpenIDScope is the scope that asks for an ID token. Every provider has it, and it has no template.
const OpenIDScope = "openid"

// Scope defines the claims about a person that a client gets on request.
type Scope struct {
	Template    string `json:"template"`
	Description string `json:"description"`
}

func (s *Scope) asRole() *Role { return &Role{Template: s.Template, EntitySelectors: true} }

// Validate checks the template. It cannot describe a token, because the ID token comes from a login and
// the user info from an access token, and both must state the same.
func (s *Scope) Validate() error {
	for _, p := range placeholder.FindAllString(s.Template, -1) {
		if name := strings.Trim(p, "{} "); strings.HasPrefix(name, "token.") {
			return engine.Invalid("template parameter %.128q: a scope describes a person, "+
				"so use the parameters that start with identity. or time.", name)
		}
	}
	return s.asRole().validateTemplate(slices.Concat(reservedClaims, []string{NoLoginClaim, "cnf", "act", "azp", "nbf"}))
}

// LoadScopes returns the named scopes. It returns a description of the first claim that two of them set,
// or "". A missing scope sets no claim.
func LoadScopes(settings setting.Table, names []string) (scopes []*Scope, conflict string, err error) {
	setBy := map[string]string{}
	for _, name := range names {
		s, err := Load[Scope](settings, ScopePrefix+name)
		if err != nil {
			return nil, "", err
		}
		if s == nil {
			continue
		}
		claims, err := claimNames(s.Template)
		if err != nil {
			return nil, "", err
		}
		for _, claim := range claims {
			if other := setBy[claim]; other != "" && conflict == "" {
				conflict = "the scopes " + other + " and " + name + " have the conflicting top-level claim " + claim
			}
			setBy[claim] = name
		}
		scopes = append(scopes, s)
	}
	return scopes, conflict, nil
}

// ScopeClaims returns the claims that the named scopes make about e. It leaves out empty texts (OpenID
// Connect Core, 5.3.2), or an application would take all people without an email address for one.
func ScopeClaims(settings setting.Table, names []string, e Entity, now time.Time) (map[string]any, error) {
	scopes, conflict, err := LoadScopes(settings, names)
	if err != nil {
		return nil, err
	}
	if conflict != "" {
		return nil, engine.Invalid("%s: ask for only one of them", conflict)
	}
	claims := map[string]any{}
	for _, s := range scopes {
		rendered, err := s.asRole().render(&token.Record{}, e, now)
		if err != nil {
			return nil, err
		}
		for name, value := range rendered { // order: a copy
			if string(value) != `""` {
				claims[name] = value
			}
		}
	}
	return claims, nil
}
