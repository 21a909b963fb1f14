package page

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Redirect sends the browser to a page of the interface. Any other target leads to Home.
func (c *Context) Redirect(target string) error {
	http.Redirect(c.writer, c.Request, LocalURL(target), http.StatusSeeOther)
	return nil
}

// RedirectWithFlash redirects to a page, which shows the message once, with the given warnings and
// those of the changes that this request has made.
func (c *Context) RedirectWithFlash(target, message string, warnings ...string) error {
	if warnings = slices.Concat(c.warnings, warnings); len(warnings) == 0 {
		c.Cookies.setFlash("ok", message, c.undo)
	} else {
		c.Cookies.setFlash("warn", message+" "+asSentences(warnings), c.undo)
	}
	return c.Redirect(target)
}

func asSentences(texts []string) string {
	for i, text := range texts {
		texts[i] = strings.TrimSuffix(text, ".") + "."
	}
	return strings.Join(texts, " ")
}

// localURL matches a path below Home, a query and the name of an anchor. It leaves out what browsers
// and net/http read in different ways: browsers drop control characters and final spaces, and take
// backslashes in the path for slashes, while http.Redirect takes a fragment for a part of the path.
var localURL = regexp.MustCompile(`^(` + Home + `[^\x00-\x20\x7f\\?#]*)(?:\?[^\x00-\x1f\x7f#]*)?(?:#[\w-]*)?$`)

// LocalURL returns target if it is an address within the interface, and otherwise Home.
func LocalURL(target string) string {
	parts := localURL.FindStringSubmatch(target)
	if parts == nil {
		return Home
	}
	path, err := url.PathUnescape(parts[1])
	if err != nil || slices.Contains(strings.Split(path, "/"), "..") {
		return Home
	}
	return target
}
