//go:build cloud && linux

// Package cloudtest runs the key services of AWS, Google Cloud and Azure on loopback. Each follows the
// documented protocol, as far as a seal uses it.
package cloudtest

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/testservices"
)

// The clients of Google and Azure have no option for an address. They get names below the reserved
// domain "test", and a proxy on loopback that connects those names to one local server and refuses
// all others.
const (
	gcpHost        = "cloudkms.gcp.test"
	azureVaultHost = "grove.vault.azure.test"
	azureLoginHost = "login.azure.test"
)

// Clouds has one key in each cloud.
type Clouds struct {
	// Options holds the options of a seal block for each type.
	Options map[string]map[string]string
	// Env holds the variables with which another process reaches only these services, as NAME=VALUE.
	Env []string
}

// Start runs the services until the end of the test. It changes the environment of the process,
// which the SDKs read only once. So only one test of a package may use them in its own process.
func Start(t *testing.T) *Clouds {
	services := http.NewServeMux()
	c := &Clouds{Options: map[string]map[string]string{
		"awskms": startAWS(t), "gcpckms": startGCP(t, services), "azurekeyvault": startAzure(t, services),
	}}
	c.isolate(t, services)
	return c
}

// Block returns the seal block of a type.
func (c *Clouds) Block(sealType string) string {
	block := fmt.Sprintf("seal %q {\n", sealType)
	for name, value := range c.Options[sealType] {
		block += fmt.Sprintf("  %s = %q\n", name, value)
	}
	return block + "}\n"
}

// isolate replaces the environment with one in which the SDKs find no credentials, skip the metadata
// service, and reach only services.
func (c *Clouds) isolate(t *testing.T, services http.Handler) {
	authority := testservices.NewAuthority(t, "clouds", time.Now())
	server := httptest.NewUnstartedServer(services)
	server.EnableHTTP2 = true
	certificate := authority.Issue("services", func(cert *x509.Certificate) {
		cert.DNSNames = []string{gcpHost, azureVaultHost, azureLoginHost}
		cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	})
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}, Certificates: []tls.Certificate{*certificate}}
	server.StartTLS()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Host {
		case gcpHost + ":443", azureVaultHost + ":443", azureLoginHost + ":443":
			tunnel(t, w, server.Listener.Addr().String())
		default:
			t.Errorf("an SDK sends %s %s to %s, want only the key services", r.Method, r.URL, r.Host)
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(proxy.Close)
	clearCloudVariables(t)
	for name, value := range map[string]string{
		"HOME": t.TempDir(), "SSL_CERT_FILE": writeFile(t, authority.PEM()), "HTTPS_PROXY": proxy.URL,
		"HTTP_PROXY":           proxy.URL,
		"AWS_ENDPOINT_URL_STS": c.Options["awskms"]["endpoint"], "AWS_EC2_METADATA_DISABLED": "true",
		"GCE_METADATA_HOST":    proxy.Listener.Addr().String(),
		"AZURE_AUTHORITY_HOST": "https://" + azureLoginHost + "/",
		// Only the SDK's older transport derives its host from this variable.
		"GOOGLE_CLOUD_UNIVERSE_DOMAIN": "gcp.test", "GOOGLE_API_GO_EXPERIMENTAL_DISABLE_NEW_AUTH_LIB": "true",
	} {
		t.Setenv(name, value)
		c.Env = append(c.Env, name+"="+value)
	}
}

var cloudVariable = regexp.MustCompile(`^(?i:AWS_|AZURE_|GOOGLE_|GCE_|IDENTITY_|MSI_|\w+_PROXY=)`)

func clearCloudVariables(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); cloudVariable.MatchString(variable) {
			t.Setenv(name, "") // restores it after the test
			os.Unsetenv(name)
		}
	}
}

// tunnel answers a CONNECT request with a connection to addr.
func tunnel(t *testing.T, w http.ResponseWriter, addr string) {
	upstream, err := net.Dial("tcp", addr)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway) // a client reconnects after the end of the test
		return
	}
	defer upstream.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(err)
		return
	}
	defer client.Close()
	fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
	go io.Copy(upstream, client) // until one of the two is closed
	io.Copy(client, upstream)
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// symmetricKeys stands for the keys of a KMS. A ciphertext is a random name of its key and plaintext.
type symmetricKeys struct{ plaintexts sync.Map }

func (k *symmetricKeys) encrypt(key string, plain []byte) []byte {
	ciphertext := rand.Text()
	k.plaintexts.Store(key+ciphertext, plain)
	return []byte(ciphertext)
}

func (k *symmetricKeys) decrypt(key string, ciphertext []byte) (plain []byte, ok bool) {
	stored, _ := k.plaintexts.Load(key + string(ciphertext))
	plain, ok = stored.([]byte)
	return plain, ok
}
