package secrets

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

var mountsPath = page.Path("sys/internal/ui/mounts")

// location names a secret or a folder.
type location struct {
	Mount page.Mount
	Name  string // below the mount; "" or with a final slash for a folder
}

// locate finds the mount of the path in the form or in the URL.
func locate(c *page.Context) (location, error) {
	return locatePath(c, cmp.Or(c.Form("path"), c.Query("path")))
}

// locatePath finds the mount of a path. Spaces belong to the name: "db " and "db" are two secrets.
func locatePath(c *page.Context, path string) (at location, err error) {
	path = strings.TrimLeft(path, "/")
	err = c.Read(mountsPath.JoinNested(path), nil, &at.Mount)
	if page.Status(err) == http.StatusForbidden || err == nil && !at.Mount.IsKV() {
		// The API gives the same answer for a missing mount and for one that the token may not use.
		return at, page.Errorf(http.StatusForbidden, "The path %s lies in no KV mount that your token may use.", path)
	}
	if name, below := strings.CutPrefix(path, at.Mount.Path); below {
		at.Name = name
	}
	return at, err
}

// Versioned reports whether the mount has version 2.
func (at location) Versioned() bool { return at.Mount.Options.Version == "2" }

// IsFolder reports whether the location is a folder, or the top of its mount.
func (at location) IsFolder() bool { return at.Name == "" || strings.HasSuffix(at.Name, "/") }

// String returns the path as users write it.
func (at location) String() string { return at.Mount.Path + at.Name }

// Child returns the location of a name in a folder.
func (at location) Child(name string) location { return location{at.Mount, at.Name + name} }

// parent returns the folder that contains the location.
func (at location) parent() location {
	end := strings.LastIndex(strings.TrimSuffix(at.Name, "/"), "/") + 1
	return location{at.Mount, at.Name[:end]}
}

// URL returns the address of a page about the location. verb is "" for its main page.
func (at location) URL(verb string) string {
	return strings.TrimSuffix(homeURL+"/"+verb, "/") + "?path=" + strings.ReplaceAll(url.QueryEscape(at.String()),
		"%2F", "/")
}

// route returns the API path. Only version 2 has a segment, such as "data", before the name.
func (at location) route(segment string) page.APIPath {
	path := page.Path("").JoinNested(at.Mount.Path)
	if at.Versioned() {
		path = path.Join(segment)
	}
	if at.Name == "" {
		return path
	}
	return path.JoinNested(at.Name)
}

// need returns the permission to use a capability on a route of the location.
func (at location) need(segment, capability string) page.Permission {
	return page.Need(at.route(segment).String(), capability)
}

// crumbs links to the folders above the location.
func (at location) crumbs() []page.Crumb {
	if at.Name == "" {
		return []page.Crumb{{Label: "Secrets", URL: homeURL}}
	}
	return at.parent().crumbsWithSelf()
}

func (at location) crumbsWithSelf() []page.Crumb {
	return append(at.crumbs(), page.Crumb{Label: strings.TrimSuffix(at.title(), "/"), URL: at.URL("")})
}

// title returns the last segment of the location.
func (at location) title() string {
	if at.Name == "" {
		return at.Mount.Path
	}
	return strings.TrimPrefix(at.Name, at.parent().Name)
}

// requireSecret refuses a folder, whose API path would be that of the secret of the same name.
func (at location) requireSecret() error {
	if at.IsFolder() {
		return page.Errorf(http.StatusBadRequest, "%s is a folder. The name of a secret does not end with a slash.", at)
	}
	return nil
}
