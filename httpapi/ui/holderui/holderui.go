// Package holderui has the pages of people who hold tokens: their home page, and the pages that
// create tokens and issue credentials.
//
// Contract: the pages need no sudo, and offer only what the user's token may do. A new secret
// appears once, in the answer to the form that has issued it, and never in an address.
package holderui

import (
	"embed"
	"html/template"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates assets
var files embed.FS

// Addresses of pages.
const (
	createURL      = "/ui/new-token"
	credentialsURL = "/ui/credentials"
)

// ownTokensPath is the path of the API that lists the user's tokens.
const ownTokensPath = "sys/grove/own/tokens"

var (
	needCreate = page.Need(createPath, "update")
	homeCrumbs = []page.Crumb{{Label: "Home", URL: page.HolderHome}}
	styles     = []string{"holder.css"}
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "holder", Files: files,
		Funcs: template.FuncMap{
			"seconds": seconds, "deref": func(n *uint64) uint64 { return *n },
			"spent": func(b *wire.Budget) uint64 { return b.Requests - *b.RequestsLeft },
		},
		Links: []page.Link{
			{Label: "Home", URL: page.HolderHome, Icon: "home", Find: findOwnTokens},
			{Label: "Create a token", URL: createURL, Icon: "plus", Needs: needCreate, OrIf: mayUseRole},
			{Label: "Credentials", URL: credentialsURL, Icon: "engine", OrIf: hasCredentials},
		},
		Routes: []page.Route{
			{Path: page.HolderHome, Get: showHome, Post: page.QueryForm(showHome)},
			{Path: page.HolderHome + "/lock", Get: serveLock, Post: serveLock},
			{Path: page.HolderHome + "/unlock", Post: unlock},
			{Path: createURL, Get: showTokenForm, Post: submitTokenForm},
			{Path: credentialsURL, Get: showCredentials},
			{
				Path: credentialsURL + "/new",
				Get:  page.With(findCredential, confirmCredential), Post: page.With(findCredential, issueCredential),
			},
		},
	}
}

func seconds(n int64) string { return page.Duration(time.Duration(n) * time.Second) }
