package gatewayapi

import (
	"errors"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// encodedSlash stands for a slash inside a segment of a policy path. It has no other meaning there,
// because a slash that is encoded twice is refused.
const encodedSlash = "%2F"

var (
	// escapePattern matches what a server would decode in a second pass.
	escapePattern = lazyregexp.New(`%([[:xdigit:]]{2}|[uU][[:xdigit:]]{4})`)
	// riskyEscapes match a slash, IIS's %u, and the starts of overlong forms of ASCII in UTF-8.
	riskyEscapes       = lazyregexp.New(`(?i)%2f|%u[[:xdigit:]]{4}|%c[01]|%(e0|f[08c])%80`)
	repeatedSlashes    = lazyregexp.New(`//+`)
	keepEncodedSlashes = strings.NewReplacer("%2F", "%252F", "%2f", "%252F")
)

// normalizations are the changes that some servers make to a decoded path, in their order.
var normalizations = []func(path string) string{
	func(path string) string { return strings.ReplaceAll(path, encodedSlash, "/") },
	decodeAgain,
	// A server that decodes a URI before it parses it finds a query or a fragment.
	func(path string) string { before, _, _ := strings.Cut(path, "?"); return before },
	func(path string) string { before, _, _ := strings.Cut(path, "#"); return before },
	trimSegments,
	func(path string) string { return repeatedSlashes.ReplaceAllString(path, "/") },
}

// policyPaths decodes the path of a URI and appends it to prefix. Servers differ in how they
// normalize a path, so it also returns the aliases: the other paths that a server may take it for.
// The policies must allow all of them. A path that could leave its folder is refused.
func policyPaths(prefix, escaped string, allowEncodedSlash bool) (path string, aliases []string, err error) {
	if path, err = decodePath(escaped, allowEncodedSlash); err != nil {
		return "", nil, err
	}
	if err := policycheck.ValidatePath(prefix + path); err != nil {
		return "", nil, err
	}
	for _, alias := range aliasesOf(path) {
		if hasDotSegment(alias) {
			return "", nil, errors.New("has a segment that a server could read as a dot segment")
		}
		aliases = append(aliases, prefix+alias)
	}
	return prefix + path, aliases, nil
}

// decodePath decodes all of a path but its encoded slashes.
func decodePath(escaped string, allowEncodedSlash bool) (string, error) {
	path, err := url.PathUnescape(escaped)
	switch {
	case err != nil || !strings.HasPrefix(escaped, "/") || strings.ContainsAny(escaped, " #"):
		return "", errors.New("must start with a slash and be percent-encoded")
	case strings.ContainsAny(path, `;\`):
		return "", errors.New("has a semicolon or a backslash")
	case strings.Contains(path, "%") && escapePattern.MatchString(path) && !survivesSecondDecoding(path):
		return "", errors.New("is percent-encoded twice")
	case hasDotSegment(path):
		return "", errors.New("has a dot segment")
	case hasPaddedSegment(path):
		return "", errors.New("has a segment that starts or ends with a space")
	}
	switch {
	case strings.Count(path, "/") == strings.Count(escaped, "/"):
		return path, nil
	case !allowEncodedSlash:
		return "", errors.New("has an encoded slash, and the gateway does not have allow_encoded_slash")
	}
	return url.PathUnescape(keepEncodedSlashes.Replace(escaped))
}

// decodeAgain decodes the escapes in a decoded path, and drops the bytes that are not UTF-8.
func decodeAgain(path string) string {
	return strings.ToValidUTF8(escapePattern.ReplaceAllStringFunc(path, func(escape string) string {
		decoded, _ := url.PathUnescape(escape) // %u is refused before
		return decoded
	}), "")
}

// survivesSecondDecoding reports whether a decoded path that still has escapes, such as the file name
// "saved%20as.pdf", is an ordinary path for a server that decodes it again.
func survivesSecondDecoding(path string) bool {
	again := decodeAgain(path)
	return !riskyEscapes.MatchString(path) && !escapePattern.MatchString(again) && !hasPaddedSegment(again) &&
		!strings.ContainsAny(again, `;\?#`) && !strings.ContainsFunc(again, unicode.IsControl)
}

// hasPaddedSegment reports whether a segment starts or ends with a space.
func hasPaddedSegment(path string) bool {
	for segment := range strings.SplitSeq(path, "/") {
		if strings.TrimSpace(segment) != segment {
			return true
		}
	}
	return false
}

// aliasesOf returns the results of all combinations of normalizations that change path.
func aliasesOf(path string) []string {
	if !strings.ContainsAny(path, "%?#") && !strings.HasSuffix(path, ".") && !strings.Contains(path, "./") {
		return nil
	}
	paths := []string{path}
	for _, normalize := range normalizations {
		for i := range len(paths) {
			if alias := normalize(paths[i]); !slices.Contains(paths, alias) {
				paths = append(paths, alias)
			}
		}
	}
	return paths[1:]
}

// trimSegments removes the dots and spaces at the end of each segment, as Windows does.
func trimSegments(path string) string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i] = strings.TrimRightFunc(segment, isDotOrSpace)
	}
	return strings.Join(segments, "/")
}

// hasDotSegment reports whether a segment consists only of dots and spaces.
func hasDotSegment(path string) bool {
	for segment := range strings.SplitSeq(path, "/") {
		if segment != "" && strings.TrimFunc(segment, isDotOrSpace) == "" {
			return true
		}
	}
	return false
}

func isDotOrSpace(r rune) bool { return r == '.' || unicode.IsSpace(r) }
