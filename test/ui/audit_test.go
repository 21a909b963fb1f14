package ui

import (
	_ "embed"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

//go:embed testdata/audit.js
var auditScript string

// audit checks the accessibility, layout and size of the current page.
func (b *browser) audit(name string) {
	b.t.Helper()
	for _, width := range []int64{390, 2560, 1280} {
		if width == 2560 && testing.Short() {
			continue
		}
		b.do(chromedp.EmulateViewport(width, 800))
		for _, problem := range evaluate[[]string](b, auditScript) {
			b.t.Errorf("%s at %d px: %s", name, width, problem)
		}
		if dir := os.Getenv("GROVE_SCREENSHOTS"); dir != "" && width != 2560 {
			b.saveThemes(filepath.Join(dir, name), width)
		}
	}
}

// wantUnbroken checks that the elements of a selector exist, and keep their text on one line at a width.
func (b *browser) wantUnbroken(width int64, selector string) {
	b.t.Helper()
	b.do(chromedp.EmulateViewport(width, 800))
	lines := evaluate[[]int](b, `[...document.querySelectorAll(`+jsLiteral(selector)+`)].map((e) => e.getClientRects().length)`)
	if len(lines) == 0 || slices.Max(lines) != 1 {
		b.t.Errorf("%s at %d px: got %v lines, want one each", selector, width, lines)
	}
}

// wantNoScrolling checks that an element shows all its content at a width.
func (b *browser) wantNoScrolling(width int64, selector string) {
	b.t.Helper()
	b.do(chromedp.EmulateViewport(width, 800))
	if evaluate[bool](b, `{ const e = document.querySelector(`+jsLiteral(selector)+`);
		e.scrollWidth > e.clientWidth || e.scrollHeight > e.clientHeight }`) {
		b.t.Errorf("%s at %d px hides a part of its content", selector, width)
	}
}

func (b *browser) saveThemes(prefix string, width int64) {
	b.t.Helper()
	b.do(chromedp.EmulateViewport(width, min(4000, evaluate[int64](b, `document.documentElement.scrollHeight`))))
	for _, theme := range []string{"dark", "light"} {
		b.setTheme(theme)
		b.saveFile(fmt.Sprintf("%s-%s-%d.png", prefix, theme, width), runAction(b, chromedp.CaptureScreenshot()))
	}
	b.setTheme("")
	b.do(chromedp.EmulateViewport(width, 800))
}

func (b *browser) setTheme(theme string) {
	evaluate[string](b, `document.documentElement.dataset.theme = `+jsLiteral(theme))
}

func (b *browser) saveFile(name string, content []byte) {
	b.t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(name, content, 0o644); err != nil {
		b.t.Fatal(err)
	}
}

func TestAuditFindsTheProblemsOfABadPage(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir("testdata")))
	mux.HandleFunc("/large.js", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "%100000s", "") })
	site := httptest.NewServer(mux)
	t.Cleanup(site.Close)
	b := newBrowser(t, site.URL)
	b.open("/bad.html")
	got := strings.Join(evaluate[[]string](b, auditScript), "\n")
	for _, want := range []string{
		"no language", "no title", "exactly one main", "exactly one h1", "skipped heading level", "duplicate id", "broken aria-describedby",
		"no name: <input", "no name: <button", "no name: <img", "unknown role", "outside its container", "table without headers",
		"positive tabindex", "focusable but hidden", "not focusable", "focus order", "no focus indicator",
		"in the light theme: <p id=\"pale\"", "in the dark theme: <p id=\"dim\"", "wider than the window", "transfers", "missing asset",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the audit does not report %q:\n%s", want, got)
		}
	}
}

// TestEmptyAndRefusedPages audits states that the tests of the main tasks do not pass through.
func TestEmptyAndRefusedPages(t *testing.T) {
	if testing.Short() {
		t.Skip("the short tests audit each template once")
	}
	t.Parallel()
	s := startServer(t)
	s.enablePublicMethod("staff", "userpass", "Employees")
	root, limited, anonymous := s.browse(s.Root), s.browse(s.tokenWithPolicy("")), s.browse("")
	for _, tc := range []struct {
		browser    *browser
		name, path string
	}{
		{root, "tokens-empty", withFilter("/ui/tokens", paymentsFilter)},
		{root, "revoke-empty", withFilter("/ui/tokens/revoke", paymentsFilter)},
		{root, "lock-without-filter", "/ui/tokens/lock"},
		{limited, "own-token", "/ui/tokens/self"},
		{limited, "denied", "/ui/policies"},
		{anonymous, "sign-in-password", "/ui/sign-in?with=staff"},
	} {
		tc.browser.open(tc.path)
		tc.browser.audit(tc.name)
	}
}
