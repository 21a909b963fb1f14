//go:build !unix

package limit

import "time"

// processTime assumes that one processor is always busy, on systems without getrusage.
func processTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
