package raftlog

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/disk"
)

// ProbeSync measures one sync of the disk and returns its duration. If the sync of an earlier call
// is still running, it waits for that one. If ctx ends first, it returns an estimate with the error
// of ctx.
func (s *Store) ProbeSync(ctx context.Context) (time.Duration, error) {
	return s.prober.measure(ctx, s.disk.ackFile.syncData)
}

// syncProber runs one sync at a time, so that a stalled disk holds only one thread.
type syncProber struct {
	mu      sync.Mutex
	running *syncProbe
	last    time.Duration // of the last finished probe
}

type syncProbe struct {
	start time.Time
	done  chan struct{} // closed after took and err are set
	took  time.Duration
	err   error
}

func (p *syncProber) measure(ctx context.Context, syncFile func() error) (time.Duration, error) {
	p.mu.Lock()
	if p.running == nil {
		p.running = &syncProbe{start: time.Now(), done: make(chan struct{})}
		go p.finish(p.running, syncFile) // Close cannot wait for a disk that never answers
	}
	probe, last := p.running, p.last
	p.mu.Unlock()
	select {
	case <-probe.done:
		return probe.took, probe.err
	case <-ctx.Done():
		return max(last, time.Since(probe.start)), ctx.Err()
	}
}

func (p *syncProber) elapsed(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == nil {
		return 0
	}
	return now.Sub(p.running.start)
}

func (p *syncProber) finish(probe *syncProbe, syncFile func() error) {
	probe.err = syncFile()
	probe.took = time.Since(probe.start)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running, p.last = nil, probe.took
	close(probe.done)
}

// syncData writes the file again and syncs it as the log is synced. It holds no lock during the
// sync, so appends continue.
func (r *ackFile) syncData() error {
	f, err := os.OpenFile(r.name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	r.mu.Lock()
	err = r.write()
	r.mu.Unlock()
	return errors.Join(err, disk.SyncData(f), f.Close())
}
