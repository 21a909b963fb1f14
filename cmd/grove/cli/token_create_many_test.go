package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestCreateManyTokens(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	create := func(flags ...string) result {
		vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": apitest.RootID}
		return runCLI(t.Context(), vars, "", append([]string{"token", "create", "-policy=default"}, flags...)...)
	}

	r := create("-count=300", "-field=token")
	tokens := slices.Compact(slices.Sorted(strings.FieldsSeq(r.out)))
	if r.code != 0 || len(tokens) != 300 {
		t.Fatalf("got %d different tokens and exit code %d: %s; want 300", len(tokens), r.code, r.errOut)
	}
	s.Get(tokens[0], "auth/token/lookup-self").Want(200).Is("data.policies", apitest.Arr{"default"})

	manyKeys := []string{"-count=3", "-field=token"}
	for i := range 300 {
		manyKeys = append(manyKeys, fmt.Sprintf("-metadata=key%d=", i))
	}
	for _, flags := range [][]string{manyKeys, {"-count=3", "-field=token", "-metadata=text=" + strings.Repeat("<", 12_000)}} {
		if r := create(flags...); r.code != 0 || len(strings.Fields(r.out)) != 3 {
			t.Errorf("large metadata: got %q and exit code %d: %s; want 3 tokens", r.out, r.code, r.errOut)
		}
	}

	var wrapped struct {
		Info struct{ Token string } `json:"wrap_info"`
	}
	r = create("-count=2", "-wrap-ttl=1m", "-format=json")
	if d := json.NewDecoder(strings.NewReader(r.out)); d.Decode(&wrapped) != nil || !d.More() || wrapped.Info.Token == "" {
		t.Errorf("got %+v, want two wrapping tokens", r)
	}

	ctx, interrupt := context.WithCancel(t.Context())
	interrupting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		interrupt()
		s.Handler.ServeHTTP(w, r)
	}))
	defer interrupting.Close()
	r = runCLI(ctx, map[string]string{"VAULT_ADDR": interrupting.URL, "VAULT_TOKEN": apitest.RootID}, "",
		"token", "create", "-count=1000", "-field=token")
	if r.code == 0 || len(strings.Fields(r.out)) != 1 {
		t.Errorf("got %+v after an interruption, want the token of the request that was under way", r)
	}

	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/sys/grove/requests" {
			http.NotFound(w, r)
		} else {
			s.Handler.ServeHTTP(w, r)
		}
	}))
	defer older.Close()
	if r = create("-address="+older.URL, "-count=3", "-field=token"); r.code != 0 || len(strings.Fields(r.out)) != 3 {
		t.Errorf("got %+v from a server without combined requests, want 3 tokens", r)
	}

	written := len(s.Store.Log)
	for _, flags := range []string{
		"-count=0", "-count=2 -id=x", "-count=2 -field=token_accessor", "-count=2 -field=token -wrap-ttl=1m", "-count=2 -output-curl-string",
		"-count=2 -idempotency-key=the-key-of-the-test",
	} {
		if r := create(strings.Fields(flags)...); r.code != 1 || len(s.Store.Log) != written {
			t.Errorf("%s: got %+v, want exit code 1 and no token", flags, r)
		}
	}

	s.Post(apitest.RootID, "auth/token/roles/few", apitest.Obj{}).Want(204)
	s.Post(apitest.RootID, "sys/quotas/lease-count/few", apitest.Obj{"max_leases": 3, "path": "auth/token/create/few"}).Want(204)
	r = create("-count=500000", "-role=few", "-field=token")
	if r.code != 2 || len(strings.Fields(r.out)) != 3 || !strings.Contains(r.errOut, "after 3 of 500000") {
		t.Errorf("got %+v, want the 3 tokens that the quota admits, and exit code 2", r)
	}
}
