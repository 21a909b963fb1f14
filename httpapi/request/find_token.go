package request

import (
	"cmp"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
)

// Tokens finds the tokens that a request names on the local replica, and describes them to other
// systems. It asks the old server of a migration for a token that the cluster lacks.
type Tokens struct{ rq *Context }

// Tokens returns the Tokens of the request.
func (rq *Context) Tokens() Tokens { return Tokens{rq} }

// Find looks up a service token on the local replica. It finds the caller even if this request
// has consumed its last use. It also finds a token whose expiry is not final, so that a revocation or a
// lock reaches that token. An answer about a token's rights needs FindByID, FindAccessor or Inspect.
func (ts Tokens) Find(t fsm.Target) (rec token.Record, ok bool) {
	rec, ok, _ = ts.findTarget(t)
	return rec, ok
}

// findTarget is Find with the error of findFinal.
func (ts Tokens) findTarget(t fsm.Target) (rec token.Record, ok bool, err error) {
	rq := ts.rq
	switch {
	case rq.Caller.Hash == t.Token, t.Accessor != "" && rq.Caller.Accessor == t.Accessor:
		return rq.Caller, true, nil
	}
	return ts.findFinal(func(v fsm.ScopeView, now token.Instant) (token.Record, bool) {
		if t.Token.IsZero() {
			return v.LookupAccessor(t.Accessor, now)
		}
		return v.Lookup(t.Token, now)
	})
}

// FindListed looks up the token named by the field "accessor" among those that a search shows: the tokens in and
// below the namespace of the request.
func (ts Tokens) FindListed() (rec token.Record, ok bool) {
	return ts.FindBelow(fsm.Target{Accessor: token.Accessor(ts.rq.Fields.Text("accessor"))})
}

// FindBelow is Find for a service token in or below the namespace of the request.
func (ts Tokens) FindBelow(target fsm.Target) (rec token.Record, ok bool) {
	rec, ok, _ = ts.findFinal(func(v fsm.ScopeView, now token.Instant) (token.Record, bool) {
		return v.LookupBelow(target, now)
	})
	return rec, ok
}

// MinKeyLength is the length of the shortest imported key.
const MinKeyLength = 12

// IsLive reports whether a text is the value of a service token on the local replica.
// It decodes no token, because a client chooses both the number of texts and the size of its token.
func (ts Tokens) IsLive(text string) bool {
	rq := ts.rq
	h := rq.KeyResolver().TokenHash(token.ID(text))
	alive := h == rq.Caller.Hash
	if !alive {
		rq.Scope().View(func(v fsm.ScopeView) { alive = fsm.AcrossNamespaces(v).Tokens().IsAlive(h, rq.State.Now) })
	}
	return alive
}

// FindByID is like Find, but also accepts a batch token.
func (ts Tokens) FindByID(id token.ID) (rec token.Record, ok bool, err error) {
	rq := ts.rq
	if !IsBatchToken(id) {
		target := fsm.Target{Token: rq.KeyResolver().TokenHash(id)}
		if rec, ok, err = ts.findTarget(target); ok {
			return rec, true, err
		}
		adopted, err := ts.adoptUnknown(id)
		if adopted {
			rec, ok = ts.Find(target)
		}
		return rec, ok, err
	}
	b, err := rq.Node.openBatch(id)
	if b == nil || err != nil {
		return rec, false, err
	}
	hash := rq.KeyResolver().TokenHash(id)
	return ts.findFinal(func(v fsm.ScopeView, now token.Instant) (token.Record, bool) {
		return v.BatchRecord(b, hash), rq.Node.batchAlive(v, b, now)
	})
}

// FindAccessor looks up the token named by the field "accessor".
func (ts Tokens) FindAccessor() (token.Record, error) {
	a := ts.rq.Fields.Text("accessor")
	if a == "" {
		return token.Record{}, apierror.ErrMissingAccessor
	}
	rec, ok, err := ts.findTarget(fsm.Target{Accessor: token.Accessor(a)})
	if !ok {
		return rec, apierror.ErrInvalidAccessor
	}
	return rec, err
}

// ParentAccessor returns the accessor of a token's parent, or "". id and rec are the value and the
// record of the token.
func (ts Tokens) ParentAccessor(rec *token.Record, id token.ID) (parent token.Accessor) {
	if rec.Type == token.Batch {
		// The error is ignored, because the request has already decrypted this token.
		if b, _ := ts.rq.Node.openBatch(id); b != nil {
			parent = b.Parent
		}
		return parent
	}
	ts.rq.Scope().View(func(v fsm.ScopeView) {
		if chain := fsm.AcrossNamespaces(v).Tokens().Chain(rec.Accessor, 1); len(chain) > 0 {
			parent = chain[0].Parent()
		}
	})
	return parent
}

// CubbyholeBox returns the cipher for the cubbyhole of a token.
func (ts Tokens) CubbyholeBox(id token.ID) (*tokencrypto.Box, error) {
	return tokencrypto.NewBox(id, ts.rq.State.Cluster.Salt, "cubbyhole", ts.rq.Node.Rand)
}

// NamespaceOfToken returns the namespace of a token, or that of the request if the token is unknown.
func (ts Tokens) NamespaceOfToken(id token.ID) *namespace.Namespace {
	rq := ts.rq
	var home namespace.ID
	if b, _ := rq.Node.openBatch(id); b != nil {
		home = namespace.Of(b.Path)
	} else {
		hash := rq.KeyResolver().TokenHash(id)
		rq.Scope().View(func(v fsm.ScopeView) { home = fsm.AcrossNamespaces(v).NamespaceOfToken(fsm.Target{Token: hash}) })
	}
	return cmp.Or(rq.State.Namespaces.Get(home), rq.Namespace)
}
