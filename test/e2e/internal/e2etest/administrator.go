package e2etest

import (
	"net/http"
	"path/filepath"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// SwitchToAdministrator creates the administrator of docs/production.md, and revokes the root token as that
// guide does. Root is the administrator's token from then on.
func (c *Driver) SwitchToAdministrator() {
	c.T.Helper()
	NeedPrograms(c.T, "openssl")
	p, root := c.NewPage(), c.Root
	// The guides of an earlier release also get today's administrator, because some of them expect a root token.
	p.Examples = splitExamples(cmdtest.ReadFile(c.T, filepath.Join(repositoryRoot(), "docs/production.md")))
	setup := p.Example("grove policy write admin")
	login, _, _ := strings.Cut(p.Example("admin=$(grove login"), "until grove operator diagnose")
	p.RunScript(setup + login)
	c.Root = p.Variable("admin")
	c.Expect(http.StatusForbidden, c.Nodes[0], "GET", "auth/token/lookup-self", root, nil)
}
