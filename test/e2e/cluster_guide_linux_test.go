package e2e

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
)

// TestClusterGuide makes the TLS cluster of docs/cluster.md, and follows the guide to client
// certificates on it. The nodes keep their ports: Linux has a whole network of loopback addresses.
func TestClusterGuide(t *testing.T) {
	t.Parallel()
	needPrograms(t, "openssl")
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(256))
	c := newCluster(t, 1) // is never started
	p := c.openPage("docs/cluster.md", "10.0.0.", network, "/etc/grove/", "", "/var/lib/grove", "data")
	p.run("Grove API authority")
	p.run(">cluster.key")
	for _, node := range []string{"grove1", "grove2", "grove3"} {
		p.startScript("cd " + node + " && exec grove server -config=grove.hcl")
	}
	p.runScript("until grove status -health -ca-cert=ca.crt -address=https://" + network + "1:8200; do sleep 0.1; done\n")
	p.follow()

	certificates := c.openPage("docs/login/cert.md")
	certificates.env = append(certificates.env,
		"VAULT_ADDR="+p.variable("VAULT_ADDR"), "VAULT_TOKEN="+p.variable("VAULT_TOKEN"), "VAULT_CACERT="+filepath.Join(p.dir, "ca.crt"))
	certificates.follow()
}
