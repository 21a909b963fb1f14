package seal

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestTransitGuide runs the guide, and then seals another cluster with the guide's block and token.
func TestTransitGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "openssl")
	service := start(t, 1)
	p := service.OpenPage("docs/transit.md")
	p.Follow()
	block := regexp.MustCompile(`(?ms)^seal "transit" \{.*?^\}\n`).FindString(e2etest.ReadManual(t, "docs/transit.md"))
	c := start(t, 1, strings.NewReplacer(
		"https://keys.example:8200", service.Nodes[0].URL, "/etc/grove/seal.token", filepath.Join(p.Dir, "seal.token"),
	).Replace(block))
	token, nd := c.batchToken(), c.Nodes[0]

	// The second cluster's envelope gets a version that the snapshot lacks.
	snapshot := filepath.Join(t.TempDir(), "backup.snap")
	service.WantOutput(service.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", snapshot)
	service.Write("transit/keys/seal/rotate", nil)
	c.Write("sys/grove/rotate-seal-key", nil)
	service.Write("transit/keys/seal/config", map[string]any{"min_decryption_version": 2})
	service.WantOutput(service.Nodes[0], 0, "transit/version", "operator", "raft", "snapshot", "restore", snapshot)

	service.Expect(200, service.Nodes[0], "DELETE", "transit/keys/seal/soft-delete", service.Root, nil)
	nd.Kill()
	c.Restart(nd)
	c.awaitSealed(nd, "answers with the status 400")
	service.Write("transit/keys/seal/soft-delete-restore", nil)
	c.AwaitVoters(1)
	c.wantValid(token)
}
