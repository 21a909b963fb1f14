package cli

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/server"
)

// TestGenerateRoot generates a root token with -data-dir, with the individual steps, and with
// Vault's client.
func TestGenerateRoot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startDevServer(t, "-dev-data="+dir)
	data := filepath.Join(dir, "node1")
	mustRun(t, s.addrs[0], s.root, "token", "revoke", "-self")

	// the address is in the data directory
	id := mustRun(t, "http://127.0.0.1:1", "", "operator", "generate-root", "-data-dir="+data, "-ttl=10m", "-field=token")
	if ttl := mustRun(t, s.addrs[0], id, "token", "lookup", "-field=creation_ttl"); ttl != "600" {
		t.Errorf("the token lives for %s s, want 600", ttl)
	}
	if out := mustRun(t, s.addrs[0], "", "operator", "generate-root", "-data-dir="+data); !strings.Contains(out, "Root token: hvs.") || !strings.Contains(out, "for 1h") {
		t.Errorf("printed %q", out)
	}

	step := func(args ...string) string {
		return mustRun(t, s.addrs[0], "", append([]string{"operator", "generate-root"}, args...)...)
	}
	otp := strings.Repeat("o", 28)
	nonce := step("-init", "-otp="+otp, "-field=nonce")
	if out := step("-status"); !strings.Contains(out, nonce) || !strings.Contains(out, "0/1") {
		t.Errorf("the status is %q, want nonce %s and progress 0/1", out, nonce)
	}
	key := cmdtest.ReadFile(t, server.RootKeyFile(data))
	mustRun(t, s.addrs[0], step("-otp="+otp, "-decode="+step("-nonce="+nonce, "-field=encoded_token", strings.TrimSpace(key))), "policy", "list")
	step("-init")
	if out := step("-cancel"); !strings.Contains(out, "Success!") || !strings.Contains(step("-status"), "false") {
		t.Errorf("canceled: %q", out)
	}

	c, err := api.NewClient(&api.Config{Address: s.addrs[0]})
	if err != nil {
		t.Fatal(err)
	}
	started, err := c.Sys().GenerateRootInit("", "")
	if err != nil || started.OTPLength != len(started.OTP) || started.Required != 1 {
		t.Fatalf("started %+v, %v", started, err)
	}
	key = cmdtest.ReadFile(t, server.RootKeyFile(data))
	done, err := c.Sys().GenerateRootUpdate(strings.TrimSpace(key), started.Nonce)
	if err != nil || !done.Complete {
		t.Fatalf("Vault's client: %+v, %v", done, err)
	}
	if id, err = decodeRoot(done.EncodedRootToken, started.OTP); err != nil {
		t.Fatal(err)
	}
	mustRun(t, s.addrs[0], id, "policy", "list")
}

func TestGenerateRootRefusals(t *testing.T) {
	t.Parallel()
	node := cmdtest.WriteFiles(t, map[string]string{"grove.json": `{"node_id":"n","api_address":"http://127.0.0.1:1"}`})
	for want, args := range map[string][]string{
		"-data-dir is needed":                  {"-address=http://127.0.0.1:1"},
		"has no grove.json":                    {"-data-dir=" + t.TempDir()},
		"start the node that uses " + node:     {"-data-dir=" + node},
		"-nonce is needed":                     {"key"},
		"does not match the one-time password": {"-decode=AAAA", "-otp=x"},
		"ccepts at most 1 arg(s), received 2":  {"a", "b"},
	} {
		if r := runCLI(t.Context(), nil, "", append([]string{"operator", "generate-root"}, args...)...); r.code == 0 || !strings.Contains(r.errOut, want) {
			t.Errorf("%q: %+v, want %q", args, r, want)
		}
	}
	if err := explainPermissionError(fmt.Errorf("data directory: %w", &os.PathError{Op: "open", Path: "x", Err: fs.ErrPermission})); !strings.Contains(err.Error(), "as root or as the user of the node") {
		t.Errorf("without rights: %v", err)
	}
}
