package client

import (
	"encoding/json"
	"net/http"
	"strings"
	"unicode/utf8"
)

// MaxCombinedRequests is the number of parts that sys/grove/requests takes.
const MaxCombinedRequests = 256

const (
	combinedPath = "sys/grove/requests"
	// maxCombinedBytes bounds the parts of one body, and leaves room for the text around them.
	maxCombinedBytes = 63 << 10
	// maxPartBytes keeps a large request from displacing many small ones.
	maxPartBytes = 8 << 10
)

// CombinedMethod returns the HTTP method that a path stands for in sys/grove/requests. It returns "" for a
// path that cannot be combined.
func CombinedMethod(path string) string {
	switch name, isToken := strings.CutPrefix(path, "auth/token/"); {
	case path == authorizePath:
		return http.MethodPost
	case !isToken:
	case name == "lookup-self":
		return http.MethodGet
	case strings.HasPrefix(name, "create/"):
		if role := name[len("create/"):]; strings.Trim(role, ".") != "" && !strings.ContainsAny(role, "/?#%") {
			return http.MethodPost
		}
	default:
		switch name {
		case "lookup", "lookup-accessor", "create", "create-orphan", "renew", "renew-self", "renew-accessor",
			"revoke", "revoke-self", "revoke-accessor", "revoke-orphan":
			return http.MethodPost
		}
	}
	return ""
}

// isCombinable leaves out texts that JSON would change.
func (rq *request) isCombinable() bool {
	return rq.index == "" && CombinedMethod(rq.path) == rq.method &&
		len(rq.path)+len(rq.token)+len(rq.key)+len(rq.body) <= maxPartBytes &&
		utf8.ValidString(rq.path) && utf8.ValidString(rq.token) && utf8.ValidString(rq.key)
}

// encodePart returns rq as a part of a combined request.
func (rq *request) encodePart() []byte {
	b := make([]byte, 0, len(rq.path)+len(rq.token)+len(rq.key)+len(rq.body)+80)
	b = appendJSONString(append(b, `{"path":`...), rq.path)
	b = appendJSONString(append(b, `,"token":`...), rq.token)
	if rq.key != "" {
		b = appendJSONString(append(b, `,"idempotency_key":`...), rq.key)
	}
	if rq.brief != "" {
		b = appendJSONString(append(b, `,"brief":`...), rq.brief)
	}
	if len(rq.body) > 0 {
		b = append(append(b, `,"body":`...), rq.body...)
	}
	return append(b, '}')
}

func appendJSONString(b []byte, text string) []byte {
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == '"' || r == '\\' }) {
		quoted, _ := json.Marshal(text) // a text cannot fail
		return append(b, quoted...)
	}
	return append(append(append(b, '"'), text...), '"')
}

// partResponse is the answer to one part.
type partResponse struct {
	Status   int         `json:"status"`
	Index    uint64      `json:"index"`
	Headers  http.Header `json:"headers"`
	TooLarge bool        `json:"too_large"`
	Body     struct {
		Response
		decision
		Errors []string `json:"errors"`
	} `json:"body"`
}

// result returns what attemptAlone would, or errSendAlone.
func (p *partResponse) result(of *call) (*Response, error) {
	if p.TooLarge && (p.Status == http.StatusServiceUnavailable || of.isCheck) { // a repeated check is charged once
		return nil, errSendAlone
	}
	if p.Status/100 == 2 {
		rs := p.Body.Response
		rs.Index, rs.Replayed = p.Index, p.Headers.Get("Idempotency-Replayed") == "true"
		if of.isBrief {
			rs.brief = &p.Body.decision
		}
		return &rs, nil
	}
	refusal := &Error{Status: p.Status, Messages: p.Body.Errors}
	if p.Status == http.StatusServiceUnavailable || hadNoEffect(p.Headers) { // no proxy can have sent it
		return nil, unavailableError{refusal}
	}
	return nil, withRetryAfter(refusal, p.Headers)
}
