//go:build !chaos

package server

import (
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// clock returns nil, which selects the system clock. Builds with the tag chaos can shift the clock.
func clock(*process.Env, hclog.Logger) func() time.Time { return nil }
