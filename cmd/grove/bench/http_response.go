package bench

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http/httputil"
	"strconv"
)

// maxResponseBytes limits the size of a response body.
const maxResponseBytes = 16 << 20

// errMalformed reports a response that is not valid HTTP/1.x.
var errMalformed = errors.New("the response is not valid HTTP")

// response parses one HTTP/1.x response. It ignores all headers that do not frame the body.
type response struct {
	in        *bufio.Reader
	status    int
	body      []byte // reused buffer
	keepAlive bool   // the connection may be used again

	length  int64 // Content-Length; -1 if absent
	chunked bool
}

func (a *response) read() error {
	for { // skip 1xx responses
		if err := a.readHeader(); err != nil {
			return fmt.Errorf("reading the response: %w", err)
		}
		if a.status >= 200 {
			break
		}
	}
	if err := a.readBody(); err != nil {
		return fmt.Errorf("reading the response's body: %w", err)
	}
	return nil
}

func (a *response) readHeader() error {
	line, err := a.readLine()
	if err != nil {
		return err
	}
	proto, rest, _ := bytes.Cut(line, []byte(" "))
	if !bytes.HasPrefix(proto, []byte("HTTP/1.")) || len(rest) < 3 {
		return errMalformed
	}
	if a.status = parseDigits(rest[:3]); a.status < 100 || len(rest) > 3 && rest[3] != ' ' {
		return errMalformed
	}
	a.keepAlive = len(proto) == 8 && proto[7] != '0'
	a.length, a.chunked = -1, false
	for {
		if line, err = a.readLine(); err != nil || len(line) == 0 {
			return err
		}
		if err := a.parseField(line); err != nil {
			return err
		}
	}
}

// parseDigits returns the value of decimal digits, or -1 for any other input.
func parseDigits(digits []byte) int {
	n := 0
	for _, d := range digits {
		if d < '0' || d > '9' {
			return -1
		}
		n = n*10 + int(d-'0')
	}
	return n
}

func (a *response) parseField(line []byte) error {
	name, value, ok := bytes.Cut(line, []byte(":"))
	if !ok {
		return errMalformed
	}
	switch len(name) { // skip most headers without comparing names
	case len("Connection"), len("Content-Length"), len("Transfer-Encoding"):
	default:
		return nil
	}
	value = bytes.TrimSpace(value)
	switch {
	case bytes.EqualFold(name, []byte("Connection")):
		if bytes.EqualFold(value, []byte("close")) {
			a.keepAlive = false
		}
	case bytes.EqualFold(name, []byte("Content-Length")):
		n, err := strconv.ParseInt(string(value), 10, 64)
		if err != nil || n < 0 {
			return errMalformed
		}
		a.length = n
	case bytes.EqualFold(name, []byte("Transfer-Encoding")):
		a.chunked = bytes.EqualFold(value, []byte("chunked"))
	}
	return nil
}

func (a *response) readBody() error {
	switch {
	case a.status == 204 || a.status == 304:
		return nil
	case a.chunked:
		if err := a.readAll(httputil.NewChunkedReader(a.in)); err != nil {
			return err
		}
		for { // trailers, up to an empty line
			if line, err := a.readLine(); err != nil || len(line) == 0 {
				return err
			}
		}
	case a.length > maxResponseBytes:
		return fmt.Errorf("%d bytes, at most %d", a.length, maxResponseBytes)
	case a.length >= 0:
		n := int(a.length)
		if cap(a.body) < n {
			a.body = make([]byte, 0, n+n/2)
		}
		a.body = a.body[:n]
		_, err := io.ReadFull(a.in, a.body)
		return err
	}
	a.keepAlive = false // the body ends with the connection
	return a.readAll(a.in)
}

// readAll reads to the end of r.
func (a *response) readAll(r io.Reader) error {
	b := bytes.NewBuffer(a.body)
	n, err := b.ReadFrom(io.LimitReader(r, maxResponseBytes+1))
	a.body = b.Bytes()
	if n > maxResponseBytes {
		return fmt.Errorf("more than %d bytes", maxResponseBytes)
	}
	return err
}

// readLine returns the next line without its terminator. The line is valid until the next read.
func (a *response) readLine() ([]byte, error) {
	line, err := a.in.ReadSlice('\n')
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return bytes.TrimRight(line, "\r\n"), err
}
