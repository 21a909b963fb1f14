package plugin

import (
	"cmp"
	"context"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/internal/detach"
)

// Config holds the settings of a Runner. The zero value runs no plugins.
type Config struct {
	// Directory holds the binaries.
	Directory string
	// Unusable, if set, is the fault of the configuration for which Directory is empty.
	Unusable error
	// CheckWriters, if set, returns an error while the server writes files into Directory. No binary passes its
	// check or starts then. Clients without a token may see the error, so it must not name a file.
	CheckWriters func() error
	// AwaitBlocks, if set, implements Runner.AwaitBlocks.
	AwaitBlocks func(ctx context.Context, want catalog.Ref) error
	// FileUID, if set, must own the directory and each binary.
	FileUID *int
	// FilePermissions, if set, has all permissions that the directory and the binaries may give to their
	// group and to others. Otherwise they only must not be writable by everyone.
	FilePermissions fs.FileMode
	// Logger receives the output of plugins, and their starts and ends. nil discards them.
	Logger hclog.Logger
	// Version is the server's version, which plugins can ask for.
	Version string
}

// limits holds the bounds of supervision. Only tests change them.
type limits struct {
	start     time.Duration // from the check of the file to the end of the initialization
	startWait time.Duration // how long a call waits for a start
	call      time.Duration // of a call whose context has no deadline
	// A process is frozen after missedChecks health checks in a row have had no answer for checkTimeout.
	// One long timeout would also expire when the whole machine is paused.
	checkInterval, checkTimeout time.Duration
	missedChecks                int
	// A process that passes its health checks is frozen if calls keep timing out, and none is answered,
	// for this long.
	stuck time.Duration
	// The pause before a restart doubles up to maxPause. A run of the length healthyRun resets it.
	minPause, maxPause, healthyRun time.Duration
	idle                           time.Duration // until an unused DatabaseClient gives up its process
	running, waiting               int           // calls of one process
}

var defaultLimits = limits{
	start: time.Minute, startWait: 15 * time.Second, call: 90 * time.Second,
	checkInterval: time.Second, checkTimeout: 2 * time.Second, missedChecks: 3, stuck: 3 * time.Minute,
	minPause: 125 * time.Millisecond, maxPause: 8 * time.Second, healthyRun: 10 * time.Second,
	idle: 5 * time.Minute, running: 256, waiting: 1024,
}

// Runner starts and supervises the plugins of a node. It is safe for concurrent use. A nil Runner
// behaves like one without a directory.
type Runner struct {
	cfg    Config
	limits limits
	files  detach.Detacher // the directory may be on a file system that hangs
	sums   sumCache
	hosts  databaseHosts
	peers  atomic.Pointer[Peers]
	guests sync.Map // the clients that serve peers, by the instance of the peer's client

	mu          sync.Mutex
	closed      bool
	supervisors []*supervisor // those that have started and not ended
}

// NewRunner returns a Runner. It touches no file and starts nothing.
func NewRunner(cfg Config) *Runner {
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	return &Runner{cfg: cfg, limits: defaultLimits}
}

func (r *Runner) orEmpty() *Runner {
	if r == nil {
		return NewRunner(Config{})
	}
	return r
}

// Directory returns Config.Directory.
func (r *Runner) Directory() string { return r.orEmpty().cfg.Directory }

// Status describes a supervised plugin.
type Status struct {
	Kind          Kind
	Name, Version string
	Mount         string // empty for a database plugin, whose process may serve several mounts
	Running       bool
	PID           int
	// Starts counts attempts to start a process. Failures counts the Calls that ended with an Error.
	Starts, Calls, Failures uint64
	InFlight                int
	Err                     error // why no process is running
}

// Status returns the plugins that run or await a restart, sorted by mount and name.
func (r *Runner) Status() []Status {
	var all []Status
	for _, s := range r.orEmpty().active() {
		if s.kind != "" { // a probe has no kind yet
			all = append(all, s.status())
		}
	}
	slices.SortStableFunc(all, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.Mount, b.Mount), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
	})
	return all
}

// Close kills every process and waits for its end. Later calls fail with the reason Closed.
func (r *Runner) Close() {
	r = r.orEmpty()
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	var stopping sync.WaitGroup
	for _, s := range r.active() {
		stopping.Go(s.stop)
	}
	stopping.Wait()
}

func (r *Runner) active() []*supervisor {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.supervisors)
}

// add records a supervisor for Close and Status. It returns false after Close.
func (r *Runner) add(s *supervisor) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.supervisors = append(r.supervisors, s)
	}
	return !r.closed
}

func (r *Runner) remove(s *supervisor) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.supervisors = slices.DeleteFunc(r.supervisors, func(other *supervisor) bool { return other == s })
}
