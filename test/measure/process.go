package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// residentBytes returns the resident memory of a process on Linux.
func residentBytes(pid int) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	var total, resident int64
	_, err = fmt.Sscan(string(text), &total, &resident)
	return resident * int64(os.Getpagesize()), err
}

// cpuTime returns the processor time of the living threads of a process on Linux.
func cpuTime(pid int) (time.Duration, error) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if len(threads) == 0 {
		return 0, fmt.Errorf("process %d has no schedstat files in /proc", pid)
	}
	var sum time.Duration
	for _, path := range threads {
		text, err := os.ReadFile(path)
		if err != nil {
			return 0, err
		}
		var running time.Duration
		if _, err := fmt.Sscan(string(text), &running); err != nil {
			return 0, err
		}
		sum += running
	}
	return sum, nil
}

// usage holds the processor time of a process, and its bytes. Reads and writes include those of files.
type usage struct{ seconds, read, written float64 }

func (u usage) plus(v usage) usage {
	return usage{u.seconds + v.seconds, u.read + v.read, u.written + v.written}
}

func (u usage) times(f float64) usage {
	return usage{f * u.seconds, f * u.read, f * u.written}
}

// usageOf returns what a process on Linux has used since its start.
func usageOf(pid int) (u usage, err error) {
	running, err := cpuTime(pid)
	if err != nil {
		return u, err
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return u, err
	}
	u.seconds = running.Seconds()
	_, err = fmt.Sscanf(string(text), "rchar: %f\nwchar: %f", &u.read, &u.written)
	return u, err
}
