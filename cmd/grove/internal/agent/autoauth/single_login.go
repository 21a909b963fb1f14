package autoauth

import (
	"context"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
)

// LogIn logs in once through client, for a caller that keeps the token alive itself.
func LogIn(ctx context.Context, method *config.Method, client *api.Client) (*api.Secret, error) {
	return New(method, upstream.Through(client), hclog.NewNullLogger()).login(ctx)
}
