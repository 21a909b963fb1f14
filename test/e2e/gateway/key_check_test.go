package gateway

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestKeyChecksOfTheRecipes runs the functions of the manual against Grove, and against servers whose
// answers must not admit anybody.
func TestKeyChecksOfTheRecipes(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	key, grove := c.openGatewaysPage().Variable("token"), c.Nodes[0].URL
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch strings.Split(r.URL.Path, "/")[1] {
		case "html":
			fmt.Fprint(w, "<p>Welcome")
		case "empty":
			fmt.Fprint(w, "{}")
		case "redirect":
			http.Redirect(w, r, grove+"/v1/sys/grove/authorize", http.StatusTemporaryRedirect)
		default:
			panic(http.ErrAbortHandler)
		}
	}))
	defer broken.Close()
	for _, language := range []struct{ name, program, file, call string }{
		{"python", "python3", "check.py", "GROVE = %q; s, t = check(%q, %q, 'app/shop/orders/7'); print(s, int(bool(t)))\n"},
		{"js", "node", "check.mjs", "{ process.env.VAULT_ADDR = %q; const r = await check(%q, %q, 'app/shop/orders/7'); console.log(r.status, +!!r.token) }\n"},
	} {
		t.Run(language.name, func(t *testing.T) {
			e2etest.NeedPrograms(t, language.program)
			block := regexp.MustCompile("(?s)```" + language.name + "\n(.*?)```")
			script, want := block.FindStringSubmatch(e2etest.ReadManual(t, "docs/recipes.md"))[1], ""
			budgeted, once := c.shopToken("budget_requests", 1), c.shopToken("num_uses", 1)
			for _, row := range [][4]string{
				{grove, key, "read", "200 1"}, {grove, key, "delete", "403 0"},
				{grove, "unknown", "read", "401 0"}, {grove, "", "read", "401 0"}, {grove, "ö\n", "read", "401 0"},
				{grove, budgeted, "read", "200 1"}, {grove, budgeted, "read", "429 0"},
				{grove, once, "read", "200 1"}, {grove, once, "read", "401 0"},
				{broken.URL + "/html", key, "read", "503 0"}, {broken.URL + "/empty", key, "read", "503 0"},
				{broken.URL + "/redirect", key, "read", "503 0"}, {broken.URL + "/cut", key, "read", "503 0"},
			} {
				script, want = script+fmt.Sprintf(language.call, row[0], row[1], row[2]), want+row[3]+"\n"
			}
			p := c.NewPage()
			p.T = t
			p.WriteFile(language.file, script)
			if got := p.RunScript(language.program + " " + language.file + "\n"); got != want {
				t.Errorf("got\n%swant\n%s", got, want)
			}
		})
	}
}
