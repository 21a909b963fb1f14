package freeport

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// TestBlockIsExclusive checks that another process gets no port from this process's block.
func TestBlockIsExclusive(t *testing.T) {
	const child = "GROVE_TEST_PORT_CHILD"
	p, err := Get(1)
	if err != nil {
		t.Fatal(err)
	}
	if os.Getenv(child) != "" {
		fmt.Println("port", p)
		return
	}
	for range 3 {
		cmd := exec.Command(os.Args[0], "-test.run=^TestBlockIsExclusive$", "-test.v")
		cmd.Env = append(os.Environ(), child+"=1")
		out, err := cmd.Output()
		_, rest, _ := strings.Cut(string(out), "port ")
		text, _, _ := strings.Cut(rest, "\n")
		other, e := strconv.Atoi(text)
		if err != nil || e != nil || other >= own.first && other < own.first+blockSize {
			t.Errorf("another process got port %d, %v, %v; this one has those from %d to %d\n%s", other, err, e, own.first, own.first+blockSize-1, out)
		}
	}
}

func TestPortsAreUnique(t *testing.T) {
	seen := map[int]bool{}
	for range 100 {
		p, err := Get(3)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			if seen[p+i] || p+i < own.first || p+i >= own.first+blockSize {
				t.Fatalf("port %d was given out before, or is not of this process", p+i)
			}
			seen[p+i] = true
		}
	}
}

// TestBusyPortIsSkipped checks that Get returns no range that contains a port in use.
func TestBusyPortIsSkipped(t *testing.T) {
	p, err := Get(1)
	if err != nil {
		t.Fatal(err)
	}
	busy := p + 2
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", busy))
	if err != nil {
		t.Skipf("port %d is in use: %v", busy, err)
	}
	defer l.Close()
	if got, err := Get(3); err != nil || (got <= busy && busy < got+3) {
		t.Errorf("Get(3) = %d, %v, and %d is taken", got, err, busy)
	}
	if _, err := Get(blockSize + 1); err == nil {
		t.Error("Get returned more ports than a block has")
	}
}

// TestPortIsFreeWhileProcessesStart: a new process holds a copy of every socket until its exec.
func TestPortIsFreeWhileProcessesStart(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the probe excludes new processes only on Linux")
	}
	start := func() {
		if err := exec.Command("true").Run(); err != nil {
			t.Error(err)
		}
	}
	start() // the first start clones the process once more, without the fork lock
	port, err := Get(1)
	if err != nil {
		t.Fatal(err)
	}
	var done atomic.Bool
	go func() {
		defer done.Store(true)
		for range 100 {
			start()
		}
	}()
	busy := 0
	for !done.Load() {
		if !isFree(port) {
			busy++
		}
	}
	if busy > 0 {
		t.Errorf("earlier probes kept the port busy %d times, want never", busy)
	}
}
