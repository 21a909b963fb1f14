package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// KeyHash returns the hash under which id is stored. To find a token, use Hash.
func (rq *Context) KeyHash(id token.ID) token.Hash {
	if h, found := rq.findImported(id); found {
		return h
	}
	return rq.Node.tokenHasher(rq.State.Identity.Salt).Hash(id)
}

// FindToken looks up a service token on the local replica. It finds the caller even if this request
// has consumed its last use.
func (rq *Context) FindToken(t fsm.Target) (rec token.Record, ok bool) {
	switch {
	case rq.Caller.Hash == t.Token, t.Accessor != "" && rq.Caller.Accessor == t.Accessor:
		return rq.Caller, true
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		if t.Token.IsZero() {
			rec, ok = m.LookupAccessor(t.Accessor, rq.State.Now)
		} else {
			rec, ok = m.Lookup(t.Token, rq.State.Now)
		}
	})
	return rec, ok
}

// IsLiveToken reports whether a text is the value of a service token on the local replica.
func (rq *Context) IsLiveToken(text string) bool {
	_, found := rq.FindToken(fsm.Target{Token: rq.Hash(token.ID(text))})
	return found
}

// FindTokenByID is like FindToken, but also accepts a batch token.
func (rq *Context) FindTokenByID(id token.ID) (rec token.Record, ok bool, err error) {
	if !IsBatchToken(id) {
		target := fsm.Target{Token: rq.Hash(id)}
		if rec, ok = rq.FindToken(target); !ok {
			if ok, err = rq.adoptUnknown(id); ok {
				rec, ok = rq.FindToken(target)
			}
		}
		return rec, ok, err
	}
	b, err := rq.Node.openBatch(id)
	if b == nil || err != nil {
		return rec, false, err
	}
	hash := rq.Hash(id)
	rq.Node.Store.View(func(m *fsm.Machine) { rec, ok = m.BatchRecord(b, hash), m.BatchAlive(b, rq.State.Now) })
	return rec, ok, nil
}

// FindAccessor looks up the token named by the field "accessor".
func (rq *Context) FindAccessor() (token.Record, error) {
	a := rq.Fields.Text("accessor")
	if a == "" {
		return token.Record{}, apierror.ErrMissingAccessor
	}
	rec, ok := rq.FindToken(fsm.Target{Accessor: token.Accessor(a)})
	if !ok {
		return rec, apierror.ErrInvalidAccessor
	}
	return rec, nil
}

// ParentAccessor returns the accessor of the parent of the token id, whose record is rec, or "".
func (rq *Context) ParentAccessor(rec *token.Record, id token.ID) (parent token.Accessor) {
	if rec.Type == token.Batch {
		if b, _ := rq.Node.openBatch(id); b != nil { // the request has opened it before
			parent = b.Parent
		}
		return parent
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		if chain := m.Tokens().Chain(rec.Accessor, 1); len(chain) > 0 {
			parent = chain[0].Parent()
		}
	})
	return parent
}
