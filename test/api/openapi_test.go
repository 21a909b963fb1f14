package api

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/test/openapitest"
)

// served is the OpenAPI document of the servers under test.
var served struct {
	sync.Mutex
	spec    *openapitest.Spec
	foreign bool // the servers are not Grove, so their document does not describe responses
}

// currentSpec returns the document, or nil for another product. It fetches it again if it is still
// outdated, which is nil at first.
func currentSpec(t *testing.T, outdated *openapitest.Spec) *openapitest.Spec {
	t.Helper()
	served.Lock()
	defer served.Unlock()
	if served.foreign || served.spec != outdated {
		return served.spec
	}
	document := fetchDocument(t)
	if served.foreign = *addrFlag != "" && !bytes.Contains(document, []byte(apidoc.Title)); served.foreign {
		return nil
	}
	spec, err := openapitest.Load(document)
	if err != nil {
		t.Fatal(err)
	}
	served.spec = spec
	return spec
}

func fetchDocument(t *testing.T) []byte {
	t.Helper()
	rq, err := http.NewRequest(http.MethodGet, nodes[0]+"/v1/sys/internal/specs/openapi", nil)
	if err != nil {
		t.Fatal(err)
	}
	rq.Header.Set("X-Vault-Token", *tokenFlag)
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		rs, err := client.Do(rq)
		if err != nil {
			t.Fatal(err)
		}
		document, err := io.ReadAll(rs.Body)
		rs.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		if rs.StatusCode != http.StatusServiceUnavailable || time.Now().After(deadline) {
			return document
		}
	}
}

// checkConformance validates a response against the OpenAPI document of the servers.
func checkConformance(t *testing.T, rq *http.Request, rs *http.Response, body []byte) {
	t.Helper()
	if !strings.HasPrefix(rq.URL.Path, "/v1/") || rs.Request.Response != nil { // not the API, or redirected
		return
	}
	// The document lacks the mounts that were enabled since it was fetched. Another test may have
	// begun to fetch it before this one's mount existed, so it can take two more.
	var spec *openapitest.Spec
	err := openapitest.ErrNoOperation
	for try := 0; try < 3 && errors.Is(err, openapitest.ErrNoOperation); try++ {
		if spec = currentSpec(t, spec); spec == nil {
			return
		}
		err = spec.Check(rq, rs.StatusCode, rs.Header.Get("Content-Type"), body)
	}
	if err != nil {
		t.Errorf("%s %s: the response does not conform to the OpenAPI document: %v\n%.500s", rq.Method, rq.URL.Path, err, body)
	}
}

// TestHelpWithVaultsClient checks the response that `vault path-help` prints.
func TestHelpWithVaultsClient(t *testing.T) {
	u := root(t)
	c, err := vault.NewClient(&vault.Config{Address: nodes[0], HttpClient: client, MaxRetries: 10})
	if err != nil {
		t.Fatal(err)
	}
	c.SetToken(u.child(nil).id)
	help, err := c.Help("auth/token/create")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(help.Help, "explicit_max_ttl") || help.OpenAPI["paths"] == nil {
		t.Errorf("got the help %q and the document %v, want the parameters and the paths", help.Help, help.OpenAPI)
	}
}
