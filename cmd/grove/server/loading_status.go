package server

import (
	"net/http"
	"sync/atomic"
)

// loadingHandler answers for a node that has reported itself as sealed, until it has loaded its
// state. A liveness probe that has seen an answer would otherwise end a node whose load takes long.
type loadingHandler struct {
	sealed http.Handler
	api    atomic.Pointer[http.Handler] // nil while the node loads
}

// ServeHTTP implements http.Handler.
func (h *loadingHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if api := h.api.Load(); api != nil {
		(*api).ServeHTTP(w, r)
		return
	}
	h.sealed.ServeHTTP(w, r)
}
