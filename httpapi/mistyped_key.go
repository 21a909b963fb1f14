package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

var errMistypedKey = apierror.New(http.StatusForbidden,
	apierror.Multi("permission denied", "invalid token: "+request.MistypedKey))

// hasMistypedKey reports whether the request can be refused without a read barrier, because the
// checksum of its key is wrong.
func (p *pipeline) hasMistypedKey() bool {
	return p.rq.KeyResolver().IsMistyped(p.rq.Input.Token) && p.router.isRecent()
}

// isRecent reports whether the replica is recent enough to tell a mistyped key from a custom or
// imported token that looks like one.
func (ro *router) isRecent() bool { return ro.replica.StateAge() <= defaultStaleAge }

func (p *pipeline) refuseMistypedKey() error {
	p.rq.Node.KeyCounts.Mistyped.Add(1)
	return p.rq.Gatekeeper().RefuseWithoutToken(p, errMistypedKey)
}
