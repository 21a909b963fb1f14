package limit

import (
	"io"
	"net/http"
)

// MaxBytesReader is http.MaxBytesReader for a w that may be wrapped. Only the writer of net/http can end the
// connection after an excess, instead of waiting for the rest of the body.
func MaxBytesReader(w http.ResponseWriter, body io.ReadCloser, n int64) io.ReadCloser {
	if wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter }); ok {
		return MaxBytesReader(wrapper.Unwrap(), body, n)
	}
	return http.MaxBytesReader(w, body, n)
}
