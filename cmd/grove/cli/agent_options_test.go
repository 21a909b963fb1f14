package cli

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// echoLogin answers every request with a token that consists of the JWT, the serial number of the client
// certificate and the header Extra.
func echoLogin(w http.ResponseWriter, r *http.Request) {
	var body struct{ JWT string }
	json.NewDecoder(r.Body).Decode(&body)
	token := "token:" + body.JWT + r.Header.Get("Extra")
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		token += r.TLS.PeerCertificates[0].SerialNumber.String()
	}
	fmt.Fprintf(w, `{"auth":{"client_token":%q,"lease_duration":3600},"data":{"ttl":3600}}`, token)
}

const (
	jwtMethod = `method "jwt" { min_backoff = "20ms", config { role = "r", path = "DIR/jwt", jwt_read_period = "20ms" } }
	`
	plainSink = `sink "file" { config { path = "DIR/token" } }
	`
	skipsVerification = "vault { tls_skip_verify = true }\n"
	jwtLogin          = skipsVerification + "auto_auth {\n" + jwtMethod + plainSink + "}\n"
)

func TestAgentOptions(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(echoLogin))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	t.Cleanup(server.Close)
	for name, test := range map[string]func(*agentCase){
		"encrypts sinks":                     agentEncryptsSinks,
		"follows a new JWT":                  agentFollowsJWT,
		"follows a new certificate":          agentFollowsCertificate,
		"keeps the certificate of its login": agentKeepsCertificateFromClients,
		"keeps its first certificate":        agentKeepsFirstCertificate,
		"writes exact modes":                 agentWritesExactModes,
		"reads UTF-16":                       agentReadsUTF16,
		"leaves commands without timeout":    agentLeavesCommandRunning,
		"lets flags win":                     agentLetsFlagsWin,
		"limits TLS":                         agentLimitsTLS,
		"runs as a proxy":                    proxyHasItsOwnRoutes,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := &agentCase{T: t, server: &testServer{addrs: []string{server.URL}}, dir: t.TempDir()}
			c.write("jwt", "first")
			test(c)
		})
	}
}

func agentEncryptsSinks(c *agentCase) {
	c.start(skipsVerification + "auto_auth {\n" + jwtMethod + plainSink + `
		sink "file" { dh_type = "curve25519", dh_path = "DIR/key", config { path = "DIR/shared" } }
		sink "file" { dh_type = "curve25519", dh_path = "DIR/key", derive_key = true, aad = "shop", config { path = "DIR/derived" } }
	}`)
	token := c.awaitFile("token", "")
	private, _ := ecdh.X25519().GenerateKey(rand.Reader)
	c.write("key", `{"curve25519_public_key":"`+base64.StdEncoding.EncodeToString(private.PublicKey().Bytes())+`"}`)
	for name, aad := range map[string]string{"shared": "", "derived": "shop"} {
		var envelope map[string][]byte
		if err := json.Unmarshal([]byte(c.awaitFile(name, "")), &envelope); err != nil {
			c.Fatal(err)
		}
		public, _ := ecdh.X25519().NewPublicKey(envelope["curve25519_public_key"])
		key, _ := private.ECDH(public)
		if name == "derived" {
			keys := [][]byte{public.Bytes(), private.PublicKey().Bytes()}
			slices.SortFunc(keys, bytes.Compare)
			key, _ = hkdf.Key(sha256.New, key, keys[0], string(keys[1]), 32)
		}
		block, _ := aes.NewCipher(key)
		aead, _ := cipher.NewGCM(block)
		if got, err := aead.Open(nil, envelope["nonce"], envelope["encrypted_payload"], []byte(aad)); string(got) != token {
			c.Errorf("%s: got %q, %v, want %q", name, got, err, token)
		}
	}
}

func agentFollowsJWT(c *agentCase) {
	c.start(skipsVerification + "auto_auth {\nenable_reauth_on_new_credentials = true\n" + jwtMethod + plainSink + "}")
	first := c.awaitFile("token", "")
	c.write("jwt", "second")
	if got := c.awaitFile("token", first); got != "token:second" {
		c.Errorf("got %q, want a login with the second JWT", got)
	}
}

const certMethod = `method "cert" {
	config { client_cert = "DIR/cert.pem", client_key = "DIR/key.pem", reload = true, reload_period = "20ms" }
}
`

func agentFollowsCertificate(c *agentCase) {
	cmdtest.WriteCert(c.T, c.dir, 1)
	c.start(skipsVerification + "auto_auth {\nenable_reauth_on_new_credentials = true\n" + certMethod + plainSink + "}")
	first := c.awaitFile("token", "")
	cmdtest.WriteCert(c.T, c.dir, 2)
	if got := c.awaitFile("token", first); got != "token:2" {
		c.Errorf("got %q, want a login with the second certificate", got)
	}
}

