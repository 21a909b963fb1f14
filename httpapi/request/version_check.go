package request

import (
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Feature is something that a request may use only when all servers support a cluster version.
type Feature struct {
	Name   string // the subject of the refusal, such as "a lock"
	Plural bool
	Since  uint32
}

// Needs makes an operation refuse every request while the cluster lacks the feature. Its dry run, if
// it has one, stays available. A feature that only some requests use is checked by their handler.
func (op Operation) Needs(f Feature) Operation {
	return op.Guarded(func(rq *Context) error { return f.Check(rq.Node) })
}

// Check returns Refusal while the cluster lacks the feature.
func (f Feature) Check(n *Node) error {
	if f.Missing(n) {
		return f.Refusal()
	}
	return nil
}

// Missing reports whether the cluster lacks the feature, as far as the local replica knows.
func (f Feature) Missing(n *Node) bool { return !n.SupportsVersion(f.Since) }

// Refusal returns the error for a request that uses the feature too early.
func (f Feature) Refusal() error {
	verb := "needs"
	if f.Plural {
		verb = "need"
	}
	return apierror.BadRequest("%s %s cluster version %d: finish the upgrade of all servers first",
		f.Name, verb, f.Since)
}
