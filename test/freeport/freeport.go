// Package freeport finds free ports on 127.0.0.1 for test servers.
//
// All ports are below the ephemeral range, so the operating system does not reassign the port of a
// server that starts late or restarts. Each process reserves its own block of ports, so test
// packages can run in parallel. A process returns a port again only after it has used its whole
// block.
package freeport

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
)

const firstPort, blockSize, blocks = 12000, 750, 24

// firstLockPort is the lock of block 0. A process reserves block n by listening on firstLockPort+n.
const firstLockPort = firstPort - blocks

// own is the block of this process. next is the offset of the next port to try.
var own struct {
	sync.Mutex
	first, next int
	lock        net.Listener // open until the process ends
}

// reserveBlock reserves a block that no other process uses. The caller locks own.
func reserveBlock() error {
	for i := range blocks {
		n := (os.Getpid() + i) % blocks
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", firstLockPort+n))
		if err != nil {
			continue
		}
		own.lock, own.first = l, firstPort+n*blockSize
		return nil
	}
	return fmt.Errorf("all %d port blocks are reserved by other processes", blocks)
}

// Get returns the first of n consecutive ports that are free for TCP and UDP. It is safe for
// concurrent use.
func Get(n int) (int, error) {
	own.Lock()
	defer own.Unlock()
	if n > blockSize {
		return 0, fmt.Errorf("cannot reserve %d consecutive ports: a block has only %d", n, blockSize)
	}
	if own.lock == nil {
		if err := reserveBlock(); err != nil {
			return 0, err
		}
	}
	found := 0
	for range blockSize + n {
		if own.next >= blockSize {
			own.next, found = 0, 0
		}
		found++
		if !isFree(own.first + own.next) {
			found = 0
		}
		own.next++
		if found == n {
			return own.first + own.next - n, nil
		}
	}
	return 0, fmt.Errorf("no %d free ports in a row between %d and %d", n, own.first, own.first+blockSize)
}

func isFree(port int) bool {
	// A process that starts during the probe would keep the port busy until its exec. On other
	// systems, package net takes this lock itself, and taking it twice can deadlock.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	at := fmt.Sprintf("127.0.0.1:%d", port)
	l, err := net.Listen("tcp", at)
	if err != nil {
		return false
	}
	l.Close()
	u, err := net.ListenPacket("udp", at)
	if err != nil {
		return false
	}
	u.Close()
	return true
}
