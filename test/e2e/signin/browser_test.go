package signin

import (
	"context"
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/tokengrove/grove/test/poll"
)

// startChromium starts a browser that runs until the test ends.
func startChromium(t *testing.T) context.Context {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("NO CHROMIUM: SIGNING IN TO APPLICATIONS IS NOT TESTED (install the package chromium)")
	}
	quiet := func(string, ...any) {}
	ctx, stop := chromedp.NewContext(context.Background(), chromedp.WithLogf(quiet), chromedp.WithErrorf(quiet),
		chromedp.WithAllocatorOptions(chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
			chromedp.IgnoreCertErrors, chromedp.WSURLReadTimeout(poll.Patience), chromedp.Flag("disable-dev-shm-usage", true)))
	t.Cleanup(stop)
	if err := chromedp.Do(ctx, chromedp.Navigate("about:blank")); err != nil {
		t.Fatalf("starting Chromium: %v", err)
	}
	return ctx
}

// window is a window with its own cookies.
type window struct {
	t   *testing.T
	ctx context.Context
}

func openWindow(t *testing.T, chromium context.Context) window {
	t.Helper()
	ctx, closeWindow := chromedp.NewContext(chromium, chromedp.WithNewBrowserContext())
	t.Cleanup(closeWindow)
	if err := chromedp.Do(ctx, chromedp.Navigate("about:blank")); err != nil {
		t.Fatalf("opening a window: %v", err)
	}
	return window{t, ctx}
}

func (w window) evaluate(script string) (string, error) {
	ctx, cancel := context.WithTimeout(w.ctx, poll.Patience)
	defer cancel()
	return chromedp.Run(ctx, chromedp.Evaluate[string](script))
}

// await waits until a loaded page meets a condition in JavaScript. Scripts fail while the browser navigates.
func (w window) await(condition string) {
	w.t.Helper()
	met := false
	defer func() {
		if !met {
			shown, _ := w.evaluate(`location.href + "\n" + document.body.innerText`)
			w.t.Logf("the browser shows %.2000s", shown)
		}
	}()
	poll.Until(w.t, condition, func() bool {
		result, _ := w.evaluate(`String(document.readyState === "complete" && !window.isLeaving && Boolean(` + condition + `))`)
		met = result == "true"
		return met
	})
}

func (w window) run(script string) string {
	w.t.Helper()
	result, err := w.evaluate(script)
	if err != nil {
		w.t.Fatalf("%s: %v", script, err)
	}
	return result
}

// leave runs a statement that loads another page. The statement runs after the browser has answered.
func (w window) leave(statement string) {
	w.t.Helper()
	w.run(`window.isLeaving = true; setTimeout(() => { ` + statement + ` }); ""`)
}

func quote(text string) string {
	quoted, _ := json.Marshal(text) // a string has no errors
	return string(quoted)
}

// element waits for an element, and returns the expression for it.
func (w window) element(selector string) string {
	w.t.Helper()
	expression := `document.querySelector(` + quote(selector) + `)`
	w.await(expression)
	return expression
}

func (w window) open(url string) {
	w.t.Helper()
	w.leave(`location.href = ` + quote(url))
}

// follow clicks a link or a button that leads to another page.
func (w window) follow(selector string) {
	w.t.Helper()
	w.leave(w.element(selector) + `.click()`)
}

func (w window) fill(selector, text string) {
	w.t.Helper()
	w.run(w.element(selector) + `.value = ` + quote(text))
}

func (w window) wantText(selector, want string) {
	w.t.Helper()
	if got := strings.TrimSpace(w.run(w.element(selector) + `.innerText`)); got != want {
		w.t.Errorf("%s shows %q, want %q", selector, got, want)
	}
}

// awaitPage waits for a page whose URL starts with a prefix, and that shows a text.
func (w window) awaitPage(prefix, text string) {
	w.t.Helper()
	w.await(`location.href.startsWith(` + quote(prefix) + `) && document.body.innerText.includes(` + quote(text) + `)`)
}

// enterPassword fills in Grove's login form.
func (w window) enterPassword(account string) {
	w.t.Helper()
	w.fill("#username", account)
	w.fill("#password", password)
	w.follow("main button.primary")
}
