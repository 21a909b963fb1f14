// Package ui serves the web interface below /ui/.
//
// Contract: the interface is a client of the API. Its pages call the API's handler in process with
// the user's token, so policies, locks, limits and auditing apply as to any other client. A node
// keeps no session and caches no data. Package page has the parts that all pages share; every other
// sub-package is one family of pages.
package ui

import (
	"io"
	"net/http"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi/ui/backups"
	"github.com/tokengrove/grove/httpapi/ui/holderui"
	"github.com/tokengrove/grove/httpapi/ui/identityui"
	"github.com/tokengrove/grove/httpapi/ui/importui"
	"github.com/tokengrove/grove/httpapi/ui/internal/applicationui"
	"github.com/tokengrove/grove/httpapi/ui/internal/approvalui"
	"github.com/tokengrove/grove/httpapi/ui/internal/archiveui"
	"github.com/tokengrove/grove/httpapi/ui/internal/authorizeui"
	"github.com/tokengrove/grove/httpapi/ui/internal/camount"
	"github.com/tokengrove/grove/httpapi/ui/internal/certificateui"
	"github.com/tokengrove/grove/httpapi/ui/internal/customerui"
	"github.com/tokengrove/grove/httpapi/ui/internal/incidentui"
	"github.com/tokengrove/grove/httpapi/ui/internal/namespaceui"
	"github.com/tokengrove/grove/httpapi/ui/internal/pkiui"
	"github.com/tokengrove/grove/httpapi/ui/internal/pluginui"
	"github.com/tokengrove/grove/httpapi/ui/internal/reviewui"
	"github.com/tokengrove/grove/httpapi/ui/internal/sshui"
	"github.com/tokengrove/grove/httpapi/ui/internal/transitui"
	"github.com/tokengrove/grove/httpapi/ui/internal/undoui"
	"github.com/tokengrove/grove/httpapi/ui/leaseui"
	"github.com/tokengrove/grove/httpapi/ui/mfaui"
	"github.com/tokengrove/grove/httpapi/ui/migration"
	"github.com/tokengrove/grove/httpapi/ui/overview"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/ui/policies"
	"github.com/tokengrove/grove/httpapi/ui/quotaui"
	"github.com/tokengrove/grove/httpapi/ui/secrets"
	"github.com/tokengrove/grove/httpapi/ui/settings"
	"github.com/tokengrove/grove/httpapi/ui/signin"
	"github.com/tokengrove/grove/httpapi/ui/tokenui"
	"github.com/tokengrove/grove/httpapi/wire"
)

// families returns all pages, in the order of their links within a group of the menu.
func families() []page.Family {
	return []page.Family{
		overview.Family(),
		holderui.Family(),
		tokenui.Family(),
		customerui.Family(),
		secrets.Family(),
		leaseui.Family(),
		certificateui.Family(),
		identityui.Family(),
		policies.Family(),
		reviewui.Family(),
		approvalui.Family(),
		settings.Family(),
		camount.Family(),
		pkiui.Family(),
		transitui.Family(),
		mfaui.Family(),
		applicationui.Family(),
		incidentui.Family(),
		namespaceui.Family(),
		quotaui.Family(),
		pluginui.Family(),
		undoui.Family(),
		backups.Family(),
		archiveui.Family(),
		migration.Family(),
		importui.Family(),
		sshui.Family(),
		signin.Family(),
		authorizeui.Family(),
	}
}

// New returns a handler that serves the interface and passes all other requests to api.
func New(api page.API, log hclog.Logger) http.Handler {
	return dispatch(api, page.NewSite(api, log, families()))
}

const disabledText = `Grove, a clustered token store. Its API is below /v1/, for example /v1/sys/health.
The web interface is turned off (ui = false).
`

// Disabled returns a handler that names the product and its API in place of the interface.
func Disabled(api http.Handler) http.Handler {
	return dispatch(api, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		wire.SetCommonHeaders(w.Header(), r.URL.Path)
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		if r.URL.Path != "/" {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, disabledText)
	}))
}

func dispatch(api, site http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := r.URL.Path; path == "/" || path == "/ui" || strings.HasPrefix(path, page.Home) {
			site.ServeHTTP(w, r)
			return
		}
		api.ServeHTTP(w, r)
	})
}
