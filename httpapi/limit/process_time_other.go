//go:build !linux && !darwin && !race

package limit

import "time"

// processTime assumes that one processor is always busy, and threadTime that a driver only waits. Releases are not
// built for these systems.
func processTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
func threadTime() time.Duration  { return 0 }
