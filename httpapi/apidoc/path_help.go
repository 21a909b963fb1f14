package apidoc

import (
	"fmt"
	"slices"
	"strings"
)

// Help is the answer of path-help for one path.
type Help struct {
	Text string
	// SeeAlso lists the paths below it.
	SeeAlso []string
	// Endpoints are the operations on the path, or else those below it.
	Endpoints []Endpoint
}

// FindHelp describes a path, which has no slashes at its ends. It returns nil if none of the
// candidates is at or below the path.
func (c *Catalog) FindHelp(candidates []Endpoint, path string) *Help {
	at, below := endpointsAt(candidates, path), endpointsBelow(candidates, path)
	if len(at)+len(below) == 0 {
		return nil
	}
	h, w := &Help{SeeAlso: []string{}, Endpoints: at}, new(helpWriter)
	if len(at) == 0 {
		h.Endpoints = below
		if page := below[0].Page; !slices.ContainsFunc(below, func(e Endpoint) bool { return e.Page != page }) {
			w.paragraphs(page.Title+"\n\n"+page.Summary, "")
		}
	}
	for _, e := range at {
		w.operation(c, e)
	}
	if len(below) > 0 {
		w.paragraphs("Paths below it:", "")
	}
	for _, e := range below {
		if !slices.Contains(h.SeeAlso, e.FullPath()) {
			h.SeeAlso = append(h.SeeAlso, e.FullPath())
		}
		w.item(e.Method+" "+e.FullPath(), e.Summary)
	}
	h.Text = strings.TrimSpace(w.String())
	return h
}

// endpointsAt returns the operations that serve a path. If several patterns match, the one with the
// most literal text wins.
func endpointsAt(candidates []Endpoint, path string) (found []Endpoint) {
	best := 0
	for _, e := range candidates {
		rest, ok := strings.CutPrefix(path, e.Mount)
		if !ok || rest != e.Path && !e.pattern.MatchString(rest) {
			continue
		}
		switch n := len(patternVariable.ReplaceAllString(e.FullPath(), "")); {
		case n > best:
			best, found = n, []Endpoint{e}
		case n == best:
			found = append(found, e)
		}
	}
	return found
}

// endpointsBelow returns the operations whose paths continue path.
func endpointsBelow(candidates []Endpoint, path string) (found []Endpoint) {
	for _, e := range candidates {
		if rest, ok := strings.CutPrefix(path+"/", e.Mount); path == "" || ok && continues(e.Path, rest) {
			found = append(found, e)
		}
	}
	return found
}

// continues reports whether a pattern has all segments of prefix, which ends with a slash, and
// further ones.
func continues(pattern, prefix string) bool {
	for prefix != "" {
		var want, got string
		want, pattern, _ = strings.Cut(pattern, "/")
		got, prefix, _ = strings.Cut(prefix, "/")
		if pattern == "" || want != got && !strings.HasPrefix(want, "{") {
			return false
		}
	}
	return true
}

// helpWriter writes text for a terminal.
type helpWriter struct{ strings.Builder }

func (w *helpWriter) paragraphs(text, indent string) {
	for paragraph := range strings.SplitSeq(withoutLinks(text), "\n\n") {
		if strings.HasPrefix(paragraph, "|") || strings.HasPrefix(paragraph, "```") ||
			strings.HasPrefix(paragraph, "- ") {
			w.WriteString(indent + strings.ReplaceAll(paragraph, "\n", "\n"+indent) + "\n\n")
		} else if paragraph != "" {
			w.WriteString(Wrap(paragraph, indent) + "\n\n")
		}
	}
}

func (w *helpWriter) item(name, text string) {
	w.WriteString("    " + name + "\n" + Wrap(withoutLinks(text), "        ") + "\n\n")
}

func (w *helpWriter) operation(c *Catalog, e Endpoint) {
	w.paragraphs(e.Method+" "+e.FullPath(), "")
	w.paragraphs(joinSentences(e.Summary, e.Description)+"\n\n"+e.PermissionText(), "  ")
	if parameters := slices.Concat(e.Variables, e.Parameters); len(parameters) > 0 {
		w.paragraphs("Parameters:", "  ")
		for _, p := range parameters {
			w.item(p.FullName()+" ("+p.traits()+")", p.Meaning())
		}
	}
	w.paragraphs("Response: "+e.Response.Sentences(codeSpan), "  ")
	for _, f := range c.Expand(e.Response.Fields) {
		if !f.Echoed {
			w.item(fmt.Sprintf("%s (%s)", f.Name, f.Type), f.Text)
		}
	}
	if len(e.Errors) > 0 {
		w.paragraphs("Errors:", "  ")
	}
	for _, failure := range e.Errors {
		w.item(fmt.Sprint(failure.Status), failure.Text)
	}
}

// traits returns the type of a parameter with its conditions and its default.
func (p *Parameter) traits() string {
	text := string(p.Type)
	if p.Variant != "" {
		text += ", with " + p.Selector + " " + p.Variant
	}
	if p.Required {
		text += ", required"
	}
	if p.Default != "" {
		text += ", default " + p.Default
	}
	return text
}
