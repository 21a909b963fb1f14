package combinedapi

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// synctest fails the test if a job waits for another one, or if a goroutine remains.
func TestWorkersRunAllJobsAtOnceAndEnd(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		pool := NewWorkerPool()
		for _, jobs := range []int{3, 5, 2} {
			var started, finished sync.WaitGroup
			started.Add(jobs)
			for range jobs {
				pool.start(&finished, func() {
					started.Done()
					started.Wait()
				})
			}
			finished.Wait()
			synctest.Wait()
		}
		<-time.After(2 * workerLifetime) // on the fake clock
	})
}
