package tuning

import (
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Memory returns the bytes that this process can rely on: the least of the Go memory limit, nine
// tenths of the limit of its cgroup, and the memory of the machine. It returns 0 if none is known.
func Memory() int64 {
	least := uint64(debug.SetMemoryLimit(-1))
	for _, source := range []memlimit.Provider{memlimit.ApplyRatio(memlimit.FromCgroup, 0.9), memlimit.FromSystem} {
		if n, err := source(); err == nil && n > 0 {
			least = min(least, n)
		}
	}
	if least == math.MaxInt64 {
		return 0
	}
	return int64(least)
}
