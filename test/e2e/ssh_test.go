package e2e

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

const sshdProgram = "/usr/sbin/sshd"

// startSSHD serves OpenSSH on a loopback port, with the configuration in etc. Each connection gets a
// process of its own, as with inetd, so that changes need no reload. The examples of p reach it
// under any host name.
func startSSHD(p *e2etest.Page, etc string) {
	t := p.T
	if os.Getuid() == 0 {
		if err := os.MkdirAll("/run/sshd", 0o755); err != nil { // the empty directory of its unprivileged part
			t.Skipf("NO /RUN/SSHD: THIS GUIDE IS NOT TESTED: %v", err)
		}
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	client, _ := exec.LookPath("ssh")
	p.RunScript(fmt.Sprintf(`mkdir bin %[1]s/sshd_config.d
ssh-keygen -q -t ed25519 -N '' -f %[1]s/ssh_host_ed25519_key
printf '%%s\n' 'Include %[1]s/sshd_config.d/*.conf' 'HostKey %[1]s/ssh_host_ed25519_key' 'AuthorizedKeysFile none' \
  'AuthenticationMethods publickey' 'StrictModes no' 'UsePAM no' 'PermitUserRC no' >%[1]s/sshd_config
echo "web1.example.com $(cat %[1]s/ssh_host_ed25519_key.pub)" >known_hosts
printf '%%s\n' 'HostName 127.0.0.1' 'Port %[2]d' 'HostKeyAlias web1.example.com' "UserKnownHostsFile $PWD/known_hosts" \
  'BatchMode yes' 'IdentityAgent none' 'UpdateHostKeys no' 'KexAlgorithms curve25519-sha256' >ssh_config
printf '%%s\n' '#!/bin/sh' 'exec %[3]s -F "$HOME/ssh_config" "$@"' >bin/ssh
chmod +x bin/ssh
PATH=$PWD/bin:$PATH
`, etc, listener.Addr().(*net.TCPAddr).Port, client))

	var running sync.WaitGroup
	log := &cmdtest.Buffer{}
	running.Go(func() {
		for {
			conn, err := listener.AcceptTCP()
			if err != nil {
				return
			}
			running.Go(func() {
				defer conn.Close()
				socket, _ := conn.File() // without it, the client fails
				defer socket.Close()
				sshd := exec.CommandContext(t.Context(), sshdProgram, "-i", "-e", "-f", filepath.Join(etc, "sshd_config"))
				sshd.Stdin, sshd.Stdout, sshd.Stderr = socket, socket, log
				sshd.Run() // it fails after a refused login
			})
		}
	})
	t.Cleanup(func() {
		listener.Close()
		if running.Wait(); t.Failed() {
			t.Logf("sshd has logged:\n%s", log)
		}
	})
}

// TestSSHGuide follows the guide with a real sshd, which admits a signed key until its token is revoked.
func TestSSHGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, sshdProgram, "ssh", "ssh-keygen", "curl")
	account, err := user.Current()
	if err != nil {
		t.Skipf("NO ACCOUNT TO LOG IN TO: THIS GUIDE IS NOT TESTED: %v", err)
	}
	c, etc := start(t, 1), t.TempDir()
	p := c.OpenPage("docs/ssh.md", "/etc/ssh", etc, "deploy", account.Username)
	startSSHD(p, etc)

	// The guide promises the list within seconds of the revocation.
	for i, example := range p.Examples {
		if example == "grove token revoke \"$token\"\n" {
			p.Examples[i] += `until curl -fsS -o krl "$VAULT_ADDR/v1/ssh/krl" && ssh-keygen -Q -l -f krl >listed && grep -q serial listed
do sleep 0.1; done
`
		}
	}
	p.Follow()

	// A download that is no revocation list must not replace the previous one.
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, map[string]string{"/page": "<html>Sign in</html>", "/cut": "SSHKRL\n\x00\x00"}[r.URL.Path])
	}))
	defer proxy.Close()
	list := cmdtest.ReadFile(t, filepath.Join(etc, "grove.krl"))
	for _, url := range []string{proxy.URL + "/empty", proxy.URL + "/page", proxy.URL + "/cut", c.Nodes[0].URL + "/v1/gone/krl"} {
		err := p.Shell(t.Context(), "sh "+etc+"/refresh-krl "+url).Run()
		if got := cmdtest.ReadFile(t, filepath.Join(etc, "grove.krl")); err == nil || got != list {
			t.Errorf("%s: got %v and the list %q, want a failure and the previous list", url, err, got)
		}
	}
}

// TestSSHPasswordIsUsedOnce shows a one-time password to all nodes at once, and revokes the token of another.
func TestSSHPasswordIsUsedOnce(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.Write("sys/mounts/ssh", map[string]any{"type": "ssh"})
	c.Write("ssh/roles/jump", map[string]any{"key_type": "otp", "default_user": "app", "cidr_list": "10.0.0.0/8"})
	token := c.Create(c.Nodes[0], c.Root, nil)
	accessor := c.Expect(200, c.Nodes[0], "GET", "auth/token/lookup-self", token, nil).Text("data", "accessor")
	issue := func() (otp map[string]any, lease string) {
		r := c.Expect(200, c.Nodes[1], "PUT", "ssh/creds/jump", token, map[string]any{"ip": "10.0.0.7"})
		return map[string]any{"otp": r.Text("data", "key")}, r.Text("lease_id")
	}
	otp, _ := issue()
	var accepted atomic.Int32
	var hosts sync.WaitGroup
	for i := range 9 {
		hosts.Go(func() {
			if r, _ := e2etest.Call(c.Nodes[i%3], "PUT", "ssh/verify", "", otp); r.Status == http.StatusOK {
				accepted.Add(1)
			}
		})
	}
	if hosts.Wait(); accepted.Load() != 1 {
		t.Errorf("the password was accepted %d times, want once", accepted.Load())
	}

	otp, lease := issue()
	c.Expect(204, c.Nodes[2], "PUT", "sys/leases/revoke", c.Root, map[string]any{"lease_id": lease, "sync": true})
	c.Expect(400, c.Nodes[0], "PUT", "ssh/verify", "", otp)

	otp, _ = issue()
	c.Write("sys/grove/locks/jump", map[string]any{"filter": `accessor == "` + accessor + `"`})
	c.Expect(400, c.Nodes[0], "PUT", "ssh/verify", "", otp)
	c.Expect(204, c.Nodes[2], "DELETE", "sys/grove/locks/jump", c.Root, nil)
	c.Expect(200, c.Nodes[0], "PUT", "ssh/verify", "", otp)

	otp, _ = issue()
	c.Expect(204, c.Nodes[2], "PUT", "auth/token/revoke", c.Root, map[string]any{"token": token})
	c.Expect(400, c.Nodes[0], "PUT", "ssh/verify", "", otp)
}
