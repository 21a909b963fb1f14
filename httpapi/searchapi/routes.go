// Package searchapi serves the routes below sys/grove that select tokens by a filter: lists, bulk
// revocation, locks, expiry notices and events.
//
// Contract: every route requires the sudo capability, except those below sys/grove/own/, which reach
// only the caller's own tokens and never scan the others. No response contains a token ID.
package searchapi

import (
	"slices"

	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// API holds the dependencies of the routes.
type API struct {
	Events *event.Buffer // nil disables the route of events
	// HolderSlots limits the concurrent requests for one's own tokens. They share no queue with the
	// lists of administrators, which holders could otherwise delay.
	HolderSlots *limit.SharedSlots
	// Memory is the memory of the node, which bounds the event streams.
	Memory int64
}

// Routes returns the routes of this package.
func (a *API) Routes() []request.Route {
	return slices.Concat(
		request.Scoped(tokenRoutes()),
		a.eventRoutes(),
		noticeRoutes(),
		request.Scoped(lockRoutes()),
		request.Scoped(a.ownRoutes()),
	)
}

// warnOfOriginalDialect warns if a stored filter has another meaning than the same text has today.
func warnOfOriginalDialect(rq *request.Context, kind, name string, dialect filter.Dialect) {
	if dialect == filter.Original && rq.Node.SupportsVersion(fsm.DialectVersion) {
		rq.Warn("The %s %q keeps the rules of an earlier release for missing keys, letter case and expiry. "+
			"Write its filter again to use the current ones.", kind, name)
	}
}
