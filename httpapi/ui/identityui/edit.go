package identityui

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// editor is the content of the form of an entity or a group.
type editor struct {
	Kind                           kind
	ID                             string // "" for a new object
	Name, Type, Policies, Metadata string
	Err                            error
}

func (k kind) create(c *page.Context) error {
	return (&editor{Kind: k}).serve(c, page.View{Title: "Create " + k.Noun, Crumbs: k.crumbs(nil)})
}

func (k kind) edit(c *page.Context) error {
	o, err := k.read(c)
	if err != nil {
		return err
	}
	e := &editor{Kind: k, ID: o.ID, Name: o.Name, Policies: strings.Join(o.Policies, "\n"), Metadata: formatMetadata(o.Metadata)}
	return e.serve(c, page.View{Title: "Edit " + o.Name, Crumbs: k.crumbs(o)})
}

func (e *editor) serve(c *page.Context, v page.View) error {
	if isPosted(c) {
		e.Name, e.Type, e.Policies, e.Metadata = strings.TrimSpace(c.Form("name")), c.Form("type"), c.Form("policies"), c.Form("metadata")
		if e.Err = e.save(c); e.Err == nil {
			return nil
		}
	}
	v.Template, v.Data, v.Status, v.Assets = "edit", e, page.Status(e.Err), assets
	return c.Render(v)
}

// save writes the object and redirects to it.
func (e *editor) save(c *page.Context) error {
	metadata, err := parseMetadata(e.Metadata)
	if err != nil {
		return err
	}
	if e.Name == "" {
		return page.Errorf(http.StatusBadRequest, "Enter a name.")
	}
	path, body := e.Kind.path(e.ID), map[string]any{"name": e.Name, "policies": lines(e.Policies), "metadata": metadata}
	if e.ID == "" {
		if err := e.checkNameIsFree(c); err != nil {
			return err
		}
		if path = page.Path(e.Kind.createPath()); e.Kind == groups {
			body["type"] = e.Type
		}
	}
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: path, Body: body})
	if err != nil {
		return err
	}
	saved := object{ID: e.ID}
	if err := rs.Decode(&saved); err != nil {
		return err
	}
	return c.RedirectWithFlash(e.Kind.URL+"/"+saved.ID, "Saved "+e.Name+".", rs.Warnings...)
}

// checkNameIsFree keeps a creation from changing an existing object, as the API would.
func (e *editor) checkNameIsFree(c *page.Context) error {
	o, err := e.Kind.lookUp(c, map[string]string{"name": e.Name})
	if err == nil && o.ID != "" {
		return page.Errorf(http.StatusConflict, "This name is taken. Choose another one, or edit the existing %s.", e.Kind.Noun)
	}
	return err
}

// lines returns the lines that are not blank, trimmed. The result is never nil.
func lines(text string) []string {
	found := []string{}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			found = append(found, line)
		}
	}
	return found
}

// formatMetadata returns a line KEY=VALUE for each key, or JSON if such lines would change a text.
func formatMetadata(metadata map[string]string) string {
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(metadata)) {
		text.WriteString(key + "=" + metadata[key] + "\n")
	}
	parsed, _ := parseMetadata(text.String())
	if flat := strings.ReplaceAll(text.String(), "\n", ""); maps.Equal(parsed, metadata) && page.Plain(flat) == flat {
		return text.String()
	}
	encoded, _ := json.MarshalIndent(metadata, "", "  ") // texts cannot fail
	return string(encoded)
}

// parseMetadata is the inverse of formatMetadata.
func parseMetadata(text string) (map[string]string, error) {
	metadata := map[string]string{}
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		if json.Unmarshal([]byte(text), &metadata) != nil {
			return nil, page.Errorf(http.StatusBadRequest, "The metadata starts with a brace, so it must be a JSON object of texts.")
		}
		return metadata, nil
	}
	for _, line := range lines(text) {
		key, value, ok := strings.Cut(line, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			return nil, page.Errorf(http.StatusBadRequest, "The line %.80q of the metadata does not have the form key=value.", line)
		}
		metadata[key] = strings.TrimSpace(value)
	}
	return metadata, nil
}

func (k kind) delete(c *page.Context) error {
	o, err := k.read(c)
	if err != nil {
		return err
	}
	if !isPosted(c) {
		data := map[string]any{"Kind": k, "Object": o}
		return c.Render(page.View{Template: "delete", Title: "Delete " + o.Name + "?", Crumbs: k.crumbs(o), Data: data})
	}
	if err := c.Delete(k.path(o.ID)); err != nil {
		return err
	}
	return c.RedirectWithFlash(k.URL, "Deleted "+o.Name+".")
}
