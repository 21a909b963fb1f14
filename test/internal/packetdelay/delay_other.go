//go:build !linux

package packetdelay

import (
	"errors"
	"time"
)

// Queue delays packets. It is implemented on Linux only.
type Queue struct{}

// Start fails.
func Start(string, time.Duration, time.Duration) (*Queue, error) {
	return nil, errors.New("only Linux can delay packets")
}

// Close does nothing.
func (d *Queue) Close() {}
