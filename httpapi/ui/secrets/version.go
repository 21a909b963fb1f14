package secrets

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// values are the keys of a secret, each with its value as JSON text.
type values map[string]json.RawMessage

// version is a version of a secret. On a mount of version 1 it has only Values.
type version struct {
	Number    int                              `json:"version"`
	Created   time.Time                        `json:"created_time"`
	Deletion  string                           `json:"deletion_time"` // "" for none; may lie in the future
	Destroyed bool                             `json:"destroyed"`
	Writer    struct{ Actor, Accessor string } `json:"created_by"` // only in the history
	Values    values                           `json:"-"`          // nil if they are deleted, destroyed or not read
}

// DeletionTime returns the time of a past or planned deletion, or the zero time.
func (v version) DeletionTime() time.Time {
	t, _ := time.Parse(time.RFC3339Nano, v.Deletion) // "" gives the zero time
	return t
}

// Deleted reports whether the version is deleted and can be undeleted.
func (v version) Deleted() bool {
	return !v.Destroyed && v.Deletion != "" && !v.DeletionTime().After(time.Now())
}

// Readable reports whether the version is neither deleted nor destroyed.
func (v version) Readable() bool { return !v.Destroyed && !v.Deleted() }

// readVersion reads a version of a secret, or the current one for 0. A deleted or destroyed version
// is no error.
func readVersion(c *page.Context, at location, number int) (v version, err error) {
	if err := at.requireSecret(); err != nil {
		return v, err
	}
	if !at.Versioned() {
		err = c.Read(at.route("data"), nil, &v.Values)
		return v, err
	}
	call := page.Call{Method: http.MethodGet, Path: at.route("data")}
	if number > 0 {
		call.Query = url.Values{"version": {strconv.Itoa(number)}}
	}
	rs, err := c.Call(call)
	if err != nil && page.Status(err) != http.StatusNotFound {
		return v, err
	}
	var body struct {
		Data struct {
			Data     values
			Metadata *version
		}
	}
	if malformed := json.Unmarshal(rs.Body, &body); malformed != nil || body.Data.Metadata == nil {
		return v, cmp.Or(err, malformed)
	}
	v = *body.Data.Metadata
	v.Values = body.Data.Data
	return v, nil
}

// metadata holds the settings and the versions of a secret.
type metadata struct {
	settings
	Current  int             `json:"current_version"`
	Versions map[int]version `json:"versions"`
}

func readMetadata(c *page.Context, at location) (m metadata, err error) {
	if err := at.requireMetadata(); err != nil {
		return m, err
	}
	err = c.Read(at.route("metadata"), nil, &m)
	return m, err
}

// history returns the versions, the newest first.
func (m metadata) history() []version {
	var all []version
	for number, v := range m.Versions {
		v.Number = number
		all = append(all, v)
	}
	slices.SortFunc(all, func(a, b version) int { return b.Number - a.Number })
	return all
}

// versionParameter returns a version number from the URL, or 0 if there is none.
func versionParameter(c *page.Context, name string) (int, error) {
	n, err := strconv.Atoi(cmp.Or(c.Query(name), "0"))
	if err != nil || n < 0 {
		return 0, page.Errorf(http.StatusBadRequest, "The parameter %s must be the number of a version.", name)
	}
	return n, nil
}

// readSelected reads the version that a parameter of the URL selects.
func readSelected(c *page.Context, at location, parameter string) (version, error) {
	number, err := versionParameter(c, parameter)
	if err != nil {
		return version{}, err
	}
	return readVersion(c, at, number)
}