func agentKeepsFirstCertificate(c *agentCase) {
	cmdtest.WriteCert(c.T, c.dir, 1)
	method := strings.Replace(certMethod, "reload = true", "reload = false", 1)
	c.start(skipsVerification + agentListener + "auto_auth {\n" + method + plainSink + "}")
	token := c.awaitFile("token", "")
	cmdtest.WriteCert(c.T, c.dir, 2)
	rereadAt := time.Now().Add(2 * time.Second)
	eventually(c.T, "the time at which the files would be reread", func() bool { return time.Now().After(rereadAt) })
	if got := c.post("/v1/secret/data/shop", 200, "X-Vault-Token", token); !strings.Contains(got, token) {
		c.Errorf("got %s, want the first certificate", got)
	}
}

func agentKeepsCertificateFromClients(c *agentCase) {
	cmdtest.WriteCert(c.T, c.dir, 1)
	c.start(skipsVerification + agentListener + "auto_auth {\n" + certMethod + plainSink + "}")
	token := c.awaitFile("token", "")
	for _, sent := range []string{"", token} {
		if got := c.post("/v1/auth/cert/login", 200, "X-Vault-Token", sent); strings.Contains(got, token) {
			c.Errorf("a client has logged in as the agent: %s", got)
		}
	}
	if got := c.post("/v1/secret/data/login", 200, "X-Vault-Token", token); !strings.Contains(got, token) {
		c.Errorf("got %s, want the certificate for a token that may be bound to it", got)
	}
}

func agentWritesExactModes(c *agentCase) {
	c.start(jwtLogin+`template {
		destination = "DIR/a", perms = 400, contents = "{{ writeToFile \"DIR/b\" \"\" \"\" \"0000\" \"text\" }}"
	}`, "-exit-after-auth")
	c.wantExit(0)
	for name, want := range map[string]os.FileMode{"a": 0o400, "b": 0} {
		if info, err := os.Stat(c.dir + "/" + name); err != nil || info.Mode() != want {
			c.Errorf("%s: got %+v, %v, want the mode %o", name, info, err, want)
		}
	}
}

func agentReadsUTF16(c *agentCase) {
	config := strings.ReplaceAll(jwtLogin, "\n", "\r")
	for _, name := range []string{"UTF-16", "UTF-16, big end first"} {
		c.write(name, cmdtest.Encodings(c.T, `é{{ "a" }}`)[name])
		config += "# a comment\r" + `template { source = "DIR/` + name + `", destination = "DIR/` + name + `.out" }` + "\r"
	}
	c.start(config, "-exit-after-auth")
	c.wantExit(0)
	if got := c.awaitFile("UTF-16.out", "") + c.awaitFile("UTF-16, big end first.out", ""); got != "éaéa" {
		c.Errorf("got %q, want éa twice", got)
	}
}

func agentLeavesCommandRunning(c *agentCase) {
	c.start(jwtLogin+`template {
		contents = "a", destination = "DIR/a", command_timeout = "0s"
		command = "exec >/dev/null 2>&1; while [ -e DIR/a ]; do sleep 0.1; done; echo done >DIR/done"
	}`, "-exit-after-auth")
	c.wantExit(0)
	os.Remove(c.dir + "/a")
	c.awaitFile("done", "")
}

func agentLetsFlagsWin(c *agentCase) {
	config := strings.Replace(jwtLogin, "min_backoff", "exit_on_err = true, min_backoff", 1)
	c.start(config, "-exit-after-auth", "-tls-skip-verify=false")
	c.wantExit(1)
	c.write("jwt", "first")
	c.start(config, "-header=Extra=+header")
	if got := c.awaitFile("token", ""); got != "token:first+header" {
		c.Errorf("got %q, want a login with the header", got)
	}
}

func agentLimitsTLS(c *agentCase) {
	cmdtest.WriteCert(c.T, c.dir, 1)
	c.start(`listener "tcp" {
		address = "127.0.0.1:0", tls_cert_file = "DIR/cert.pem", tls_key_file = "DIR/key.pem"
		tls_max_version = "tls12", tls_cipher_suites = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	}`)
	var address []string
	eventually(c.T, "the listener", func() bool {
		address = regexp.MustCompile(`listening: address=(\S+)`).FindStringSubmatch(c.log.String())
		return address != nil
	})
	conn, err := tls.Dial("tcp", address[1], &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		c.Fatal(err)
	}
	defer conn.Close()
	if got := conn.ConnectionState().CipherSuite; got != tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 {
		c.Errorf("got %s, want the configured suite", tls.CipherSuiteName(got))
	}
}

func proxyHasItsOwnRoutes(c *agentCase) {
	config := jwtLogin + strings.Replace(agentListener, "agent_api", "proxy_api", 1) + `api_proxy { use_auto_auth_token = true }`
	c.write("config", strings.ReplaceAll(config, "DIR", c.dir))
	env := cmdtest.Env(map[string]string{"VAULT_ADDR": c.server.addrs[0], "BAO_PROXY_CONFIG_PATH": c.dir + "/config"})
	env.Stderr, env.Program, c.code = &c.log, "vault", make(chan int, 1)
	ctx, cancel := context.WithTimeout(c.Context(), 2*cmdtest.Timeout)
	defer cancel()
	go func() { c.code <- Run(ctx, []string{"proxy"}, env) }()
	if got := c.post("/agent/v1/quit", 200); !strings.Contains(got, "client_token") {
		c.Errorf("got %q, want the answer of the server", got)
	}
	c.post("/proxy/v1/quit", 200)
	c.wantExit(0)
}
