package seal

import (
	"context"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestPGPGuide lets GnuPG decrypt every result. Amy has an RSA key, Bob one on Curve25519, which is the
// default from GnuPG 2.3 on, and Eve one on NIST's P-256.
func TestPGPGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "awk", "jq", "gpg", "gpg-agent", "gpgconf")
	c := newCluster(t, 1, shamirBlock)
	c.Restart(c.Nodes...)
	c.AwaitStatus(501, c.Nodes[0], "GET", "sys/health", "", nil)
	page := c.OpenPage("docs/pgp.md")
	t.Cleanup(func() { page.Shell(context.Background(), "gpgconf --kill gpg-agent").Run() }) // that of page.Dir
	page.RunScript(`gpg() { command gpg --batch --passphrase '' "$@"; }
fingerprint() { gpg --with-colons -k "$1" | awk -F: '/^fpr/ && !n++ {print $10}'; }
gpg --quick-generate-key amy@example.com rsa2048
gpg --quick-generate-key bob@example.com future-default
gpg --quick-generate-key eve@example.com nistp256
gpg --export amy@example.com >signing.gpg
gpg --export-secret-keys --armor bob@example.com >private.asc
gpg --quick-add-key "$(fingerprint amy@example.com)" rsa2048 encr
gpg --quick-add-key "$(fingerprint eve@example.com)" nistp256 encr
gpg -u amy@example.com --quick-sign-key "$(fingerprint bob@example.com)"
unset -f gpg fingerprint
`)
	page.FollowUntil("operator init")
	page.RunChecked(`grove operator init -key-shares=1 -pgp-keys=signing.gpg # refused: no encryption subkey
grove operator init -root-token-pgp-key=private.asc # refused: private key
grove operator init -pgp-keys=amy.gpg,bob.asc # refused: has 2 keys, want 5
`)
	page.Follow()

	key := page.RunScript("grove operator rekey -lost-keys -key-shares=1 -pgp-keys=bob.asc -format=json |\n" +
		"jq -r '.data.keys_base64[0]' | base64 -d | gpg -dq\n")
	page.RunScript("grove operator seal\n")
	c.AwaitStatus(503, c.Nodes[0], "GET", "sys/health", "", nil)
	if r := c.AwaitStatus(200, c.Nodes[0], "PUT", "sys/unseal", "", map[string]any{"key": key}); r.Body["sealed"] != false {
		t.Errorf("after the key of a rekey in one step: got %s, want the node unsealed", r.Raw)
	}
}
