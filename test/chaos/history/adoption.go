package history

import (
	"net/http"
	"strings"
)

// HasOldParent reports whether the OldToken item with that ID has a parent at the old server.
func HasOldParent(id uint64) bool { return id%2 == 1 }

// Suspended reports whether an adopted token was refused because it may descend from a revoked one.
func (a *Answer) Suspended() bool {
	return a.Status == http.StatusServiceUnavailable && strings.Contains(a.Error, "may descend from a revoked one")
}
