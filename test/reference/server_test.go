package reference

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cli"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/freeport"
)

// patience is the timeout for an expected event. It allows for a busy machine.
const patience = time.Minute

// object is a JSON object.
type object = map[string]any

// node is a run of `grove server` in this process, with TLS.
type node struct {
	url, clusterAddress string
	dir                 string
	certificate         string // of the listener, in PEM format
	transport           *http.Transport
}

// startNode starts a node that is not initialized. It runs until the end of the test.
// blocks are added to its configuration.
func startNode(t *testing.T, id string, blocks ...string) *node {
	t.Helper()
	port, err := freeport.Get(3)
	if err != nil {
		t.Fatal(err)
	}
	n := &node{url: fmt.Sprintf("https://127.0.0.1:%d", port), clusterAddress: fmt.Sprintf("127.0.0.1:%d", port+1), dir: t.TempDir()}
	certFile, keyFile := cmdtest.WriteCert(t, n.dir, 1)
	n.certificate = cmdtest.ReadFile(t, certFile)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(n.certificate))
	n.transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	config := filepath.Join(n.dir, "grove.hcl")
	cmdtest.WriteFile(t, config, fmt.Sprintf(`
		api_addr        = %q
		cluster_addr    = "https://%s"
		cluster_name    = "example"
		audit_directory = "%s/log"
		listener "tcp" {
			address         = "127.0.0.1:%d"
			cluster_address = %[2]q
			tls_cert_file   = %[5]q
			tls_key_file    = %[6]q
		}
		storage "raft" {
			path                   = "%[3]s/data"
			node_id                = %[7]q
			performance_multiplier = 4
		}`, n.url, n.clusterAddress, n.dir, port, certFile, keyFile, id)+"\n"+cmdtest.KeysInClear+strings.Join(blocks, "\n"))

	ctx, stop := context.WithCancel(context.Background())
	env, log, ready, ended := cmdtest.Env(nil), &cmdtest.Buffer{}, make(chan struct{}), make(chan struct{})
	env.Version, env.Stderr, env.OnReady = exampleVersion, log, func([]string, string) { close(ready) }
	go func() {
		defer close(ended)
		cli.Run(ctx, []string{"server", "-config=" + config}, env)
	}()
	t.Cleanup(func() {
		n.transport.CloseIdleConnections()
		stop()
		<-ended
	})
	select {
	case <-ready:
	case <-ended:
		t.Fatalf("%s did not start:\n%s", id, log)
	}
	return n
}

// exampleVersion is the version of the servers in the examples.
const exampleVersion = "0.10.0"

// response is the response to a request.
type response struct {
	request     *http.Request
	status      int
	contentType string
	warning     string
	body        []byte
}

// send sends a request. It repeats it after the answers of a busy cluster that mean that the request had no
// effect: a 503, and a step-down whose successor was too slow.
func (n *node) send(t *testing.T, method, path string, header http.Header, body []byte) response {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		rq, err := http.NewRequest(method, n.url+"/v1/"+path, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		rq.Header = header
		rs, err := (&http.Client{Transport: n.transport, Timeout: patience}).Do(rq)
		if err != nil {
			t.Fatalf("%s %s: %v", method, path, err)
		}
		r := response{request: rq, status: rs.StatusCode, contentType: rs.Header.Get("Content-Type")}
		r.warning = rs.Header.Get("X-Grove-Warning")
		r.body, err = io.ReadAll(rs.Body)
		rs.Body.Close()
		if err != nil {
			t.Fatalf("%s %s: %v", method, path, err)
		}
		busy := r.status == http.StatusServiceUnavailable && rs.Header.Get("X-Grove-Outcome") == "" ||
			r.status == http.StatusBadRequest && bytes.Contains(r.body, []byte("leadership was not transferred"))
		if !busy || time.Now().After(deadline) {
			return r
		}
	}
}

// call sends a request that must succeed. route is a method and a path.
func (n *node) call(t *testing.T, token, route string, body object, headers ...string) response {
	t.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	header := http.Header{"X-Vault-Token": {token}}
	for i := 0; i < len(headers); i += 2 {
		header.Set(headers[i], headers[i+1])
	}
	method, path, _ := strings.Cut(route, " ")
	r := n.send(t, method, path, header, text)
	if r.status >= http.StatusMultipleChoices {
		t.Fatalf("%s: status %d: %s", route, r.status, r.body)
	}
	return r
}

// at returns the value at a path of the JSON body as a text.
func (r response) at(path ...string) string {
	var value any
	json.Unmarshal(r.body, &value)
	for _, name := range path {
		parent, _ := value.(object)
		value = parent[name]
	}
	return fmt.Sprint(value)
}
