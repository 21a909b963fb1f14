package request

import "time"

// RateLimits tells how the rate limit quotas of this node would treat a request.
type RateLimits interface {
	// Exhausted returns the name of the quota that would refuse a request now, or "". It counts
	// nothing. asked has the operation, the path, and a caller with its token if there is one. rt may
	// be nil.
	Exhausted(asked *Context, rt *Route) (name string, retryAfter time.Duration)
}
