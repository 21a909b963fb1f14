package pluginimage

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/task"
)

// checkInterval is how often an Installer looks at each file. It hashes only one that has changed.
const checkInterval = time.Second

// State is the progress of a Download.
type State struct {
	// Busy is true from the start until the file is found or an attempt has ended, and during later attempts.
	Busy bool
	// Err is the failure of the last attempt, as long as the file is not there.
	Err error
}

// Installer keeps downloads installed. Each has its own goroutine, so a registry that hangs delays no other one.
type Installer struct {
	dir           *Directory
	log           hclog.Logger
	checkInterval time.Duration

	mu      sync.Mutex
	jobs    map[Download]*job // nil after Close
	running sync.WaitGroup
}

// job is the work on one Download.
type job struct {
	state  atomic.Pointer[State]
	retry  chan struct{} // ends a pause
	cancel context.CancelFunc
}

// NewInstaller returns an Installer without downloads.
func NewInstaller(dir *Directory, log hclog.Logger) *Installer {
	return &Installer{dir: dir, log: log, checkInterval: checkInterval, jobs: map[Download]*job{}}
}

// Set replaces the downloads, and repeats the failed ones at once. It deletes no file, and does not wait.
func (in *Installer) Set(downloads []Download) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.jobs == nil {
		return
	}
	for d, j := range in.jobs { // order: independent jobs
		if !slices.Contains(downloads, d) {
			j.cancel()
			delete(in.jobs, d)
		}
	}
	for _, d := range downloads {
		if j := in.jobs[d]; j != nil {
			j.endPause()
			continue
		}
		ctx, cancel := context.WithCancel(context.Background())
		j := &job{retry: make(chan struct{}, 1), cancel: cancel}
		j.state.Store(&State{Busy: true})
		in.jobs[d] = j
		in.running.Go(func() { in.keepInstalled(ctx, d, j) })
	}
}

func (j *job) endPause() {
	select {
	case j.retry <- struct{}{}:
	default:
	}
}

// State returns the state of d, which is zero unless Set has named it.
func (in *Installer) State(d Download) State {
	in.mu.Lock()
	defer in.mu.Unlock()
	if j := in.jobs[d]; j != nil {
		return *j.state.Load()
	}
	return State{}
}

// Close ends all downloads, and waits for their goroutines.
func (in *Installer) Close() {
	in.mu.Lock()
	for _, j := range in.jobs { // order: independent jobs
		j.cancel()
	}
	in.jobs = nil
	in.mu.Unlock()
	in.running.Wait()
}

func (in *Installer) keepInstalled(ctx context.Context, d Download, j *job) {
	var nextAttempt time.Time
	firstPause := in.checkInterval / 2 // it is doubled before its use
	pause := firstPause
	for ctx.Err() == nil {
		if in.dir.Has(ctx, d) {
			j.state.Store(&State{})
			pause, nextAttempt = firstPause, time.Time{}
		} else if !time.Now().Before(nextAttempt) {
			pause = nextPause(pause, in.attempt(ctx, d, j))
			nextAttempt = time.Now().Add(pause)
		}
		select {
		case <-task.Tick(in.checkInterval):
		case <-j.retry:
			pause, nextAttempt = firstPause, time.Time{}
		case <-ctx.Done():
		}
	}
}

// attempt downloads d once. It logs a failure that differs from the last one.
func (in *Installer) attempt(ctx context.Context, d Download, j *job) error {
	previous := j.state.Load().Err
	j.state.Store(&State{Busy: true, Err: previous})
	if previous == nil && ctx.Err() == nil {
		in.log.Info("downloading a plugin", "image", d.Reference, "file", d.File)
	}
	err := in.dir.Install(ctx, d, previous)
	switch {
	case err == nil:
		in.log.Info("installed a plugin", "image", d.Reference, "file", d.File, "sha256", d.SHA256)
	case ctx.Err() == nil && (previous == nil || previous.Error() != err.Error()):
		in.log.Error("the download of a plugin has failed, will retry", "file", d.File, "error", err)
	}
	j.state.Store(&State{Err: err})
	return err
}
