package backups

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

var needSnapshot = page.Need("sys/storage/raft/snapshot", "read", "sudo")

// download sends a snapshot of the present state. It takes a form, so that no link from another site
// can start one.
func download(c *page.Context) error {
	if !c.Can(needSnapshot) {
		return page.Errorf(http.StatusForbidden, "%s", needSnapshot.Explain())
	}
	return c.Stream(page.Call{Method: http.MethodGet, Path: page.Path(needSnapshot.Path)})
}
