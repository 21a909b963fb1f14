package leaseui

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// leasesPerPage is small because each lease needs a lookup, with its audit record.
const leasesPerPage = 25

// folder is the content of the page of one prefix.
type folder struct {
	Prefix, Search  string
	Entries         []entry
	Folders, Leases int            // on all pages
	Next            string         // the address of the next page
	ByMount         map[string]int // live leases of engines; only at the top

	CanRevoke, CanSeeQueue bool
}

// entry is a folder or a lease.
type entry struct {
	Name, Path string
	Lease      *lease // nil for a folder, and for a lease that cannot be looked up
}

// IsFolder reports whether further leases are below the entry.
func (e entry) IsFolder() bool { return strings.HasSuffix(e.Name, "/") }

func showFolder(c *page.Context) error {
	f, path := &folder{Search: strings.TrimSpace(c.Query("search"))}, page.Path(lookupPath+"/")
	if prefix := strings.Trim(c.Query("prefix"), "/"); prefix != "" {
		f.Prefix, path = prefix+"/", path.JoinNested(prefix)
	}
	names, err := c.List(path.Sudo())
	if f.Prefix == "" && page.Status(err) == http.StatusForbidden && c.Can(needList(tokenFolder)) {
		names, err = topFolders(c)
	}
	if err != nil {
		return err
	}
	f.selectPage(names, c.Query("from"))
	can := c.CanEach(needRevokePrefix(f.Prefix), needQueue, page.Need(lookupPath, "update"),
		page.Need(countPath, "read"))
	f.CanRevoke, f.CanSeeQueue = can[0] && f.Prefix != "" && len(names) > 0, can[1]
	for i, e := range f.Entries {
		if !e.IsFolder() && can[2] {
			f.Entries[i].Lease, _ = lookUp(c, e.Path) // a lease that has just ended is shown without times
		}
	}
	if f.Prefix == "" && can[3] {
		var counted struct{ Counts map[string]int }
		if err := c.Read(page.Path(countPath), nil, &counted); err != nil {
			return err
		}
		f.ByMount = counted.Counts
	}
	return c.Render(page.View{
		Template: "folder", Title: cmp.Or(f.Prefix, "Leases"), Data: f, Crumbs: crumbsAbove(c, f.Prefix),
		Assets: assets, Found: len(f.Entries) > 0,
	})
}

// tokenFolder has the leases of tokens.
const tokenFolder = "auth/"

// topFolders stands in for the list of the top folder. A rule for "*" grants all lists but that one, because
// the policy default has an exact rule for its path.
func topFolders(c *page.Context) ([]string, error) {
	var counted struct{ Counts map[string]int }
	err := c.Read(page.Path(countPath), nil, &counted)
	names := []string{tokenFolder}
	for mount := range counted.Counts {
		if !strings.HasPrefix(mount, tokenFolder) {
			names = append(names, mount)
		}
	}
	return names, page.Ignore(err, http.StatusForbidden)
}

// selectPage keeps the names that contain the search, folders first, starting at the name from.
func (f *folder) selectPage(names []string, from string) {
	search := strings.ToLower(f.Search)
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !strings.Contains(strings.ToLower(name), search)
	})
	slices.SortFunc(names, foldersFirst)
	for _, name := range names {
		if strings.HasSuffix(name, "/") {
			f.Folders++
		}
	}
	f.Leases = len(names) - f.Folders
	if from != "" {
		first, _ := slices.BinarySearchFunc(names, from, foldersFirst)
		names = names[first:]
	}
	if len(names) > leasesPerPage {
		f.Next = listURL + "?" +
			url.Values{"prefix": {f.Prefix}, "search": {f.Search}, "from": {names[leasesPerPage]}}.Encode()
	}
	for _, name := range names[:min(len(names), leasesPerPage)] {
		f.Entries = append(f.Entries, entry{Name: name, Path: f.Prefix + name})
	}
}

func foldersFirst(a, b string) int {
	switch aIsFolder := strings.HasSuffix(a, "/"); {
	case aIsFolder == strings.HasSuffix(b, "/"):
		return strings.Compare(a, b)
	case aIsFolder:
		return -1
	}
	return 1
}
