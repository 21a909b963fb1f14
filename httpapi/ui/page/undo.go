package page

import (
	"bytes"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/httpapi/wire"
)

// UndoURL is the address of the list of destructive requests.
const UndoURL = Home + "undo"

// undoOffer names the destructive request of a page in its flash.
type undoOffer struct {
	Request   string `json:",omitempty"`
	Available bool   `json:",omitempty"`
}

// read takes the offer of a response, if it has one.
func (o *undoOffer) read(h http.Header) {
	if id := h.Get(wire.RequestIDHeader); id != "" && h.Get(wire.UndoHeader) != "" {
		*o = undoOffer{id, wire.UndoState(h.Get(wire.UndoHeader)) == wire.UndoAvailable}
	}
}

// LinksUndo reports whether the flash leads to the undo of its request.
func (l *layout) LinksUndo() bool {
	return l.Flash.Undo.Available && l.Navigation != nil &&
		slices.ContainsFunc(l.Navigation.Links, func(link Link) bool { return link.URL == UndoURL })
}

// undoNoteMark is a placeholder like formTokenMark, for the confirmation of a request that an undo covers.
const undoNoteMark = "<undo-note>"

// withUndoNote replaces each undoNoteMark in a page.
func (c *Context) withUndoNote(html []byte) []byte {
	if !bytes.Contains(html, []byte(undoNoteMark)) {
		return html
	}
	note := "<strong>This cannot be undone.</strong> An undo needs an archive."
	if offered := c.site.api.OffersUndo(); offered && c.Namespace != "" {
		note = "An administrator of the root namespace can undo this, except for its effects outside of Grove."
	} else if offered {
		note = "An administrator can undo this, except for its effects outside of Grove."
	}
	return bytes.ReplaceAll(html, []byte(undoNoteMark), []byte(note))
}
