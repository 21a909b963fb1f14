package wire

import (
	"cmp"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// unnamedToken is the display name of a token whose creator has chosen none.
const unnamedToken = "token"

// Label returns the name under which all pages and tables show the token. A login reads as its owner, and a
// token without a chosen name tells its role and owner. owner is an EntityLabel, or "" if that is unknown.
func (d *TokenData) Label(owner string) string {
	if IsGeneratedEntityName(owner) {
		owner = ""
	}
	name := cmp.Or(d.FullName, d.DisplayName, unnamedToken)
	isLogin := strings.HasPrefix(d.Path, "auth/") && !strings.HasPrefix(d.Path, "auth/token/")
	offer, isCollected := strings.CutPrefix(d.Path, token.RequestPath)
	purpose, isTicket := strings.CutPrefix(d.Path, token.TicketPath)
	switch {
	case isLogin:
		return cmp.Or(owner, d.loginLabel(), name)
	case isCollected:
		return offer + " token of " + cmp.Or(owner, name)
	case isTicket:
		return purpose + " of " + cmp.Or(owner, name)
	case name != unnamedToken:
		return name
	}
	if d.Role != "" {
		name = d.Role + " " + name
	}
	if owner != "" {
		name += " of " + owner
	}
	return name
}

// loginLabel returns METHOD:NAME as far as the token itself tells it, and otherwise "".
func (d *TokenData) loginLabel() string {
	method, _, _ := strings.Cut(strings.TrimPrefix(d.Path, "auth/"), "/login")
	prefix := strings.ReplaceAll(method, "/", "-")
	account, hasAccount := strings.CutPrefix(d.DisplayName, prefix+"-")
	switch ofKubernetes := serviceAccount(d.Meta); {
	case d.DisplayName == prefix && d.Meta["role_name"] != "":
		return method + ":" + d.Meta["role_name"]
	case !hasAccount:
		return ""
	case account == strings.ReplaceAll(ofKubernetes, "/", "-"):
		return method + ":" + ofKubernetes
	}
	return method + ":" + account
}
