//go:build !chaos

package server

import (
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// clock is the wall clock of a node: the machine's, in every build but one for chaos tests.
func clock(*process.Env, hclog.Logger) func() time.Time { return nil }
