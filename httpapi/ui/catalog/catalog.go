// Package catalog holds the parts that the pages of named objects share: searching a list of names,
// and the checks before an object is saved.
package catalog

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const pageSize = 100

// Listing is one page of a list of names.
type Listing struct {
	Search         string
	Names          []string
	Total, Matches int
	Next           string // the URL of the next page, if any
}

// NewListing selects names by the parameters "search" and "from" of the request.
func NewListing(c *page.Context, names []string) Listing {
	l := Listing{Search: c.Query("search"), Total: len(names)}
	search := strings.ToLower(strings.TrimSpace(l.Search))
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !strings.Contains(strings.ToLower(name), search)
	})
	slices.Sort(names)
	first, _ := slices.BinarySearch(names, c.Query("from"))
	l.Names, l.Matches = names[first:], len(names)
	if len(l.Names) > pageSize {
		query := c.Request.URL.Query()
		query.Set("from", l.Names[pageSize])
		l.Names, l.Next = l.Names[:pageSize], "?"+query.Encode()
	}
	return l
}

// PageLinks returns the addresses of the first and the next page of the list at path, or "" for a link
// that the page does not need. The parameter cursor selects a page.
func PageLinks(c *page.Context, path, cursor, next string) (firstURL, nextURL string) {
	query := c.Request.URL.Query()
	if query.Del(cursor); c.Query(cursor) != "" {
		firstURL = path + "?" + query.Encode()
	}
	if query.Set(cursor, next); next != "" {
		nextURL = path + "?" + query.Encode()
	}
	return firstURL, nextURL
}

// KeyInfo lists a path, and returns the description of each key.
func KeyInfo[T any](c *page.Context, path page.APIPath, query url.Values) (map[string]T, error) {
	var list struct {
		Info map[string]T `json:"key_info"`
	}
	err := c.ReadList(path, query, &list)
	return list.Info, err
}

// CanCreate reports whether the user can write to at least one name below parent. A policy may
// allow only some names, such as team-*, so the check also asks for each pattern of the user's
// rules.
func CanCreate(c *page.Context, parent page.APIPath) bool {
	var rules page.ResultantACL
	if c.Read(page.Path("sys/internal/ui/resultant-acl"), nil, &rules) != nil {
		return true // the API still authorizes the write
	}
	below := parent.String() + "/"
	candidates := slices.AppendSeq([]string{below + "x"}, maps.Keys(rules.Exact))
	for prefix := range rules.Prefixes {
		candidates = append(candidates, prefix+"x")
	}
	var needs []page.Permission
	for _, path := range candidates {
		if strings.HasPrefix(path, below) {
			needs = append(needs, page.Need(path, "create"), page.Need(path, "update"))
		}
	}
	return slices.Contains(c.CanEach(needs...), true)
}

// The errors of CheckFree that concern the name.
var (
	ErrTaken = page.Errorf(http.StatusConflict,
		"This name is taken. Choose another one, or edit the existing entry.")
	ErrUnverified = page.Errorf(http.StatusConflict,
		"Your token can neither read nor list these entries, so the name may be taken.")
)

// CheckFree returns an error if a write to name below parent could overwrite an object. The form
// field "overwrite" overrides ErrUnverified. The API has no conditional write, so the check misses
// an object that is created between it and the write.
func CheckFree(c *page.Context, parent page.APIPath, name string) error {
	var stored map[string]any
	switch err := c.Read(parent.JoinNested(name), nil, &stored); page.Status(err) {
	case 0, http.StatusNotFound:
		if stored != nil {
			return ErrTaken
		}
		return nil
	case http.StatusForbidden, http.StatusBadRequest: // some routes answer 400 for a missing object
		return checkUnlisted(c, parent, name)
	default:
		return err
	}
}

func checkUnlisted(c *page.Context, parent page.APIPath, name string) error {
	names, err := c.List(parent)
	switch {
	case slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, strings.TrimSuffix(name, "/")) }):
		return ErrTaken
	case page.Status(err) != http.StatusForbidden:
		return err
	case c.Form("overwrite") == "" && c.Can(page.Need(parent.JoinNested(name).String(), "update")):
		return ErrUnverified
	}
	return nil
}

// NoChanges is the message after the submission of a form that the user has not changed.
const NoChanges = "There were no changes to save."

// Submit enters the posted values in f, and returns the body of the write or an error for the top of
// the form.
func Submit(c *page.Context, f *form.Form) (map[string]any, error) {
	body := f.Submit(c.Request.PostForm)
	if invalid := f.Invalid(); len(invalid) > 0 {
		return nil, page.Errorf(http.StatusBadRequest, "Nothing was saved. Check the field %q.", invalid[0].Label())
	}
	return body, nil
}
