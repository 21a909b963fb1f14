package migrate

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// A request that a rate limit has refused is repeated, for longer than the interval of a quota per minute.
const (
	maxRetries = 120
	retryDelay = time.Second
)

// objectError concerns one object, and does not end the run.
type objectError struct {
	status int // 0 for a conflict
	text   string
	// kind, if set, makes the object a difference instead of a failure.
	kind DifferenceKind
}

func (e *objectError) Error() string { return e.text }

func conflict(text string) error { return &objectError{text: text} }

// unenforceable stops an object with a restriction that Grove lacks.
func unenforceable(settings []string) error {
	text := "Grove cannot enforce " + strings.Join(settings, ", ") +
		", so these objects are not copied. Write them with other restrictions, and replace any earlier copy."
	if slices.Contains(settings, "control_group") {
		text += " Move a rule with control_group into a policy of its own, and offer that with `grove access offer`."
	}
	return &objectError{kind: Restriction, text: text}
}

func isRefusal(err error) bool {
	_, refused := errors.AsType[*objectError](err)
	return refused
}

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
			if try == maxRetries {
				text += fmt.Sprintf(" (after %d retries)", maxRetries)
			}
			return nil, &objectError{
				status: refusal.Status, text: fmt.Sprintf("%s answers with status %d: %s", side, refusal.Status, text),
			}
		}
		select {
		case <-time.After(retryDelay):
		case <-m.ctx.Done():
		}
	}
}

// read returns the data of an object, or nil if there is none.
func (m *migration) read(c *client.Client, path string, query url.Values) (object, error) {
	if c == m.Old && m.idSuffix != "" && strings.HasPrefix(path, "identity/") {
		return m.readIdentity(path, query)
	}
	return m.readVerbatim(c, path, query)
}

func (m *migration) readVerbatim(c *client.Client, path string, query url.Values) (object, error) {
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

// readOptional is read for a route that a server may lack, or may hide from the token.
func (m *migration) readOptional(c *client.Client, path string) (object, error) {
	data, err := m.read(c, path, nil)
	if isRefusal(err) {
		return nil, nil
	}
	return data, err
}

// readListed is readBoth for an object that the old server has listed.
func (m *migration) readListed(path string) (old, present object, err error) {
	if hasDotSegment(path) {
		return nil, nil, conflict("no request can name a path with the segment . or ..: " +
			"rename the object at the old server")
	}
	if old, present, err = m.readBoth(path); old == nil && err == nil {
		err = conflict("the old server lists the object, but returns nothing for it: " +
			"run again if it has just been deleted")
	}
	m.countsMu.Lock()
	defer m.countsMu.Unlock()
	m.answers[path] = maps.Clone(old)
	return old, present, err
}

func hasDotSegment(path string) bool {
	return slices.ContainsFunc(strings.Split(path, "/"), func(s string) bool { return s == "." || s == ".." })
}

// list returns the paths of the entries directly below a folder, which ends in a slash.
func (m *migration) list(c *client.Client, folder string) ([]string, error) {
	data, err := m.read(c, folder, url.Values{"list": {"true"}})
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", folder, err)
	}
	paths := data.texts("keys")
	for i := range paths {
		paths[i] = folder + paths[i]
	}
	return paths, nil
}

// listTree returns the paths of all entries below a folder. It does not enter a folder that no
// request can name.
func (m *migration) listTree(c *client.Client, folder string) (all []string, err error) {
	paths, err := m.list(c, folder)
	for _, path := range paths {
		below := []string{path}
		if strings.HasSuffix(path, "//") {
			m.note(path, "A folder with an empty name cannot be read through the API. "+
				"Rename its secrets at the old server.")
			continue
		}
		if strings.HasSuffix(path, "/") && !hasDotSegment(path) {
			if below, err = m.listTree(c, path); err != nil {
				return nil, err
			}
		}
		all = append(all, below...)
	}
	return all, err
}

// listBoth returns the paths of the old server's entries below a folder, and reports those that only
// Grove has.
func (m *migration) listBoth(folder string) ([]string, error) {
	old, err := m.listTree(m.Old, folder)
	if err != nil {
		return nil, err
	}
	present, err := m.listTree(m.New, folder)
	m.noteNames(old, present)
	return old, err
}

// write changes the named object in Grove, unless this is a dry run. The request may also create the named parts,
// such as an alias.
func (m *migration) write(name, path string, body object, parts ...string) error {
	return m.recordCreation(append(parts, name), func() error {
		if m.DryRun {
			return nil
		}
		return m.post(m.New, name, path, body)
	})
}

// writeIfDifferent writes want for the named object, unless present agrees with it. present is nil
// for a new object.
func (m *migration) writeIfDifferent(name, path string, want, present object) (outcome, error) {
	return m.copyCompared(comparison{name: name, key: path, want: want, present: present}, path, want)
}

// copyCompared writes body, if Grove lacks the object of a comparison or the run may update it.
func (m *migration) copyCompared(c comparison, path string, body object) (outcome, error) {
	switch {
	case c.present == nil:
		return created, m.writeCopy(c, path, body)
	case !m.mayUpdate(c):
		return unchanged, nil
	}
	return updated, m.writeCopy(c, path, body)
}
