package poll

import (
	"flag"
	"runtime"
	"strconv"
)

// RaiseParallelism lets three tests run on each processor, unless the command line has -parallel. TestMain
// calls it in packages whose tests mostly wait, which would otherwise exceed the timeout of go test.
func RaiseParallelism() {
	if err := flag.Set("test.parallel", strconv.Itoa(3*runtime.GOMAXPROCS(0))); err != nil {
		panic(err) // package testing registers the flag before TestMain
	}
}
