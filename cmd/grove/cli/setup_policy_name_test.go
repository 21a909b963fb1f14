package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
)

func TestPolicyHolderIsFoundInALargeFolder(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("list") {
			fmt.Fprintf(w, `{"data":{"keys":["amy"%s]}}`, strings.Repeat(`,"other"`, 20_000))
		} else {
			fmt.Fprint(w, `{"data":{"policies":["shop"]}}`)
		}
	}))
	defer server.Close()
	s := &session{ctx: t.Context(), client: client.New(server.URL, "token"), print: &output.Printer{}}
	if got, err := s.findPolicyHolderIn("identity/entity/id", "shop", ""); err != nil || got != "identity/entity/id/amy" {
		t.Errorf("got %q, %v, want the entity amy", got, err)
	}
}
