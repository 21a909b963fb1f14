package tuning

import (
	"runtime"
	"time"
)

const (
	// mutexSampling is the number of contended locks for which the profile records one.
	mutexSampling = 100
	// blockSampling is the waiting time for which the profile records one wait. Every write waits for its
	// commit, so a much shorter time would cost each of them the walk of a stack.
	blockSampling = 100 * time.Millisecond
)

// SampleContention switches on the mutex and block profiles of the process.
func SampleContention() {
	runtime.SetMutexProfileFraction(mutexSampling)
	runtime.SetBlockProfileRate(int(blockSampling))
}
