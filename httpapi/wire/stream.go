package wire

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"time"
)

// StreamIdleTimeout is how long a file transfer may stall. Files are not held in memory, so they
// have no other limit in time or size.
const StreamIdleTimeout = 60 * time.Second

// uploadResponseTimeout is how long the response may take after an upload is complete.
const uploadResponseTimeout = 15 * time.Minute

// Stream is a response body that is written incrementally.
type Stream struct {
	Headers map[string]string
	Write   func(w io.Writer) error
}

// ExtendDeadline sets a deadline of an http.ResponseController to d from now. It ignores writers
// without deadlines, such as recorders in tests.
func ExtendDeadline(set func(time.Time) error, d time.Duration) error {
	if err := set(time.Now().Add(d)); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// Upload returns the body of r as a reader that extends the read deadline on every call.
func Upload(w http.ResponseWriter, r *http.Request) io.Reader {
	return &upload{r.Body, http.NewResponseController(w)}
}

type upload struct {
	body    io.Reader
	control *http.ResponseController
}

func (u *upload) Read(b []byte) (int, error) {
	if err := ExtendDeadline(u.control.SetReadDeadline, StreamIdleTimeout); err != nil {
		return 0, err
	}
	n, err := u.body.Read(b)
	if err == io.EOF {
		err = cmp.Or(ExtendDeadline(u.control.SetWriteDeadline, uploadResponseTimeout), io.EOF)
	}
	return n, err
}

// download extends the write deadline and flushes on every write.
type download struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (d *download) Write(b []byte) (int, error) {
	if err := ExtendDeadline(d.control.SetWriteDeadline, StreamIdleTimeout); err != nil {
		return 0, err
	}
	n, err := d.ResponseWriter.Write(b)
	if err == nil {
		if err = d.control.Flush(); errors.Is(err, http.ErrNotSupported) {
			err = nil
		}
	}
	return n, err
}

// writeStream sends a file. On failure it aborts the connection, so that the client cannot mistake
// a truncated file for a complete one.
func (w Writer) writeStream(s *Stream, path string) {
	for k, v := range s.Headers {
		w.HTTP.Header().Set(k, v)
	}
	w.HTTP.WriteHeader(http.StatusOK)
	if err := s.Write(&download{w.HTTP, http.NewResponseController(w.HTTP)}); err != nil {
		w.Log.Warn("file download aborted", "path", path, "error", err)
		panic(http.ErrAbortHandler)
	}
}
