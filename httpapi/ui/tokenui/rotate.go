package tokenui

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const rotateURL = "/ui/keys/rotate"

// reissue is the choice of the form that replaces a lost key instead of starting an overlap.
const reissue = "reissue"

var (
	needRotateSelf = page.Need("sys/grove/keys/rotate-self", "update")
	needRotateAny  = page.Need("sys/grove/keys/rotate", "update", "sudo")
)

// rotationRoute returns the permission with which the user rotates a token, and whether the user has
// it. Its path is that of the call.
func rotationRoute(c *page.Context, accessor string) (need page.Permission, granted bool) {
	if accessor == c.Session.Accessor {
		return needRotateSelf, c.Can(needRotateSelf)
	}
	own := page.Need("sys/grove/own/tokens/"+accessor+"/rotate", "update")
	if can := c.CanEach(needRotateAny, own); can[0] || !can[1] {
		return needRotateAny, can[0]
	}
	return own, true
}

// RotateURL returns the address of the form that rotates the token.
func (t token) RotateURL() string { return page.URL(rotateURL, "accessor", t.Accessor) }

// choice is an option of the form.
type choice struct{ Value, Label string }

// rotationPage is the content of the form of a rotation.
type rotationPage struct {
	Target  target
	Own     bool   // the user has signed in with the token
	Overlap string // the selected choice
	// Request is the Idempotency-Key, so that a form that is sent twice rotates once.
	Request string
	Err     error
}

// Choices returns the fates of the previous key. During an overlap, no other one can begin.
func (p *rotationPage) Choices() []choice {
	if !p.Target.Token.PreviousKeyEnd.IsZero() {
		return []choice{{reissue, "Replace only the newest key, which is lost"}, {"0", "End both keys now"}}
	}
	return []choice{
		{"1h", "Works for another hour"}, {"24h", "Works for another day"},
		{"7d", "Works for another 7 days"}, {"30d", "Works for another 30 days"}, {"0", "Ends now"},
	}
}

func serveRotation(c *page.Context) (err error) {
	if c.Query("accessor") == "" {
		return page.Errorf(http.StatusBadRequest, "The address names no token. Open a token's page, and choose Rotate.")
	}
	p := &rotationPage{Overlap: c.Form("overlap"), Request: rand.Text()}
	if p.Target, err = readTarget(c); err != nil {
		return explainEnded(c, err)
	}
	t := p.Target.Token
	p.Own = t.Accessor == c.Session.Accessor
	need, granted := rotationRoute(c, t.Accessor)
	if !granted {
		return page.Errorf(http.StatusForbidden, "%s", need.Explain())
	}
	if c.Posted() {
		if p.Err = p.rotate(c, need); p.Err == nil {
			return nil
		}
		if page.Status(p.Err) >= http.StatusInternalServerError {
			p.Request = c.Form("request") // the rotation may have happened
		}
	}
	return c.Render(page.View{
		Template: "rotate", Title: "Rotate " + t.Name(), Data: p, Status: page.Status(p.Err),
		Assets: []string{"tokens.css"},
		Crumbs: []page.Crumb{{Label: t.Name(), URL: p.Target.URL()}},
	})
}

// rotate makes the call and shows the new key. A user who has rotated the own token continues with
// the new key.
func (p *rotationPage) rotate(c *page.Context, need page.Permission) error {
	t, body := p.Target.Token, map[string]any{"overlap": p.Overlap}
	if p.Overlap == reissue {
		body = map[string]any{"reissue": true}
	}
	path := page.Path(need.Path)
	if need.Path == needRotateAny.Path {
		path, body["accessor"] = path.Sudo(), t.Accessor
	}
	header := http.Header{"Idempotency-Key": {cmp.Or(c.Form("request"), p.Request)}}
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: path, Body: body, Header: header})
	if err != nil {
		return err
	}
	var answer struct {
		Auth struct {
			Key string `json:"client_token"`
		}
		Data struct {
			End time.Time `json:"previous_key_expire_time"`
		}
	}
	if err := json.Unmarshal(rs.Body, &answer); err != nil {
		return err
	}
	if p.Own {
		c.Session.Token = answer.Auth.Key
		if err := c.StartSession(c.Session.Token, c.Session.Issued); err != nil {
			rs.Warnings = append(rs.Warnings, "Sign in with the new key: "+err.Error())
		}
	}
	fate := "Has ended"
	if p.Overlap != "0" {
		fate = "Works until " + answer.Data.End.UTC().Format("2006-01-02 15:04 MST")
	}
	return c.RenderSecret(page.Secret{
		Title: "New key of " + t.Name(), Values: []page.SecretValue{{Label: "Key", Value: answer.Auth.Key}},
		Facts:    []page.Fact{{Label: "Accessor", Text: t.Accessor}, {Label: "Previous key", Text: fate}},
		Warnings: rs.Warnings, Next: p.Target.BackURL(),
	})
}
