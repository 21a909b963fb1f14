package enginecall

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/httpapi/request"
)

// Identity returns the values that the templates of policies have for the caller, or nil if it has no
// entity.
func Identity(rq *request.Context) engine.Identity {
	if rq.Caller.Login.Entity == "" {
		return nil
	}
	return &callerIdentity{rq: rq}
}

// callerIdentity reads the entity when the first value is needed, because most handlers need none.
type callerIdentity struct {
	rq     *request.Context
	values *request.EntityValues
}

func (id *callerIdentity) Text(s *selector.Selector) string {
	if id.values == nil {
		id.values = id.rq.Node.EntityValues(&id.rq.Caller)
	}
	return id.values.Text(s)
}
