package httpapi

import (
	"strings"
	"unicode"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// byteOrderMark begins the files of some Windows tools, and is as invisible as white space.
const byteOrderMark = "\ufeff"

// trimRevoked removes the white space around the credential that a request ends. Such space is
// ignored when a token is sent in a header or to a token exchange. Without trimming, a token that was
// read from a file would work there, and yet survive its revocation. Policies and audit records see
// the trimmed value.
func trimRevoked(rq *request.Context, rt *request.Route) {
	if !rq.EndsCredentials(rt) {
		return
	}
	for _, name := range [...]string{"token", "accessor", "lease_id"} {
		text, _ := rq.Input.Data[name].(string)
		unmarked := strings.TrimPrefix(text, byteOrderMark)
		trimmed := strings.TrimSpace(unmarked)
		if name == "lease_id" { // the path of a mount may start with a space
			trimmed = strings.TrimRightFunc(unmarked, unicode.IsSpace)
		}
		switch {
		case trimmed == text, trimmed == "": // an empty field may select more than a blank one
		case name == "token" && isIssued(rq, token.ID(text)): // a custom ID may start or end with space
		default:
			rq.Input.Data[name] = trimmed
		}
	}
}

func isIssued(rq *request.Context, id token.ID) bool {
	rq.Scope().View(rq.ReadClock)
	return rq.KeyResolver().IsIssued(id)
}
