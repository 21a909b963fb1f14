package secrets

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	pageSize = 100
	// A search reads names in batches, and stops after maxSearched names with a link that goes on.
	searchBatch = 5_000
	maxSearched = 100_000
)

// folder is the data of folder.html.
type folder struct {
	At        location
	Search    string
	Names     []string
	After     string // the name after which the next page starts, if there is one
	Continued bool   // this is not the first page

	Summaries    map[string]*summary // of the secrets whose metadata the user may read
	ForSummaries string              // the permission for them, if the user lacks it
	before       string              // the name before the first one of the page
	span         int                 // names from the first one to the last, with those that a search has skipped

	CanCreate, CanMove, CanErase bool

	Denied error      // the reason why the folder cannot be listed
	Ruled  []location // what the token's rules name in such a folder
}

func showFolder(c *page.Context, at location) error {
	f := &folder{At: at, Search: c.Query("search"), Continued: c.Query("after") != ""}
	switch err := f.list(c); page.Status(err) {
	case 0:
	case http.StatusForbidden:
		f.Denied, f.Ruled = err, namedByRules(c, at)
	default:
		return err
	}
	if at.Versioned() && len(f.Names) > 0 {
		f.readSummaries(c)
	}
	f.CanCreate = catalog.CanCreate(c, at.route("data"))
	if len(f.Names) > 0 { // one name stands for all; the dry run checks each
		sample := at.Child(f.Names[0])
		f.CanErase = c.Can(sample.need("metadata", "delete"))
		f.CanMove = catalog.CanCreate(c, location{Mount: at.Mount}.route("data"))
	}
	return c.Render(page.View{
		Template: "folder", Title: at.title(), Crumbs: at.crumbs(), Assets: assets, Data: f, Found: len(f.Names) > 0,
	})
}

// list fills one page with the names that contain the search text.
func (f *folder) list(c *page.Context) error {
	search, after, batch := strings.ToLower(strings.TrimSpace(f.Search)), c.Query("after"), pageSize+1
	if search != "" {
		batch = searchBatch
	}
	passed := 0 // names from the first match on
	for searched := 0; searched < maxSearched; searched += batch {
		names, err := listNames(c, f.At, after, batch)
		if err != nil {
			return err
		}
		for _, name := range names {
			if len(f.Names) == 0 {
				f.before = after
				passed = 0
			}
			passed++
			if strings.Contains(strings.ToLower(name), search) {
				if len(f.Names) == pageSize {
					f.After = after
					return nil
				}
				f.Names = append(f.Names, name)
				f.span = passed
			}
			after = name
		}
		if len(names) < batch {
			return nil
		}
	}
	f.After = after
	return nil
}

// NextURL returns the address of the next page.
func (f *folder) NextURL() string {
	return f.At.URL("") + "&" + url.Values{"search": {f.Search}, "after": {f.After}}.Encode()
}

// listNames returns the first names of a folder that sort after a name.
func listNames(c *page.Context, at location, after string, limit int) ([]string, error) {
	var list struct{ Keys []string }
	err := c.ReadList(at.route("metadata"), page.Parameters("limit", strconv.Itoa(limit), "after", after), &list)
	return list.Keys, err
}

// namedByRules returns the secrets and folders below a folder that the user's policies allow to
// read. They lead a user who may not list the folder to what they may open.
func namedByRules(c *page.Context, at location) []location {
	var acl page.ResultantACL
	if c.Read(page.Path("sys/internal/ui/resultant-acl"), nil, &acl) != nil {
		return nil // the user can still type a path
	}
	names := map[string]bool{}
	for _, rule := range acl.Rules() {
		name, below := strings.CutPrefix(rule.NamedPath(), at.route("data").String()+"/")
		if below && name != "" && rule.Allows("read") && !slices.Contains(strings.Split(name, "/"), "+") {
			names[name] = true
		}
	}
	var named []location
	for _, name := range slices.Sorted(maps.Keys(names))[:min(len(names), pageSize)] {
		named = append(named, at.Child(name))
	}
	return named
}
