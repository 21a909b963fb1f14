package request

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// isLarge reports whether a stored token is costly to decode, to describe and to audit.
func isLarge(v fsm.ScopeView, t fsm.Target) bool {
	return fsm.AcrossNamespaces(v).Tokens().Exceeds(t, largeBytes, largeTokenKeys)
}

func metaKeys(rec *token.Record) int {
	if rec.Inherited == nil {
		return len(rec.Meta)
	}
	return len(rec.Meta) + len(rec.Inherited.Meta)
}

// involvesLargeToken reports whether the caller's token is large, or the request would create or
// read a large token.
func (p Pacer) involvesLargeToken(rt *Route) bool {
	rq := p.rq
	keys := metaKeys(&rq.Caller)
	switch meta := rq.Input.Data["meta"].(type) {
	case map[string]any:
		keys += len(meta)
	case []any:
		keys += len(meta)
	}
	return keys > largeTokenKeys || rq.Caller.Size() > largeBytes || p.readsLargeToken(rt)
}

// readsLargeToken reports whether a token other than the caller is large: the parent of a batch token,
// or the one in the field "token" or "accessor". A revocation does not wait for the token that it ends.
func (p Pacer) readsLargeToken(rt *Route) bool {
	rq := p.rq
	var read []fsm.Target
	if rq.Caller.Type == token.Batch {
		read = append(read, p.storedSource(rq.Input.Token))
	}
	if id := p.namedToken(rt, "token"); id != "" {
		read = append(read, p.storedSource(token.ID(id)))
	}
	if accessor := p.namedToken(rt, "accessor"); accessor != "" {
		read = append(read, fsm.Target{Accessor: token.Accessor(accessor)})
	}
	return len(read) > 0 && rq.Node.anyIsLarge(read)
}

// namedToken returns the text of a field if the route has that field and ends no credentials.
func (p Pacer) namedToken(rt *Route, field string) string {
	rq := p.rq
	text, _ := rq.Input.Data[field].(string)
	if text == "" || rt == nil {
		return ""
	}
	declared := rt.Ops[rq.Op].Fields[field] != 0
	if !declared || rq.EndsCredentials(rt) {
		return ""
	}
	return text
}

// storedSource returns the stored token that is read to describe id: the token itself, or for a
// batch token the parent from which it has its profile.
func (p Pacer) storedSource(id token.ID) fsm.Target {
	if b, _ := p.rq.Node.openBatch(id); b != nil {
		return fsm.Target{Accessor: b.Parent}
	}
	return fsm.Target{Token: p.rq.KeyResolver().TokenHash(id)}
}

func (n *Node) anyIsLarge(targets []fsm.Target) (large bool) {
	n.root().View(func(v fsm.ScopeView) {
		large = slices.ContainsFunc(targets, func(t fsm.Target) bool { return isLarge(v, t) })
	})
	return large
}
