package s3test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

// Faults are the switches that put a store out of order.
type Faults struct {
	// Down makes every request fail with a 503. Corrupt changes the first byte of every download.
	Down, Corrupt atomic.Bool
	// Forgetful acknowledges every upload without storing it.
	Forgetful atomic.Bool
	// Unconditional ignores If-None-Match, as Ceph 16 does in a bucket with versions. It needs the store in memory.
	Unconditional atomic.Bool
	// DemandsConditions refuses to create an object without If-None-Match, as a bucket policy can.
	// RejectsConditions answers that header with a 501.
	DemandsConditions, RejectsConditions atomic.Bool
	// Glacier makes every download fail, like that of an object in cold storage.
	Glacier atomic.Bool
	// RefusedUploads makes the uploads whose paths contain this text fail with a 403.
	RefusedUploads atomic.Pointer[string]
}

func (f *Faults) serveFrom(store http.Handler, w http.ResponseWriter, r *http.Request) {
	if f.Unconditional.Load() {
		r.Header.Del("If-None-Match")
	}
	conditional, multipart := r.Header.Get("If-None-Match") != "", r.URL.Query().Has("uploadId")
	creates := r.Method == http.MethodPut && !multipart || r.Method == http.MethodPost && multipart
	switch refused := f.RefusedUploads.Load(); {
	case f.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case f.DemandsConditions.Load() && creates && !conditional:
		refuse(w, r, http.StatusForbidden, "AccessDenied")
	case conditional && (f.RejectsConditions.Load() || !creates):
		refuse(w, r, http.StatusNotImplemented, "NotImplemented")
	case f.Glacier.Load() && r.Method == http.MethodGet && r.URL.RawQuery == "":
		refuse(w, r, http.StatusForbidden, "InvalidObjectState")
	case refused != nil && r.Method == http.MethodPut && strings.Contains(r.URL.Path, *refused):
		w.WriteHeader(http.StatusForbidden)
	case f.Forgetful.Load() && r.Method == http.MethodPut:
		io.Copy(io.Discard, r.Body)
	case f.Corrupt.Load() && r.Method == http.MethodGet && r.URL.RawQuery == "":
		store.ServeHTTP(&corruptingWriter{ResponseWriter: w}, r)
	default:
		store.ServeHTTP(w, r)
	}
}

func refuse(w http.ResponseWriter, r *http.Request, status int, code string) {
	io.Copy(io.Discard, r.Body)
	w.WriteHeader(status)
	io.WriteString(w, "<Error><Code>"+code+"</Code><Message>Refused.</Message></Error>")
}

type corruptingWriter struct {
	http.ResponseWriter
	done bool
}

func (w *corruptingWriter) Write(b []byte) (int, error) {
	if !w.done && len(b) > 0 {
		b, w.done = append([]byte{^b[0]}, b[1:]...), true
	}
	return w.ResponseWriter.Write(b)
}
