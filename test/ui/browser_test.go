package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/tokengrove/grove/test/poll"
)

var stopChromium = func() {}

func TestMain(m *testing.M) {
	code := m.Run()
	stopChromium()
	os.Exit(code)
}

// chromium starts the process that all tests share.
var chromium = sync.OnceValues(func() (ctx context.Context, err error) {
	quiet := func(string, ...any) {}
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			ctx, stopChromium = chromedp.NewContext(context.Background(), chromedp.WithLogf(quiet), chromedp.WithErrorf(quiet),
				chromedp.WithAllocatorOptions(chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.Flag("disable-lcd-text", true),
					chromedp.IgnoreCertErrors, chromedp.WSURLReadTimeout(poll.Patience), chromedp.Flag("disable-dev-shm-usage", true)))
			return ctx, chromedp.Do(ctx, chromedp.Navigate("about:blank"))
		}
	}
	return nil, exec.ErrNotFound
})

// browser is a window with its own cookies and cache. Errors in its console fail the test.
type browser struct {
	t   *testing.T
	ctx context.Context
	url string
	// expected holds a part of an error in the console that the test provokes.
	expected atomic.Pointer[string]
}

// expectError keeps the errors in the console that contain a text from failing the test.
func (b *browser) expectError(text string) { b.expected.Store(&text) }

// browse opens an empty window that is signed in with a token, unless the token is empty.
func (s *server) browse(token string) *browser {
	s.t.Helper()
	if token == "" {
		return newBrowser(s.t, s.URL)
	}
	return s.signIn(token).browse()
}

// browse opens an empty window with the cookies of the user.
func (u *user) browse() *browser {
	u.t.Helper()
	b := newBrowser(u.t, u.url)
	home, _ := url.Parse(u.url + "/ui/")
	for _, c := range u.client.Jar.Cookies(home) {
		devTools(b, network.SetCookie, obj{"name": c.Name, "value": c.Value, "url": home.String(), "path": home.Path, "httpOnly": true})
	}
	return b
}

func newBrowser(t *testing.T, url string) *browser {
	t.Helper()
	shared, err := chromium()
	if errors.Is(err, exec.ErrNotFound) {
		t.Skip("NO CHROMIUM: THE WEB INTERFACE IS NOT TESTED IN A BROWSER (install the package chromium)")
	} else if err != nil {
		t.Fatalf("starting Chromium: %v", err)
	}
	ctx, closeWindow := chromedp.NewContext(shared, chromedp.WithNewBrowserContext())
	messages := chromedp.Console(ctx)
	b := &browser{t: t, ctx: ctx, url: url}
	var console sync.WaitGroup
	console.Go(func() {
		for m, err := range messages {
			expected := b.expected.Load()
			isExpected := expected != nil && strings.Contains(m.Text, *expected)
			if err == nil && isScriptError(m) && !isExpected {
				t.Errorf("console: %v", m)
			}
		}
	})
	t.Cleanup(func() { closeWindow(); console.Wait() })
	devTools(b, emulation.SetFocusEmulationEnabled, obj{"enabled": true})
	b.do(chromedp.EmulateViewport(1280, 800))
	return b
}

// isScriptError includes violations of the Content-Security-Policy, but not refused requests, which
// tests provoke. The audit finds missing assets.
func isScriptError(m chromedp.ConsoleMessage) bool {
	return m.Type == chromedp.ConsoleException || m.Type == chromedp.ConsoleError && !strings.HasPrefix(m.Text, "Failed to load resource")
}

// devTools sends a command of the DevTools protocol, with the protocol's names for its parameters.
func devTools[P, R any](b *browser, command cdp.Command[P, R], params obj) R {
	b.t.Helper()
	var typed P
	if err := json.Unmarshal([]byte(jsLiteral(params)), &typed); err != nil {
		b.t.Fatal(err)
	}
	return runAction(b, func(ctx context.Context, _ *chromedp.Target) (R, error) { return chromedp.Call(ctx, command, typed) })
}

func jsLiteral(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

func tryAction[T any](b *browser, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, poll.Patience)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func runAction[T any](b *browser, action chromedp.Action[T]) T {
	b.t.Helper()
	result, err := tryAction(b, action)
	if err != nil {
		b.t.Fatal(err)
	}
	return result
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	runAction(b, chromedp.Steps(steps...))
}

// evaluate returns the value of a JavaScript expression or promise.
func evaluate[T any](b *browser, js string) T {
	b.t.Helper()
	return runAction(b, chromedp.Evaluate[T](js, chromedp.EvalAwaitPromise))
}

// waitFor waits until the page is loaded and a JavaScript expression is truthy.
func (b *browser) waitFor(js string) {
	b.t.Helper()
	var met bool
	var err error // expected during a navigation
	defer func() {
		if !met {
			shown, _ := tryAction(b, chromedp.Evaluate[string](`location.href + "\n" + document.body.innerText`))
			b.t.Logf("last error: %v; the browser shows %.2000s", err, shown)
		}
	}()
	poll.Until(b.t, js, func() bool {
		met, err = tryAction(b, chromedp.Evaluate[bool](`document.readyState === "complete" && Boolean(`+js+`)`))
		return met
	})
}

func (b *browser) waitText(text string) {
	b.t.Helper()
	b.waitFor(`document.body.innerText.includes(` + jsLiteral(text) + `)`)
}

func (b *browser) waitGone(text string) {
	b.t.Helper()
	b.waitFor(`!document.body.innerText.includes(` + jsLiteral(text) + `)`)
}

func (b *browser) waitLive() {
	b.t.Helper()
	b.waitFor(`document.documentElement.dataset.liveState === "live"`)
}

func (b *browser) open(path string) {
	b.t.Helper()
	b.do(chromedp.Navigate(b.url + path))
}

// withElement waits for a visible element and runs statements on it, which know it as e. Finding
// and using it are one step, so a live update cannot come between them.
func (b *browser) withElement(selector, statements string) {
	b.t.Helper()
	find := `document.querySelector(` + jsLiteral(selector) + `)`
	b.waitFor(find + `?.checkVisibility()`)
	evaluate[bool](b, fmt.Sprintf(`{ const e = %s; %s; true }`, find, statements))
}

func (b *browser) click(selector string) {
	b.t.Helper()
	b.withElement(selector, `e.focus(); e.dispatchEvent(new MouseEvent("click", {bubbles: true, cancelable: true}))`)
}

// follow clicks a link or button and waits for the next page.
func (b *browser) follow(selector string) {
	b.t.Helper()
	b.withElement(selector, `window.previousPage = true`)
	b.click(selector)
	b.waitFor(`!window.previousPage`)
}

// fill focuses a field and replaces its value.
func (b *browser) fill(selector, text string) {
	b.t.Helper()
	b.withElement(selector, `e.focus(); e.value = `+jsLiteral(text)+`;
		for (const type of ["input", "change"]) e.dispatchEvent(new Event(type, {bubbles: true}))`)
}

// press types keys into the focused element.
func (b *browser) press(keys string) {
	b.t.Helper()
	b.do(chromedp.KeyEvent(keys))
}
