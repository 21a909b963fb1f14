package policies

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// maxCheckedText bounds the work of a check, which any user can request.
const maxCheckedText = 128 << 10

const example = `# Each block grants capabilities on the paths that match its pattern.
path "app/example/*" {
  capabilities = ["read", "list"]
}
`

// editor is the data of edit.html.
type editor struct {
	Name, Text string
	// Version is the digest of the stored text that the user started from; "" for a new policy.
	Version  string
	Conflict string // the stored text, if it has changed since then
	Problems []acl.Diagnostic

	ReadOnly           string // the reason why the policy cannot be changed
	CanDelete, CanTest bool
	NameErr, Err       error
}

// AsksToOverwrite reports whether the user must accept that the name may be taken.
func (e *editor) AsksToOverwrite() bool { return errors.Is(e.NameErr, catalog.ErrUnverified) }

// lineEnds undoes the conversion of line ends by a browser.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

func postedText(c *page.Context) string { return lineEnds.Replace(c.Form("policy")) }

func version(text string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(lineEnds.Replace(text))))
}

func showNew(c *page.Context) error { return (&editor{Text: example}).render(c) }

func create(c *page.Context) error {
	e := &editor{Name: canonicalName(c.Form("name")), Text: postedText(c)}
	if e.NameErr = catalog.CheckFree(c, listPath, e.Name); e.NameErr != nil {
		return e.render(c)
	}
	return e.save(c)
}

func showPolicy(c *page.Context) error {
	name := canonicalName(c.Query("name"))
	text, err := readText(c, name)
	if err != nil {
		return err
	}
	return (&editor{Name: name, Text: text, Version: version(text), Problems: diagnose(text)}).render(c)
}

// update saves a changed text, unless another operator has changed or deleted the policy meanwhile.
func update(c *page.Context) error {
	e := &editor{Name: canonicalName(c.Query("name")), Text: postedText(c), Version: c.Form("version")}
	if version(e.Text) == e.Version {
		return c.RedirectWithFlash(policyURL(e.Name), "There were no changes to save.")
	}
	switch stored, err := readText(c, e.Name); {
	case page.Status(err) == http.StatusNotFound:
		e.Version = ""
		e.Err = page.Errorf(http.StatusConflict, "The policy was deleted while you edited it. You can create it again.")
	case err != nil:
		e.Err = err
	case version(stored) != e.Version:
		e.Version, e.Conflict = version(stored), stored
		e.Err = page.Errorf(http.StatusConflict, "The policy was changed while you edited it. Compare the stored text below; saving again replaces it.")
	default:
		return e.save(c)
	}
	return e.render(c)
}

func (e *editor) save(c *page.Context) error {
	if e.Err = c.Write(listPath.JoinNested(e.Name), map[string]string{"policy": e.Text}, nil); e.Err == nil {
		return c.RedirectWithFlash(policyURL(e.Name), "Saved policy "+e.Name+".")
	}
	if page.Status(e.Err) == http.StatusBadRequest {
		e.Problems, _ = diagnosePosted(c) // if this fails, the page shows the API's message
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
	can := c.CanEach(update, page.Need(path, "delete"), needTester)
	e.CanDelete, e.CanTest = can[1] && builtIn[e.Name] == "", can[2]
	switch {
	case e.Name == policy.Root || e.Name == policy.Wrapping:
		e.ReadOnly = "This policy is built in."
	case !can[0]:
		e.ReadOnly = "You can only view this policy. " + update.Explain()
	}
}

// check answers the editor's script with the problems of a text.
func check(c *page.Context) error {
	problems, err := diagnosePosted(c)
	if err != nil {
		return err
	}
	return c.JSON(problems)
}

// diagnosePosted verifies the session first, so that unauthenticated clients cannot run the parser.
func diagnosePosted(c *page.Context) ([]acl.Diagnostic, error) {
	if err := c.Read(page.Path("auth/token/lookup-self"), nil, nil); err != nil {
		return nil, err
	}
	text := postedText(c)
	if len(text) > maxCheckedText {
		return nil, page.Errorf(http.StatusBadRequest, "A text of more than %d KiB is checked when it is saved.", maxCheckedText>>10)
	}
	return diagnose(text), nil
}

// diagnose adds warnings about invisible characters, which can make a rule look like another.
func diagnose(text string) []acl.Diagnostic {
	const maxProblems = 100
	problems := append([]acl.Diagnostic{}, acl.Diagnose(text)...)
	for i, line := range strings.Split(lineEnds.Replace(text), "\n") {
		runes := []rune(line)
		if at := slices.IndexFunc(runes, form.IsInvisible); at >= 0 && len(problems) < maxProblems {
			message := fmt.Sprintf("invisible character %U", runes[at])
			problems = append(problems, acl.Diagnostic{Line: i + 1, Column: at + 1, Length: 1, Message: message, Warning: true})
		}
	}
	for i := range problems {
		problems[i].Message = page.Plain(problems[i].Message)
	}
	return problems
}
