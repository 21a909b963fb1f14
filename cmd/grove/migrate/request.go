package migrate

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// A request that a rate limit has refused is repeated.
const (
	maxRetries = 30
	retryDelay = time.Second
)

// objectError concerns one object, and does not end the run.
type objectError struct {
	status int // 0 for a conflict
	text   string
}

func (e *objectError) Error() string { return e.text }

func conflict(text string) error { return &objectError{text: text} }

func hasStatus(err error, status int) bool {
	e, ok := errors.AsType[*objectError](err)
	return ok && e.status == status
}

// call sends a request. A refusal is an *objectError, unless the server is unavailable.
func (m *migration) call(c *client.Client, method, path string, query url.Values, body any) (*client.Response, error) {
	side := "Grove"
	if c == m.Old {
		side = "the old server"
	}
	for try := 0; ; try++ {
		a, err := c.Call(m.ctx, method, path, query, body)
		refusal, refused := errors.AsType[*client.APIError](err)
		switch {
		case err == nil:
			return a, nil
		case !refused || refusal.Status > http.StatusInternalServerError:
			return nil, fmt.Errorf("%s: %w", side, err)
		case refusal.Status != http.StatusTooManyRequests || try == maxRetries:
			text := strings.Join(strings.Fields(strings.Join(refusal.Messages, " ")), " ")
			return nil, &objectError{refusal.Status, fmt.Sprintf("%s answers with status %d: %s", side, refusal.Status, text)}
		}
		select {
		case <-time.After(retryDelay):
		case <-m.ctx.Done():
		}
	}
}

// read returns the data of an object, or nil if there is none.
func (m *migration) read(c *client.Client, path string, query url.Values) (object, error) {
	a, err := m.call(c, http.MethodGet, path, query, nil)
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return a.Data(), nil
}

// readBoth returns an object of the old server and its counterpart in Grove.
func (m *migration) readBoth(path string) (old, present object, err error) {
	if old, err = m.read(m.Old, path, nil); old == nil {
		return nil, nil, err
	}
	present, err = m.read(m.New, path, nil)
	return old, present, err
}

// list returns the paths of the old server's entries directly below a folder, which ends in a slash.
func (m *migration) list(folder string) ([]string, error) {
	data, err := m.read(m.Old, folder, url.Values{"list": {"true"}})
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", folder, err)
	}
	paths := data.texts("keys")
	for i := range paths {
		paths[i] = folder + paths[i]
	}
	return paths, nil
}

// listTree returns the paths of all entries below a folder.
func (m *migration) listTree(folder string) (all []string, err error) {
	paths, err := m.list(folder)
	for _, path := range paths {
		below := []string{path}
		if strings.HasSuffix(path, "//") {
			m.note(path, "A folder with an empty name cannot be read through the API. Rename its secrets at the old server.")
			continue
		}
		if strings.HasSuffix(path, "/") {
			if below, err = m.listTree(path); err != nil {
				return nil, err
			}
		}
		all = append(all, below...)
	}
	return all, err
}

// write changes Grove, unless this is a dry run.
func (m *migration) write(path string, body object) error {
	if m.DryRun {
		return nil
	}
	_, err := m.call(m.New, http.MethodPost, path, nil, body)
	return err
}

// writeIfDifferent writes want, unless present agrees with it. present is nil for a new object.
func (m *migration) writeIfDifferent(path string, want, present object) (outcome, error) {
	switch {
	case present == nil:
		return created, m.write(path, want)
	case m.KeepExisting || len(want.differences(present)) == 0:
		return unchanged, nil
	}
	return updated, m.write(path, want)
}
