package httpapi

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/request"
)

// tokenPathPrefixes start the paths in which a client may send a token by mistake, most often in the
// place of its accessor.
var tokenPathPrefixes = []string{"sys/grove/tokens/", request.OwnPrefix + "tokens/", "sys/grove/keys/"}

// recordedPath returns a request's path for audit records and the log, which do not hash paths. It
// omits the tokens that follow one of tokenPathPrefixes.
func recordedPath(path string) string {
	if !slices.ContainsFunc(tokenPathPrefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
		return path
	}
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if filter.HasMintedToken(segment) {
			segments[i] = "(token)"
		}
	}
	return strings.Join(segments, "/")
}
