package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestRegionsGuide follows docs/regions.md with one node of the home region and the distant one, which get the options
// of the page.
func TestRegionsGuide(t *testing.T) {
	t.Parallel()
	const page = "docs/regions.md"
	blocks := regexp.MustCompile("(?s)```hcl\nstorage \"raft\" \\{\n(.*?)\\}\n(.*?)```").
		FindAllStringSubmatch(e2etest.ReadManual(t, page), -1)
	if len(blocks) != 3 {
		t.Fatalf("got %d configurations, want one for each of 3 layouts", len(blocks))
	}
	c := newCluster(t, 2)
	home, distant := c.Nodes[0], c.Nodes[1]
	local := fmt.Sprint("127.0.0.1:", distant.Port()+3)
	listener := regexp.MustCompile(`tls_cert_file.*\n.*tls_key_file.*`).ReplaceAllString(blocks[2][2], "tls_disable = true")
	if err := c.Configure(home, blocks[0][1]); err != nil {
		t.Fatal(err)
	}
	if err := c.Configure(distant, blocks[2][1]); err != nil {
		t.Fatal(err)
	}
	cmdtest.WriteFile(t, distant.Config(), cmdtest.ReadFile(t, distant.Config())+strings.Replace(listener, "10.1.0.1:8210", local, 1))
	c.Restart(home, distant)
	init := c.AwaitStatus(200, home, "PUT", "sys/init", "", map[string]any{"secret_shares": 1, "secret_threshold": 1})
	c.Root = init.Text("root_token")
	c.AwaitVoters(1)

	p := c.OpenPage(page, "https://10.1.0.1:8210", "http://"+local)
	p.RunScript("until grove operator raft autopilot state | grep eu-central-1a; do sleep 0.1; done\n")
	p.Follow()
	p.RunScript(`until curl -sSi -H "X-Vault-Token: $VAULT_TOKEN" $distant/v1/auth/token/lookup-self | grep -i X-Grove-Age-Ms; do sleep 0.1; done
`)
}
