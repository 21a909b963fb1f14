//go:build race

package limit

import "time"

// With the race detector, an ordinary request can take a second, and its team's next one would be refused. These
// clocks stand still, so every long interval passes for a stall, and the speed of the machine decides no test.
func processTime() time.Duration { return 0 }
func threadTime() time.Duration  { return 0 }
