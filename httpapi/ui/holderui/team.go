package holderui

import (
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/internal/namespaceusage"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// shownChildren keeps the user's tokens near the top of the page. The page Namespaces has the other children.
const shownChildren = 5

// team is the part of the home page that shows the session's namespace.
type team struct {
	Path     string
	Report   *namespaceusage.Report
	CanList  bool
	Children []namespaceusage.Child // the first of Count
	Count    int
}

// readTeam returns nil in the root namespace, and if the user may not read the limits. The rest of the page must
// work without this part, so a failed call only omits its data.
func readTeam(c *page.Context) *team {
	if c.Namespace == "" {
		return nil
	}
	can := c.CanEach(namespaceusage.NeedOwn, namespaceusage.NeedList, namespaceusage.NeedChildren)
	canRead, canList, canListUsage := can[0], can[1], can[2]
	if !canRead {
		return nil
	}
	report, err := namespaceusage.Read(c)
	if err != nil {
		return nil
	}
	t := &team{Path: c.Namespace, Report: report, CanList: canList}
	if canList && canListUsage {
		children, _ := namespaceusage.ReadChildren(c, true)
		t.Children, t.Count = children[:min(len(children), shownChildren)], len(children)
	}
	return t
}

// Kind tells a child of the root namespace from a deeper one.
func (t *team) Kind() string {
	if strings.Count(t.Path, "/") == 1 {
		return "Team"
	}
	return "Namespace"
}
