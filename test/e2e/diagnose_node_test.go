package e2e

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// certifyListener writes a certificate that ends after the given time, and returns the options of its listener.
func certifyListener(t *testing.T, dir string, left time.Duration) string {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().Add(left), IPAddresses: []net.IP{{127, 0, 0, 1}},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	cmdtest.WriteFile(t, dir+"/tls.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
	cmdtest.WriteFile(t, dir+"/tls.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	return fmt.Sprintf("tls_cert_file = %q\ntls_key_file = %q\n", dir+"/tls.crt", dir+"/tls.key")
}

// wantFinding waits for a finding, and checks its severity and a part of its advice.
func (o *operator) wantFinding(text string, severity diagnosis.Severity, advice string) {
	o.T.Helper()
	if f := o.awaitFinding(text); f.Severity != severity || !strings.Contains(f.Advice, advice) {
		o.T.Errorf("got %+v, want the severity %s and the advice %q", f, severity, advice)
	}
}

func TestDiagnoseAdviceMendsAConfiguration(t *testing.T) {
	t.Parallel()
	o := newOperator(newCluster(t, 1)) // never started, so nothing listens
	o.flags = "-config=node.hcl"
	o.systemctl["restart"] = func() {}
	secure := certifyListener(t, o.shell.Dir, 1000*time.Hour)
	sound := staticSeal + `api_addr = "https://127.0.0.1:8200"
cluster_addr = "https://127.0.0.1:8201"
storage "raft" { path = "` + o.shell.Dir + `/data" }
listener "tcp" {
address = "0.0.0.0:8200"
` + secure + "}\n"
	o.shell.WriteFile("sound.hcl", sound)
	for _, c := range []struct {
		config, problem, advice string
		severity                diagnosis.Severity
	}{
		{strings.Replace(sound, secure, secure+"max_request_size = 1000000000\n", 1), "max_request_size",
			"Correct the configuration", diagnosis.Warning},
		{strings.Replace(sound, secure, secure+"x_forwarded_for_authorized_addrs = \"127.0.0.2\"\n"+
			"x_forwarded_for_reject_not_present = false\n", 1), "trusts proxies", "x_forwarded_for_reject_not_present", diagnosis.Warning},
		{sound + `log_level = "loud"`, "loud", "Correct the configuration", diagnosis.Critical},
		{cmdtest.KeysInClear + strings.TrimPrefix(sound, staticSeal), "has no seal", "Add a seal block", diagnosis.Critical},
		{strings.Replace(sound, secure, "tls_disable = true\n", 1), "0.0.0.0:8200 has no TLS", "tls_cert_file", diagnosis.Critical},
	} {
		o.shell.WriteFile("node.hcl", c.config)
		o.wantFinding(c.problem, c.severity, c.advice)
		o.mend(c.problem, "cp sound.hcl node.hcl")
	}
	o.WantOutput(o.Nodes[0], 0, "no findings", "operator", "diagnose", "-config="+o.shell.Dir+"/node.hcl")
}

func TestDiagnoseAdviceMendsAListenerBehindAProxy(t *testing.T) {
	t.Parallel()
	listener := "listener \"tcp\" {\naddress = \"127.0.0.1:0\"\nx_forwarded_for_authorized_addrs = \"127.0.0.2\"\n" +
		"x_forwarded_for_reject_not_present = false\n"
	o := newOperator(start(t, 1, listener+certifyListener(t, t.TempDir(), 1000*time.Hour)+"}"))
	node := o.Nodes[0]
	o.systemctl["restart"] = func() { node.Kill(); o.Restart(node) }
	o.wantFinding("trusts proxies, and accepts their own", diagnosis.Warning, "x_forwarded_for_client_cert_header")
	o.mend("trusts proxies, and accepts their own",
		`sed -i '/x_forwarded_for_authorized_addrs/a x_forwarded_for_client_cert_header = "X-Client-Cert"' `+node.Config())
}

func TestDiagnoseAdviceMendsASickNode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := newOperator(start(t, 1, "listener \"tcp\" {\naddress = \"127.0.0.1:0\"\n"+certifyListener(t, dir, -time.Hour)+"}"))
	node := o.Nodes[0]
	t.Cleanup(o.Kill) // before the audit file is removed
	o.systemctl["reload"] = func() { node.Signal(syscall.SIGHUP) }
	o.wantFinding("tls.crt expired on", diagnosis.Critical, "Replace the certificate")
	certifyListener(t, dir, 1000*time.Hour)
	o.mend("tls.crt expire", "")

	o.run("mkdir log; grove audit enable file file_path=$PWD/log/audit.log; mv log log.away; touch log")
	node.Signal(syscall.SIGHUP)
	o.wantFinding("cannot serve (audit)", diagnosis.Critical, "the audit device that the log names")
	o.Await("the log has the error of the audit device", func() bool {
		return strings.Contains(cmdtest.ReadFile(t, node.Log()), "not a directory")
	})
	o.mend("cannot serve", "rm log; mv log.away log")
}

func TestDiagnoseAdviceAddsMemory(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	node := c.Nodes[0]
	node.Env = []string{"GOMEMLIMIT=64MiB"}
	c.Restart(node)
	c.Initialize()
	o := newOperator(c)
	readMemory := func(field string) string {
		return o.Expect(200, node, "GET", "sys/grove/memory", o.Root, nil).Text("data", field)
	}
	o.Await("the cluster has a memory budget", func() bool { return readMemory("smallest_voter") != "" })
	for _, severity := range []diagnosis.Severity{diagnosis.Warning, diagnosis.Critical} {
		for before := readMemory("level"); readMemory("level") == before; {
			meta := map[string]string{"job": strings.Repeat(rand.Text(), 2300)}
			o.Create(node, o.Root, map[string]any{"meta": meta})
		}
		o.wantFinding("memory budget", severity, "Give the nodes more memory")
	}
	o.run(strings.Join(o.awaitFinding("memory budget").Commands, "\n"))
	node.Kill()
	node.Env = []string{"GOMEMLIMIT=256MiB"}
	o.Restart(node)
	o.AwaitStatus(200, node, "POST", "auth/token/create", o.Root, nil)
	o.awaitEnd("memory budget")
}
