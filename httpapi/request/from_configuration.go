package request

import "context"

type fromConfigurationKey struct{}

// FromConfiguration marks the context of the requests that a node's initialize blocks make. No request
// from the network can have the mark.
func FromConfiguration(ctx context.Context) context.Context {
	return context.WithValue(ctx, fromConfigurationKey{}, true)
}

// RefuseUnlessConfigured returns refusal, the error for a restriction that would have no effect, or
// nil. For a request of an initialize block it only warns and returns nil, because a refusal would
// stop a node whose configuration earlier releases accepted.
func (rq *Context) RefuseUnlessConfigured(refusal error) error {
	if refusal == nil || !IsFromConfiguration(rq.Ctx) {
		return refusal
	}
	rq.Warn("A restriction has no effect, and only an initialize block may ask for it. Other requests get: %v", refusal)
	return nil
}

// IsFromConfiguration reports whether a context has the mark of FromConfiguration.
func IsFromConfiguration(ctx context.Context) bool { return ctx.Value(fromConfigurationKey{}) != nil }
