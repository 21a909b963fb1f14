package httpapi

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// tokenPathPrefixes start the paths in which a client may send a token by mistake, most often in the
// place of its accessor. Those below auth/token/ are paths of early versions of Vault.
var tokenPathPrefixes = []string{
	"sys/grove/tokens/", request.OwnPrefix + "tokens/", "sys/grove/keys/",
	"auth/token/lookup/", "auth/token/renew/", "auth/token/revoke/", "auth/token/revoke-orphan/",
	"auth/token/lookup-accessor/", "auth/token/renew-accessor/", "auth/token/revoke-accessor/", "auth/token/accessors/",
}

// expectedSegment matches an accessor, a word of a route such as "report-leak", and an empty segment.
var expectedSegment = lazyregexp.New(fmt.Sprintf(`^([[:alnum:]]{%d}|[a-z-]{0,16})$`, token.AccessorLength))

// maxRecordedSegments bounds the token lookups for one path. No route has that many segments after
// one of tokenPathPrefixes.
const maxRecordedSegments = 4

// recordedPath returns a request's path for audit records and the log, which do not hash paths. After
// one of tokenPathPrefixes, it keeps only the segments that have an expected form and are no live
// token. Imported keys and custom IDs can have any form, so neither test suffices alone. In any
// other path, it replaces only live tokens.
func recordedPath(rq *request.Context) string {
	for _, prefix := range tokenPathPrefixes {
		if rest, found := strings.CutPrefix(rq.Path, prefix); found {
			return prefix + withoutTokens(rq, rest)
		}
	}
	return (&tokenMask{rq: rq}).text(rq.Path)
}

// maskTokens implements request.Node.MaskTokens. Besides live tokens, it replaces every text that
// has the form of a token, because a dead token may be brought back.
func maskTokens(rq *request.Context, text string) string {
	return string(token.ReplaceIDs([]byte((&tokenMask{rq: rq}).text(text)), func(token.ID) string { return maskedToken }))
}

func isLiveToken(rq *request.Context, segment string) bool {
	if rq.State.Now == 0 { // the request was refused before it read the state
		rq.Scope().View(rq.ReadClock)
	}
	return rq.Tokens().IsLive(segment)
}

func withoutTokens(rq *request.Context, path string) string {
	segments := strings.SplitN(path, "/", maxRecordedSegments)
	for i, segment := range segments {
		if !expectedSegment.MatchString(segment) || isLiveToken(rq, segment) {
			segments[i] = maskedToken
		}
	}
	return strings.Join(segments, "/")
}
