package secrets

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// Bounds of one search, each of whose calls is audited.
const (
	maxFoundFolders = 16
	maxFoundNames   = 1000 // of each folder
)

var errPartlySearched = page.Errorf(http.StatusPartialContent,
	"Only some of the secrets were searched. Start with the path of a folder, such as secret/shop/.")

// findSecrets implements page.Finder. It lists only folders that the user's rules or an earlier list
// have named, so the text never becomes the path of a call. It reads no secret.
func findSecrets(c *page.Context, text string) (_ []page.Match, err error) {
	known := startingPoints(c)
	unlisted := slices.DeleteFunc(slices.Clone(known), func(at location) bool { return !at.IsFolder() })
	for listed := 0; len(unlisted) > 0; listed++ {
		if listed == maxFoundFolders {
			err = errPartlySearched
			break
		}
		next := max(0, slices.IndexFunc(unlisted, func(at location) bool { return at.leadsTo(text) }))
		folder := unlisted[next]
		unlisted = slices.Delete(unlisted, next, next+1)
		names, listErr := listIfAllowed(c, folder)
		if listErr != nil {
			err = listErr
			break
		} else if len(names) == maxFoundNames {
			err = errPartlySearched
		}
		for _, name := range names {
			child := folder.Child(name)
			if known = append(known, child); child.IsFolder() && !slices.Contains(unlisted, child) {
				unlisted = append(unlisted, child)
			}
		}
	}
	return matchLocations(known, text), err
}

// leadsTo reports whether a folder lies on the way to a typed path, or below it.
func (at location) leadsTo(path string) bool {
	return strings.HasPrefix(path, at.String()) || strings.HasPrefix(at.String(), path)
}

// startingPoints returns the tops of the KV mounts, and what the user's rules allow to read in them.
func startingPoints(c *page.Context) (points []location) {
	for _, m := range c.Access().Mounts {
		if !m.IsKV() {
			continue
		}
		top := location{Mount: m}
		points = append(points, top)
		for _, r := range c.Access().RulesBelow(top.route("data").String() + "/") {
			if at := top.Child(r.NamedPath()); r.Allows("read") && !slices.Contains(points, at) {
				points = append(points, at)
			}
		}
	}
	return points
}

// listIfAllowed asks first, so that a search leaves no refusals in the audit trail.
func listIfAllowed(c *page.Context, folder location) ([]string, error) {
	if !c.Can(page.Need(folder.route("metadata").String()+"/", "list")) {
		return nil, nil
	}
	return listNames(c, folder, "", maxFoundNames)
}

func matchLocations(known []location, text string) []page.Match {
	paths := make([]string, len(known))
	for i, at := range known {
		paths[i] = at.String()
	}
	slices.Sort(paths)
	matches := page.MatchNames(slices.Compact(paths), text, "Secret", func(path string) string {
		return location{Name: path}.URL("")
	})
	for i, m := range matches {
		if strings.HasSuffix(m.Name, "/") {
			matches[i].Kind = "Folder of secrets"
		}
	}
	return matches
}
