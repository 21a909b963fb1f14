package engine

import (
	"context"
	"math"
)

// SecretsEngine is a secrets engine without leases: it only serves its paths. One value serves all
// mounts of its type and is safe for concurrent use.
type SecretsEngine interface {
	// Paths returns the engine's paths, none of which may be a login path or return a Secret. It is
	// called once, and the result must not vary.
	Paths() []Path
}

// Periodic is implemented by secrets engines, with or without leases, that have background work.
type Periodic interface {
	// Due performs the pending work of one mount. The leader calls it about once a second, never
	// concurrently for one mount. As with a Handler, its writes are replicated before Response.Then
	// runs; the rest of the response is ignored. The chain of Then handlers must end when no work
	// remains.
	Due(ctx context.Context, rq *Request) (*Response, error)
}

// PageFields are the fields of a list in pages; see Request.ListPage.
var PageFields = Fields{"after": Text, "limit": Integer}

// ListPage returns the names directly below a prefix of the storage that the PageFields select: at
// most limit, and only those greater than after. Without a positive limit, it returns all of them.
func (rq *Request) ListPage(prefix string) []string {
	limit := math.MaxInt
	if n := rq.Integer("limit"); n > 0 {
		limit = int(min(n, math.MaxInt32))
	}
	return rq.Storage.Names(prefix, rq.Text("after"), limit)
}

// MergePatch applies a JSON merge patch (RFC 7396) to target, which may be nil, and returns the
// result. It does not modify the patch.
func MergePatch(target, patch map[string]any) map[string]any {
	if target == nil {
		target = make(map[string]any, len(patch))
	}
	for name, v := range patch {
		switch v := v.(type) {
		case nil:
			delete(target, name)
		case map[string]any:
			inner, _ := target[name].(map[string]any)
			target[name] = MergePatch(inner, v)
		default:
			target[name] = v
		}
	}
	return target
}
