package apierror

import (
	"net/http"
	"strconv"
	"time"
)

// DefaultRetryAfter is the header Retry-After, in seconds, of a 503 whose Error has no such time.
const DefaultRetryAfter = "1"

// SetRetryAfter sets the header Retry-After, if the error has such a time. It rounds up.
func (f *Error) SetRetryAfter(h http.Header) {
	if f.RetryAfter > 0 {
		h.Set("Retry-After", strconv.FormatInt(int64((f.RetryAfter+time.Second-1)/time.Second), 10))
	}
}
