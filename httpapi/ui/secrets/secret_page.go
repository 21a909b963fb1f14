package secrets

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Limits of the page of a secret.
const (
	maxShownKeys     = 1000
	maxShownVersions = 100
)

// secret is the data of secret.html. A token may read the values, the metadata, or both.
type secret struct {
	At location

	Shown     version
	Values    []hiddenValue
	ValuesErr error

	Metadata    metadata
	History     []version
	MetadataErr error

	CanEdit, CanConfigure bool
	ReadersURL            string          // "" unless the user may review access
	Can                   map[string]bool // by the name of an action
}

func showSecret(c *page.Context, at location) error {
	s := &secret{At: at}
	s.Shown, s.ValuesErr = readSelected(c, at, "version")
	if at.Versioned() {
		s.Metadata, s.MetadataErr = readMetadata(c, at)
	}
	for _, err := range []error{s.ValuesErr, s.MetadataErr} {
		if err != nil && !isMissingOrDenied(err) {
			return err
		}
	}
	status := 0
	if s.ValuesErr != nil && (s.MetadataErr != nil || !at.Versioned()) {
		if names, _ := listNames(c, at.Child("/"), "", 1); len(names) > 0 {
			return c.Redirect(at.Child("/").URL("")) // a folder, typed without its slash
		}
		status = page.Status(s.ValuesErr)
	}
	for _, key := range slices.Sorted(maps.Keys(s.Shown.Values))[:min(len(s.Shown.Values), maxShownKeys)] {
		s.Values = append(s.Values, hide(at, s.Shown, key))
	}
	s.History = s.Metadata.history()[:min(len(s.Metadata.Versions), maxShownVersions)]
	if s.readPermissions(c); s.CanEdit && status == http.StatusForbidden {
		status = 0 // the page is of use to a token that may only write
	}
	return c.Render(page.View{
		Template: "secret", Title: at.title(), Crumbs: at.crumbs(), Assets: assets, Status: status, Data: s,
	})
}

func isMissingOrDenied(err error) bool {
	return page.Status(err) == http.StatusNotFound || page.Status(err) == http.StatusForbidden
}

// Exists reports whether the secret may exist: no read has said that it does not.
func (s *secret) Exists() bool {
	if s.At.Versioned() && page.Status(s.MetadataErr) != http.StatusForbidden {
		return s.MetadataErr == nil
	}
	return page.Status(s.ValuesErr) != http.StatusNotFound
}

// Current returns the number of the current version, as far as the user can tell.
func (s *secret) Current() int { return cmp.Or(s.Metadata.Current, s.Shown.Number) }

// Previous returns the number of the version before the shown one.
func (s *secret) Previous() int { return max(0, s.Shown.Number-1) }

func (s *secret) readPermissions(c *page.Context) {
	write := "update"
	if !s.Exists() {
		write = "create"
	}
	can := c.CanEach(s.At.need("data", write), s.At.need("metadata", "update"),
		page.Need(wire.AccessHoldersPath, "read", "sudo"))
	s.CanEdit, s.CanConfigure = can[0], can[1] && s.At.Versioned() && s.MetadataErr == nil
	if can[2] {
		s.ReadersURL = page.URL(homeURL+"/readers", "path", s.At.route("data").String(), "name", s.At.String())
	}
	if s.Exists() {
		s.Can = permittedActions(c, s.At)
	}
}
