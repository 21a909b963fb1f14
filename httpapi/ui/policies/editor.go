package policies

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/internal/configtext"
)

const example = `# Each block grants capabilities on the paths that match its pattern.
path "app/example/*" {
  capabilities = ["read", "list"]
}
`

// editorPages serves the pages that check the text of a policy.
type editorPages struct {
	// checking holds a value while a check runs. The API's request limits do not cover checks.
	checking chan struct{}
}

// editor is the data of edit.html.
type editor struct {
	Name string
	storedPolicy
	// Version is the digest of the stored policy that the user started from; "" for a new policy.
	Version  string
	Conflict string // the stored text, if it has changed since then
	Problems []acl.Diagnostic
	Review   *review // nil unless the page asks to confirm the change

	ReadOnly           string // the reason why the policy cannot be changed
	CanDelete, CanTest bool
	CanReview          bool
	NameErr, Err       error
}

// AsksToOverwrite reports whether the user must accept that the name may be taken.
func (e *editor) AsksToOverwrite() bool { return errors.Is(e.NameErr, catalog.ErrUnverified) }

// lineEnds undoes the conversion of line ends by a browser.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

func postedText(c *page.Context) string { return lineEnds.Replace(c.Form("policy")) }

func postedPolicy(c *page.Context) storedPolicy {
	return storedPolicy{
		Text: postedText(c), AllowSlashes: c.Form("allow_slashes") != "",
		Expiration: strings.TrimSpace(c.Form("expiration")), CASRequired: c.Form("cas_required") != "",
	}
}

// version returns a digest of p. Saving inactive templates or hidden rules unchanged activates them,
// so that counts as a change.
func (p storedPolicy) version() string {
	content := fmt.Appendf(nil, "%t %t %t %q %s",
		p.AllowSlashes, p.Inactive || p.HidesRules(), p.CASRequired, p.Expiration, lineEnds.Replace(p.Text))
	return fmt.Sprintf("%x", sha256.Sum256(content))
}

// HidesRules reports whether the editor shows rules that a lone CR has made a part of a comment.
func (p storedPolicy) HidesRules() bool { return configtext.HidesSyntax(p.Text) }

func showNew(c *page.Context) error {
	return (&editor{storedPolicy: storedPolicy{Text: example}}).render(c)
}

func (p *editorPages) create(c *page.Context) error {
	e := &editor{Name: canonicalName(c.Form("name")), storedPolicy: postedPolicy(c)}
	if e.NameErr = catalog.CheckFree(c, listPath, e.Name); e.NameErr != nil {
		return e.render(c)
	}
	return p.save(c, e, storedPolicy{})
}

func (p *editorPages) showPolicy(c *page.Context) error {
	name := canonicalName(c.Query("name"))
	stored, err := readPolicy(c, name)
	if err != nil {
		return err
	}
	problems, _ := p.diagnoseInTurn(c, stored.Text) // the page is usable without them
	return (&editor{Name: name, storedPolicy: stored, Version: stored.version(), Problems: problems}).render(c)
}

// update saves a changed text, unless another operator has changed or deleted the policy meanwhile.
func (p *editorPages) update(c *page.Context) error {
	e := &editor{Name: canonicalName(c.Query("name")), storedPolicy: postedPolicy(c), Version: c.Form("version")}
	if e.version() == e.Version {
		return c.RedirectWithFlash(policyURL(e.Name), "There were no changes to save.")
	}
	switch stored, err := readPolicy(c, e.Name); {
	case page.Status(err) == http.StatusNotFound:
		e.Version = ""
		e.Err = page.Errorf(http.StatusConflict, "The policy was deleted while you edited it. You can create it again.")
	case err != nil:
		e.Err = err
	case stored.version() != e.Version:
		e.Version, e.Conflict = stored.version(), stored.Text
		e.Err = page.Errorf(http.StatusConflict,
			"The policy was changed while you edited it. Compare the stored text below; saving again replaces it.")
	default:
		return p.save(c, e, stored)
	}
	return e.render(c)
}

// policyWrite is the body of a write.
type policyWrite struct {
	storedPolicy
	CAS    *int64 `json:"cas,omitempty"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// save replaces the stored policy, which is zero for a new one, once the user has seen the effect.
func (p *editorPages) save(c *page.Context, e *editor, stored storedPolicy) error {
	body := policyWrite{storedPolicy: e.storedPolicy}
	if stored.CASRequired || e.CASRequired {
		body.CAS = &stored.Number
	}
	if e.Review, e.Err = e.askForReview(c, body); e.Review == nil && e.Err == nil {
		rs, err := c.Call(page.Call{Method: http.MethodPost, Path: listPath.JoinNested(e.Name), Body: body})
		if e.Err = err; err == nil { // the editor shows the warnings beside their lines
			return c.RedirectWithFlash(policyURL(e.Name), "Saved policy "+e.Name+".", rs.Advice()...)
		}
	}
	if page.Status(e.Err) == http.StatusBadRequest {
		e.Problems, _ = p.diagnosePosted(c) // if this fails, the page shows the API's message
	}
	if len(e.Problems) > 0 && !e.Problems[0].Warning {
		e.Err = page.Errorf(http.StatusBadRequest, "The policy has errors. Nothing was saved.")
	}
	return e.render(c)
}

func (e *editor) render(c *page.Context) error {
	title := "Create policy"
	if e.Version != "" {
		title = e.Name
		e.readPermissions(c)
	}
	return c.Render(page.View{
		Template: "edit", Title: title, Crumbs: crumbs, Data: e, Status: page.Status(cmp.Or(e.NameErr, e.Err)),
		Assets: []string{"policies.css", "editor.js"},
	})
}

func (e *editor) readPermissions(c *page.Context) {
	path := listPath.JoinNested(e.Name).String()
	update := page.Need(path, "update")
	can := c.CanEach(update, page.Need(path, "delete"), needTester, needReview)
	e.CanDelete, e.CanTest = can[1] && builtIn[e.Name] == "", can[2]
	e.CanReview = can[3]
	switch {
	case e.Name == policy.Root || e.Name == policy.Wrapping:
		e.ReadOnly = "This policy is built in."
	case !can[0]:
		e.ReadOnly = "You can only view this policy. " + update.Explain()
	}
}
