package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"html/template"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/server"
)

const (
	// oidcWait is how long a user has to log in at the provider.
	oidcWait = 2 * time.Minute
	// oidcDrainTimeout is how long the browser may take to receive the result page.
	oidcDrainTimeout = 5 * time.Second
	// oidcPort is the callback port of Vault's CLI, so registered redirect URIs keep working.
	oidcPort     = "8250"
	oidcCallback = "/oidc/callback"
)

// browserLogin is a pending OIDC login. The provider redirects the browser to a local listener.
type browserLogin struct {
	s            *session
	mount        string // for example "auth/oidc"
	nonce, state string
	done         chan browserResult // receives the first result
}

type browserResult struct {
	a   *client.Response
	err error
}

// loginOIDC prints the provider's login URL and waits for the browser's callback. It takes the
// fields of Vault's CLI: role, listenaddress, port, callbackhost, callbackport and callbackmethod.
func loginOIDC(s *session, at string, fields map[string]any) (*client.Response, error) {
	for name, v := range fields { // order: any invalid field may be reported
		if _, ok := v.(string); !ok {
			return nil, fmt.Errorf("%s=… is given more than once, or is not a string", name)
		}
	}
	text := func(name, fallback string) string {
		v, _ := fields[name].(string)
		return cmp.Or(v, fallback)
	}
	l, err := net.Listen("tcp", net.JoinHostPort(text("listenaddress", "localhost"), text("port", oidcPort)))
	if err != nil {
		return nil, fmt.Errorf("listening for the browser (port=… selects another port): %w",
			server.ExplainStartError(err))
	}
	defer l.Close()
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		return nil, err
	}
	redirectURI := url.URL{
		Scheme: text("callbackmethod", "http"),
		Host:   net.JoinHostPort(text("callbackhost", "localhost"), text("callbackport", port)), Path: oidcCallback,
	}
	b := &browserLogin{s: s, mount: at, nonce: rand.Text(), done: make(chan browserResult, 1)}
	target, err := b.requestAuthURL(text("role", ""), redirectURI.String())
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(s.env.Stderr, "Complete the login via your OIDC provider. "+
		"Open this link in your browser:\n\n    %s\n\nWaiting for the login to complete…\n", output.SingleLine(target))
	return b.wait(l)
}

// requestAuthURL asks the server for the provider's login URL and saves its state parameter.
func (b *browserLogin) requestAuthURL(role, redirectURI string) (string, error) {
	body := map[string]any{"role": role, "redirect_uri": redirectURI, "client_nonce": b.nonce}
	a, err := b.s.put("requesting the login URL", b.mount+"/oidc/auth_url", body)
	if err != nil {
		return "", err
	}
	target, _ := a.Data()["auth_url"].(string)
	if target == "" {
		return "", fmt.Errorf("the server returned no login URL: "+
			"the role %q must be of type oidc and have %s among its allowed_redirect_uris", role, redirectURI)
	}
	u, err := url.Parse(target)
	if err != nil {
		return "", fmt.Errorf("parsing the login URL: %w", err)
	}
	b.state = u.Query().Get("state")
	return target, nil
}

// wait serves the callback until the login completes or times out.
func (b *browserLogin) wait(l net.Listener) (*client.Response, error) {
	mux := http.NewServeMux()
	mux.HandleFunc(oidcCallback, b.handleCallback)
	srv := &http.Server{
		Handler: mux, ReadTimeout: client.DefaultTimeout, WriteTimeout: 2 * client.DefaultTimeout,
		MaxHeaderBytes: 64 << 10,
	}
	failed := make(chan error, 1)
	go func() { failed <- srv.Serve(l) }()
	defer func() {
		// Let the browser receive the result page.
		ctx, cancel := context.WithTimeout(context.Background(), oidcDrainTimeout)
		defer cancel()
		if srv.Shutdown(ctx) != nil {
			srv.Close()
		}
	}()
	late := time.NewTimer(oidcWait)
	defer late.Stop()
	select {
	case r := <-b.done:
		return r.a, r.err
	case err := <-failed:
		return nil, fmt.Errorf("listening for the browser: %w", err)
	case <-late.C:
		return nil, fmt.Errorf("no callback from the browser within %s", oidcWait)
	case <-b.s.ctx.Done():
		return nil, b.s.ctx.Err()
	}
}

// handleCallback handles the provider's redirect. It rejects a request with another state
// parameter, and the login keeps waiting.
func (b *browserLogin) handleCallback(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 1<<20)
	if err := r.ParseForm(); err != nil || r.Form.Get("state") != b.state {
		b.writePage(w, http.StatusBadRequest, "Login failed", "This callback does not belong to the pending login.")
		return
	}
	a, err := b.finish(r)
	if err == nil {
		b.writePage(w, http.StatusOK, "You are logged in", "You can close this window and return to the terminal.")
	} else {
		b.writePage(w, http.StatusBadRequest, "Login failed", err.Error())
	}
	select {
	case b.done <- browserResult{a, err}:
	default: // an earlier callback has completed the login
	}
}

// finish forwards the callback's parameters to the server. In form_post mode it forwards the form
// first.
func (b *browserLogin) finish(r *http.Request) (*client.Response, error) {
	q := url.Values{"client_nonce": {b.nonce}}
	for _, name := range []string{"state", "code", "error", "error_description"} {
		if v := r.Form.Get(name); v != "" {
			q.Set(name, v)
		}
	}
	if r.Method == http.MethodPost {
		if err := b.s.client.PostForm(b.s.ctx, b.mount+"/oidc/callback", r.Form); err != nil {
			return nil, err
		}
	}
	return b.s.getWithQuery("authenticating", b.mount+"/oidc/callback", q)
}

var browserPage = template.Must(template.New("page").Parse(`<!DOCTYPE html>
<html lang="en"><head><meta charset="UTF-8"><title>{{.Title}}</title></head>
<body><h1>{{.Title}}</h1><pre>{{.Text}}</pre></body></html>
`))

func (b *browserLogin) writePage(w http.ResponseWriter, status int, title, text string) {
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'")
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "no-referrer")
	w.WriteHeader(status)
	if err := browserPage.Execute(w, struct{ Title, Text string }{title, text}); err != nil {
		fmt.Fprintf(b.s.env.Stderr, "cannot send the result page to the browser: %v\n", err)
	}
}
