package jwt

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"html/template"
	"io"
	"net/url"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// pageTemplate renders the response to a posted callback. As in Vault, the script passes the code
// to the window that opened this one, if that window has the same origin. Without an opener, the
// script navigates to the callback.
var pageTemplate = template.Must(template.New("").Parse(`
{{define "page"}}<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="UTF-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="referrer" content="no-referrer">
<title>{{.Title}}</title>
</head>
<body>
<h1>{{.Title}}</h1>
<p>{{.Text}}</p>
{{with .Next}}<script nonce="{{$.Nonce}}">
const next = {{.}};
if (window.opener) {
  window.opener.postMessage({source: "oidc-callback", path: next.path, code: next.code, state: next.state}, window.origin);
} else {
  location.replace({{$.Callback}} + "?" + new URLSearchParams({state: next.state, code: next.code}));
}
</script>{{end}}
</body>
</html>
{{end}}`))

// page holds the data for pageTemplate.
type page struct {
	Title, Text, Nonce string
	Next               map[string]string
	Callback           string // the path to continue at, or "" for that of the page
}

func (p *page) response(status int) (*engine.Response, error) {
	var b bytes.Buffer
	if err := pageTemplate.ExecuteTemplate(&b, "page", p); err != nil {
		return nil, fmt.Errorf("rendering the callback page: %w", err)
	}
	policy := "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
	if p.Nonce != "" {
		policy += "; script-src 'nonce-" + p.Nonce + "'"
	}
	return &engine.Response{Status: status, Raw: &engine.Raw{
		ContentType: "text/html; charset=utf-8", Body: b.Bytes(),
		Headers: map[string]string{
			"Content-Security-Policy": policy, "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer",
		},
	}}, nil
}

// continuePage returns the page that passes code on to the callback.
func continuePage(rq *engine.Request, a *attempt, code string) (*engine.Response, error) {
	b := make([]byte, 16)
	if _, err := io.ReadFull(rq.Rand, b); err != nil {
		return nil, fmt.Errorf("reading random bytes: %w", err)
	}
	p := page{
		Title: "Completing the sign-in process…", Text: "This window continues automatically.",
		Nonce: base64.RawURLEncoding.EncodeToString(b),
		Next:  map[string]string{"path": mountName(rq), "code": code, "state": rq.Text("state")},
	}
	if len(a.Client) > 0 { // only the web interface can add the client_nonce
		p.Callback = (&url.URL{Path: "/ui/vault/" + rq.Mount.Path + "oidc/callback"}).EscapedPath()
	}
	return p.response(200)
}

// mountName returns the mount's path without "auth/" and the trailing slash.
func mountName(rq *engine.Request) string { return rq.Mount.Path[len("auth/") : len(rq.Mount.Path)-1] }

// errorPage renders an fsm.Invalid error as a page. It returns other errors unchanged.
func errorPage(err error) (*engine.Response, error) {
	var coded *fsm.Error
	if !errors.As(err, &coded) || coded.Code != fsm.Invalid {
		return nil, err
	}
	p := page{Title: "Login failed", Text: coded.Message}
	return p.response(400)
}
