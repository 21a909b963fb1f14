package e2e

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
)

// TestPKIGuide follows the guide with a real nginx, which serves an issued chain and admits a client
// certificate until the tree of its token is revoked. OpenSSL asks every node before and after.
func TestPKIGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "openssl", "curl")
	nginx := e2etest.InstalledProgram(t, "nginx")
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	c := start(t, 3)
	// Without root, nginx cannot create its usual temporary folders.
	const folders = "access_log off; client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; " +
		"uwsgi_temp_path tmp; scgi_temp_path tmp;"
	p := c.OpenPage("docs/pki.md", ":8443", fmt.Sprint(":", port), "access_log off;", folders,
		"events {}", "error_log stderr notice; events {}")
	p.RunScript("PATH=$PATH:" + filepath.Dir(nginx) + "\n")
	succeeds := func(script string) func() bool {
		return func() bool { return p.Shell(t.Context(), script).Run() == nil }
	}
	wantStatus := func(want string) {
		for _, nd := range c.Nodes {
			got := p.RunScript("curl -fsS -o issuer.pem " + nd.URL + "/v1/pki/ca/pem\n" +
				"openssl ocsp -CAfile root.pem -issuer issuer.pem -cert client.pem -no_nonce -url " + nd.URL + "/v1/pki/ocsp\n")
			if !strings.Contains(got, "client.pem: "+want) {
				t.Errorf("%s: got %q from OCSP, want %s", nd.Name, got, want)
			}
		}
	}
	visit := fmt.Sprintf("curl -sS --cacert root.pem --cert client.pem --resolve shop.example.com:%d:127.0.0.1 "+
		"https://shop.example.com:%[1]d/", port)

	p.FollowUntil("# In another terminal")
	log := p.Start("# In another terminal")
	c.Await("nginx listens", succeeds(visit))
	p.FollowUntil("grove token revoke")
	wantStatus("good")

	p.FollowUntil("-s reload")
	wantStatus("revoked")
	for _, nd := range c.Nodes {
		c.Await("the CRL lists the certificate", succeeds(`serial=$(openssl x509 -in client.pem -noout -serial)
[[ $(curl -fsS `+nd.URL+`/v1/pki/crl/pem | openssl crl -noout -text) == *"${serial#serial=}"* ]]`))
	}
	p.Run("-s reload")
	// The old worker answers for a moment after a reload.
	c.Await("the old worker of nginx has ended", func() bool { return strings.Contains(log.String(), "exited with code 0") })
	if got := p.RunScript(visit + "\n"); !strings.Contains(got, "SSL certificate error") {
		t.Errorf("got %q from nginx, want a refusal of the certificate", got)
	}
	p.Follow()
}

// TestPKIRestore restores a snapshot that is older than an issuer and a revocation. Both must stay.
func TestPKIRestore(t *testing.T) {
	t.Parallel()
	c, snapshot := start(t, 1), filepath.Join(t.TempDir(), "backup.snap")
	nd := c.Nodes[0]
	c.Write("sys/mounts/pki", map[string]any{"type": "pki"})
	c.Write("pki/root/generate/internal", map[string]any{"common_name": "First", "key_type": "ec"})
	c.Write("pki/roles/r", map[string]any{"key_type": "ec", "ttl": "1h"})
	c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "save", snapshot)
	c.Write("pki/root/rotate/internal", map[string]any{"common_name": "Second", "key_type": "ec"})
	serial := c.Write("pki/issuer/next/issue/r", map[string]any{"common_name": "localhost"}).Text("data", "serial_number")
	c.Write("pki/revoke", map[string]any{"serial_number": serial})
	c.Write("pki/issuer/default/revoke", nil)

	c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "restore", snapshot)
	c.Expect(400, nd, "POST", "pki/issue/r", c.Root, map[string]any{"common_name": "localhost"})
	block, _ := pem.Decode([]byte(c.Expect(200, nd, "GET", "pki/issuer/next/crl", "", nil).Text("data", "crl")))
	if block == nil {
		t.Fatal("the newer issuer has no CRL")
	}
	if crl, err := x509.ParseRevocationList(block.Bytes); err != nil || len(crl.RevokedCertificateEntries) != 1 {
		t.Errorf("got the CRL %+v and %v, want one entry", crl, err)
	}
}
