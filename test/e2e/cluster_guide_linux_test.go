package e2e

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestClusterGuide makes the TLS cluster of docs/cluster.md, and follows the guide to client
// certificates on it. The nodes keep their ports: Linux has a whole network of loopback addresses.
func TestClusterGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "openssl")
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(256))
	c := newCluster(t, 1) // is never started
	p := c.OpenPage("docs/cluster.md", "10.0.0.", network, "/etc/grove/", "", "/var/lib/grove", "data")
	p.Run("Grove API authority")
	p.Run(">cluster.key")
	for _, node := range []string{"grove1", "grove2", "grove3"} {
		p.StartScript("cd " + node + " && exec grove server -config=grove.hcl")
	}
	p.RunScript("until grove status -health -ca-cert=ca.crt -address=https://" + network + "1:8200; do sleep 0.1; done\n")
	p.Follow()

	for _, name := range []string{"docs/login/cert.md", "docs/bound-tokens.md"} { // they need TLS
		certificates := c.OpenPage(name)
		certificates.Env = append(certificates.Env,
			"VAULT_ADDR="+p.Variable("VAULT_ADDR"), "VAULT_TOKEN="+p.Variable("VAULT_TOKEN"), "VAULT_CACERT="+filepath.Join(p.Dir, "ca.crt"))
		certificates.Follow()
	}
}
