package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

const forestResponse = `{"data":{"tokens":1204,"trees":3,"branches":[
	{"accessor":"a1","parent":"","display_name":"root","path":"auth/token/root","tokens":1200,"children":2,"expire_time":null},
	{"accessor":"a2","parent":"a1","display_name":"token-ci","path":"auth/token/create","tokens":1000,"children":999,"expire_time":"2026-12-18T10:00:00Z"},
	{"accessor":"a3","parent":"","display_name":"ci-amy","path":"auth/ci/login/amy","tokens":1,"children":0,"expire_time":null}]}}`

func TestTokenTree(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, forestResponse))
	want := `1204 tokens in 3 trees
├── root: 1200 tokens, from auth/token/root  a1
│   ├── token-ci: 1000 tokens, from auth/token/create, until 2026-12-18T10:00:00Z  a2
│   │   └── … and 999 more
│   └── … and 1 more with 199 tokens
├── ci-amy: 1 token, from auth/ci/login/amy  a3
└── … and 1 more with 3 tokens
`
	vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}
	if r := runCLI(t.Context(), vars, "", "token", "tree"); r.out != want || r.code != 0 {
		t.Errorf("code %d, %s\n%s\nwant\n%s", r.code, r.errOut, r.out, want)
	}
	if r := runCLI(t.Context(), vars, "", "token", "tree", "-field=trees"); r.out != "3" {
		t.Errorf("-field=trees: %+v", r)
	}
	for _, name := range []string{"a.svg", "b.png"} {
		file := filepath.Join(t.TempDir(), name)
		if r := runCLI(t.Context(), vars, "", "token", "tree", "-plot="+file); r.out != want || r.code != 0 {
			t.Errorf("-plot: %+v", r)
		}
		content := cmdtest.ReadFile(t, file)
		if name == "a.svg" && (!strings.Contains(content, "token-ci: 1000 tokens") || strings.Contains(content, "ci-amy")) {
			t.Errorf("the picture lacks the name of a wide box, or has that of one without room:\n%s", content)
		}
	}
}

// TestEmptyForest prints and plots a response without tokens.
func TestEmptyForest(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"data":{"tokens":0,"trees":0,"branches":[]}}`))
	file := filepath.Join(t.TempDir(), "a.svg")
	if r := runAt(t, f.URL, "token", "tree", "-path=auth/ci", "-plot="+file); r.out != "0 tokens in 0 trees\n" || r.code != 0 {
		t.Errorf("%+v", r)
	}
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
}

// TestTreeOfAToken checks that a token never appears in a URL, which proxies log.
func TestTreeOfAToken(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"hvs.secret", "root", "a-custom-ID-of-24-bytes!", strings.Repeat("x", 25)} {
		f := newFakeServer(t, respondWith(200, `{"data":{"accessor":"a1"}}`))
		r := runAt(t, f.URL, "token", "tree", id)
		if last, n := f.requests(); r.code != 0 || n != 2 || last.uri != "/v1/sys/grove/forest?accessor=a1&limit=50" {
			t.Errorf("%s: %+v, %d requests, the last %+v", id, r, n, last)
		}
	}
}
