package httpapi

import (
	"net/http"
	"net/url"
	"path"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// cleanRedirect returns the redirect target for a path with empty or dot segments, or "" if the
// path is clean. Escaped slashes and dots are data and stay unchanged.
func cleanRedirect(u *url.URL) string {
	if !strings.Contains(u.Path, "//") && !strings.Contains(u.Path, "/.") {
		return ""
	}
	asked := u.EscapedPath()
	to := path.Clean("/" + asked)
	if strings.HasSuffix(asked, "/") && to != "/" {
		to += "/"
	}
	switch {
	case to == asked:
		return ""
	case u.RawQuery != "":
		to += "?" + u.RawQuery
	}
	return to
}

// hasSlashesInData reports whether r is a read that needs no token, and whose path has doubled slashes
// as a part of its data. One example is an OCSP request in base64, which a redirect would corrupt.
func (ro *router) hasSlashesInData(r *http.Request) bool {
	asked, isAPI := strings.CutPrefix(r.URL.Path, "/v1/")
	if !isAPI || r.Method != http.MethodGet || strings.Contains(asked, "/.") {
		return false
	}
	named, err := namespaceInHeader(r.Header)
	if err != nil {
		return false
	}
	n, rest, found := ro.findAddress(named, asked)
	return found && strings.Contains(mountview.PublicVariable(ro.state.In(n.ID), rest), "//")
}

// answerUncleanPath redirects a request to its clean path, or refuses it. Many clients follow a 301
// with a GET and report its success, so only a GET or a HEAD gets a 301, and a list gets a 307. A
// write is refused, because an empty or a dot segment often comes from an unset variable, and the
// clean path then names another object. A write with extra slashes only around /v1/ gets a 307,
// because those come from joining an address and a path, and hide no name.
func (ro *router) answerUncleanPath(w http.ResponseWriter, r *http.Request, to string) {
	asked := r.URL.EscapedPath()
	clean, _, _ := strings.Cut(to, "?")
	switch {
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		http.Redirect(w, r, to, http.StatusMovedPermanently)
	case r.Method == "LIST" || r.Method == methodScan || apiPrefix.ReplaceAllLiteralString(asked, "/v1/") == clean:
		http.Redirect(w, r, to, http.StatusTemporaryRedirect)
	default:
		ro.writeError(w, errUncleanPath)
	}
}

var apiPrefix = lazyregexp.New(`^/+v1/+`)

var errUncleanPath = apierror.New(http.StatusBadRequest,
	`the path has a doubled slash or a segment "." or "..", and nothing was done: check it for an empty name`)

// printable reports whether a path has only printable characters. Names from paths end up in
// terminals and logs.
func printable(path string) bool {
	for i := range len(path) {
		if c := path[i]; c < ' ' || c > '~' {
			return !strings.ContainsFunc(path, func(r rune) bool { return !unicode.IsPrint(r) })
		}
	}
	return true
}
