package stall

import (
	"cmp"
	"net/http"
	"strconv"
)

// smallResponseBytes is the size up to which net/http gives a response of HTTP/2 a Content-Length.
const smallResponseBytes = 4 << 10

// smallResponse holds back the start of a response of HTTP/2. A flush before the handler returns would
// otherwise cost a small response its Content-Length.
type smallResponse struct {
	http.ResponseWriter
	status   int
	body     []byte
	released bool
}

func (s *smallResponse) WriteHeader(status int) { s.status = cmp.Or(s.status, status) }

func (s *smallResponse) Write(p []byte) (int, error) {
	s.WriteHeader(http.StatusOK)
	if !s.released && len(s.body)+len(p) <= smallResponseBytes {
		s.body = append(s.body, p...)
		return len(p), nil
	}
	s.release()
	return s.ResponseWriter.Write(p)
}

// FlushError serves http.ResponseController.
func (s *smallResponse) FlushError() error {
	s.release()
	return http.NewResponseController(s.ResponseWriter).Flush()
}

// Unwrap serves http.ResponseController.
func (s *smallResponse) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// declareLength sets the Content-Length of a complete response where net/http would.
func (s *smallResponse) declareLength(method string) {
	_, declared := s.Header()["Content-Length"]
	forbidsBody := s.status == http.StatusNoContent || s.status == http.StatusNotModified
	unknown := s.released || (method == http.MethodHead && len(s.body) == 0)
	if !declared && !forbidsBody && !unknown {
		s.Header().Set("Content-Length", strconv.Itoa(len(s.body)))
	}
}

func (s *smallResponse) release() {
	if s.released {
		return
	}
	s.ResponseWriter.WriteHeader(cmp.Or(s.status, http.StatusOK))
	s.ResponseWriter.Write(s.body) // only fills the buffer of net/http
	s.body, s.released = nil, true
}
