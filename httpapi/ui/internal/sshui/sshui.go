// Package sshui has the pages of an SSH mount that need more than a generated form: its issuers, and
// the signing of a key. Package settings has its roles.
//
// Contract: no page shows a private key, and none generates one for a user.
package sshui

import (
	"embed"

	"github.com/tokengrove/grove/httpapi/ui/internal/camount"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

// Family returns the pages of this package.
func Family() page.Family {
	route := camount.SSH.Route
	return page.Family{Name: "sshui", Files: files, Routes: []page.Route{
		route("", showIssuers, nil),
		route("/issuer", addIssuer, addIssuer),
		route("/sign", signKey, signKey),
	}}
}
