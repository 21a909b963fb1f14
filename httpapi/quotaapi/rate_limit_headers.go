package quotaapi

import (
	"strconv"
	"time"

	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// setHeaders describes a verdict to the client.
//
// Vault's clients sleep for the whole Retry-After and then report only their own timeout. So they
// get that header only where Vault sends it too. They identify themselves with X-Vault-Request.
func setHeaders(rq *request.Context, requests uint64, v limit.Verdict) {
	enabled := rq.Meter().RateConfig().Headers
	if v.Allowed && !enabled {
		return
	}
	h, reset := rq.Input.Writer.Header(), []string{strconv.FormatInt(wholeSeconds(v.Reset), 10)}
	if enabled {
		h["X-Ratelimit-Limit"] = []string{strconv.FormatUint(requests, 10)}
		h["X-Ratelimit-Remaining"] = []string{strconv.FormatUint(v.Remaining, 10)}
		h["X-Ratelimit-Reset"] = reset
	}
	if !v.Allowed && (enabled || rq.Input.HTTP.Header["X-Vault-Request"] == nil) {
		h["Retry-After"] = reset
	}
}

// wholeSeconds rounds up, so that a client that waits for that time is not too early.
func wholeSeconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }
