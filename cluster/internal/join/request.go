package join

import (
	"context"

	"github.com/tokengrove/grove/cluster/internal/enroll"
)

// joinRequest holds the parameters of a join.
type joinRequest struct {
	api, token string
	nonVoter   bool
	// keepCredentials forbids a new enrollment, because the node holds the credentials of a cluster
	// that it has joined.
	keepCredentials bool
	// secret, if set, replaces the token and the configured secrets.
	secret *enroll.Secret
	// takeUpKeys makes the unseal keys behind secret the seal of this node. It is nil without secret.
	takeUpKeys func() error
	// values holds the values of the context of an operator's request. It is nil for retry_join.
	values context.Context
}

func (r joinRequest) byOperator() bool { return r.values != nil }

// withValues adds the values of the original request to ctx.
func (r joinRequest) withValues(ctx context.Context) context.Context {
	if r.values == nil {
		return ctx
	}
	return valueContext{ctx, r.values}
}

// valueContext adds the values of an earlier request to a context. They hold the TLS settings for
// the HTTP client in cluster.Config.Join.
type valueContext struct {
	context.Context
	values context.Context
}

// Value implements context.Context.
func (c valueContext) Value(key any) any {
	if v := c.values.Value(key); v != nil {
		return v
	}
	return c.Context.Value(key)
}
