package client

import (
	"net/http"
	"slices"
	"sync"

	"github.com/tokengrove/grove/httpapi/wire"
)

// UndoOffer is what the response to a destructive request, or to its dry run, says about an undo.
type UndoOffer struct {
	State   wire.UndoState
	Request string // "" without an archive
}

// undoOffers collects the offers for a client and its copies. A nil one collects nothing.
type undoOffers struct {
	mu   sync.Mutex
	list []UndoOffer
}

func (o *undoOffers) add(h http.Header) {
	if o == nil || h.Get(wire.UndoHeader) == "" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list = append(o.list, UndoOffer{wire.UndoState(h.Get(wire.UndoHeader)), h.Get(wire.RequestIDHeader)})
}

// CollectUndoOffers starts to collect the offers in all later responses. Its result returns them in their order.
func (c *Client) CollectUndoOffers() func() []UndoOffer {
	o := new(undoOffers)
	c.offers = o
	return func() []UndoOffer {
		o.mu.Lock()
		defer o.mu.Unlock()
		return slices.Compact(slices.Clone(o.list))
	}
}
