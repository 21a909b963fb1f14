package httpapi

import (
	"net/url"
	"path"
	"strings"
	"unicode"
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
