// Package github implements Vault's login method for members of a GitHub organization. GitHub
// resolves a personal access token to a user and GitHub teams, and the mount maps those to policies.
//
// Each renewal checks the personal access token again, so it is stored, sealed, with the Grove
// token.
//
// Storage (names are lower case):
//
//	config          the organization
//	map/teams/NAME  policies of a GitHub team, by name or slug; "default" applies to all members
//	map/users/NAME  policies of a user; "default" applies to all members
//
// The package uses net/http because it needs only a few GET requests, and go-github limits neither
// the number of pages nor the size of bodies.
package github

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// method implements engine.Method.
type method struct {
	servers *remote.Pool
	ca      string // trusted CAs in PEM; empty means the system roots
}

// New returns the GitHub login method.
func New() engine.Method { return &method{servers: remote.NewPool("GitHub")} }

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.Method.
func (m *method) Paths() []engine.Path {
	paths := []engine.Path{
		{Pattern: "login", Login: true, Fields: engine.Fields{"token": engine.Text}, Ops: ops{engine.Write: m.login}},
		{Pattern: "config", Schema: configSchema, Ops: ops{engine.Read: readConfig, engine.Write: m.writeConfig}},
	}
	return append(paths, append(teams.paths("team"), users.paths("user")...)...)
}
