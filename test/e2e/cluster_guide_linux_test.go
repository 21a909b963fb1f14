package e2e

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestClusterGuide makes the TLS cluster of docs/production.md, and follows the guides that need
// such a cluster. The nodes keep their ports: Linux has a whole network of loopback addresses.
func TestClusterGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "openssl")
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(256))
	c := newCluster(t, 1) // is never started
	files := t.TempDir()
	p := c.OpenPage("docs/production.md", "10.0.0.", network, "/etc/grove/", "", "/var/lib/grove", "data",
		"/var/log/grove", files, "/var/backups/grove", t.TempDir(), "/mnt/archive/grove", t.TempDir())
	p.Run("Grove API authority")
	p.Example("awskms") // test/e2e/seal tests the key services
	p.WriteFile("seal.hcl", fmt.Sprintf("%saudit_directory = %q\n", staticSeal, files))
	p.Run("retry_join")
	for _, node := range []string{"grove1", "grove2", "grove3"} {
		p.StartScript("cd " + node + " && exec grove server -config=.")
	}
	p.RunScript("until grove status -health -ca-cert=ca.crt -address=https://" + network + "1:8200; do sleep 0.1; done\n")
	p.Follow()
	p.RunChecked(`grove list sys/leases/lookup # prints: auth/
VAULT_TOKEN=$(cat grove-token)
grove token renew -field=token_duration # prints: 86400
curl -sS --cacert ca.crt -H "X-Vault-Token: $VAULT_TOKEN" "$VAULT_ADDR/v1/sys/metrics" # prints: grove_diagnose_severity
VAULT_TOKEN=$(cd grove1 && grove operator generate-root -config=. -field=token)
`)

	for _, name := range []string{"docs/cluster.md", "docs/login/cert.md", "docs/bound-tokens.md"} {
		guide := c.OpenPage(name)
		guide.Env = append(guide.Env,
			"VAULT_ADDR="+p.Variable("VAULT_ADDR"), "VAULT_TOKEN="+p.Variable("VAULT_TOKEN"), "VAULT_CACERT="+filepath.Join(p.Dir, "ca.crt"))
		guide.Follow()
	}
}
