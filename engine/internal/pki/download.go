package pki

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// emptyIfMissing turns the 404 of a download into an empty success. Consul takes a 404 for a missing mount.
func emptyIfMissing(h engine.Handler) engine.Handler {
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		rs, err := h(ctx, rq)
		if refusal, ok := errors.AsType[*fsm.Error](err); ok && refusal.Code == fsm.NotFound {
			return withoutBody(http.StatusNoContent), nil
		}
		return rs, err
	}
}

func withoutBody(status int) *engine.Response {
	return &engine.Response{Status: status, Raw: &engine.Raw{ContentType: "application/octet-stream"}}
}

// ifModified answers If-Modified-Since for content that has not changed since a date.
func ifModified(rq *engine.Request, modifiedDate token.Date, rs *engine.Response) *engine.Response {
	// A date in the future would hide all revocations until then.
	if since := modifiedSince(rq); modifiedDate.Time().Before(since) && !since.After(rq.RealNow()) {
		rs = withoutBody(http.StatusNotModified)
	}
	if rs.Raw != nil {
		// The header has whole seconds. It names the next one only once that has begun, or else a
		// client that sends it back would miss a revocation in the same second.
		date := min(modifiedDate.Add(time.Second), rq.NowDate())
		rs.Raw.Headers = map[string]string{"Last-Modified": date.Time().Format(http.TimeFormat)}
	}
	return rs
}

// modifiedSince returns the zero time if the header is missing or malformed.
func modifiedSince(rq *engine.Request) time.Time {
	if rq.Client.Header == nil {
		return time.Time{}
	}
	// Clients that use the layout time.RFC1123 name the zone UTC.
	since, _ := http.ParseTime(strings.Replace(rq.Client.Header("If-Modified-Since"), "UTC", "GMT", 1))
	return since
}
