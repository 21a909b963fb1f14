package expiry

import (
	"context"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// scanInterval is the shortest pause between two searches for stored deadlines. The pause also
	// lasts at least scanPauseFactor times as long as the last search.
	scanInterval    = 5 * time.Second
	scanPauseFactor = 1000
)

// StamperConfig holds the dependencies of a Stamper.
type StamperConfig struct {
	Tasks   *task.Group
	Replica *replica.Replica
	Raft    *localraft.Handle
	Now     func() time.Time // cluster time
	// Stamp records the present time in the log.
	Stamp func(context.Context)
	// Layouts describes the storage of the engines.
	Layouts func() storage.Layouts
}

// Stamper gives the log an entry after each deadline for which the Expirer proposes none. It is
// safe for concurrent use.
type Stamper struct {
	cfg       StamperConfig
	deadlines *deadlineSet
}

// NewStamper returns a Stamper without deadlines.
func NewStamper(cfg StamperConfig) *Stamper { return &Stamper{cfg: cfg, deadlines: newDeadlineSet()} }

// NoteDeadline adds a deadline, which may have passed. 0 means never.
func (s *Stamper) NoteDeadline(deadline token.Instant) {
	if deadline > 0 {
		s.deadlines.add(deadline)
	}
}

// Run proposes an entry after each noted deadline, until the node closes. It proposes nothing if
// the log already has an entry from after the deadline.
func (s *Stamper) Run() {
	for ctx := s.cfg.Tasks.Context(); ctx.Err() == nil; {
		var logged token.Instant
		s.cfg.Replica.View(func(m *fsm.Machine) { logged = m.Now(0) })
		due := s.deadlines.next(logged)
		wait := timeUntil(due, token.InstantOf(s.cfg.Now()))
		if wait == 0 {
			s.cfg.Stamp(ctx)
			task.Sleep(ctx, deadlineResolution)
			continue
		}
		if due != 0 {
			wait = min(wait, deadlineResolution) // cluster time may leap
		}
		select {
		case <-time.After(wait):
		case <-s.deadlines.earlier:
		case <-ctx.Done():
		}
	}
}

// Scan periodically searches the state for deadlines and notes them, while this node leads. The
// search is needed because the node that sets a deadline notes it only in memory, and forgets it in
// a restart.
func (s *Stamper) Scan() {
	var scanned uint64
	for ctx := s.cfg.Tasks.Context(); ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(scanInterval)) {
		var index uint64
		s.cfg.Replica.View(func(m *fsm.Machine) { index = m.Index() })
		methods := s.cfg.Layouts().Methods
		if _, err := s.cfg.Raft.Leading(); err != nil || index == scanned || methods == nil {
			continue
		}
		begin := time.Now()
		s.noteStoredDeadlines(methods)
		scanned = index
		task.Sleep(ctx, scanPauseFactor*time.Since(begin))
	}
}

// noteStoredDeadlines notes the ends of secret IDs and of the rules of policies.
func (s *Stamper) noteStoredDeadlines(methods map[string]storage.Layout) {
	type folder struct {
		storage.Object
		store storage.Store
	}
	var folders []folder
	var policies []policy.Policy
	var logged token.Instant
	s.cfg.Replica.View(func(m *fsm.Machine) {
		logged, policies = m.Now(0), m.Rules().Policies()
		for _, mt := range m.MountTable().All() {
			for _, o := range methods[mt.Type].Objects {
				if o.SecretID != nil && mt.Auth() {
					folders = append(folders, folder{o, m.MountTable().Storage(mt.UUID)})
				}
			}
		}
	})
	note := func(deadline token.Instant) {
		if deadline > logged {
			s.NoteDeadline(deadline)
		}
	}
	for _, p := range policies {
		for i := range p.Rules {
			note(p.Rules[i].Expiration)
		}
	}
	for _, f := range folders {
		f.store.Walk(f.Prefix, func(key string, e storage.Entry) bool {
			note(f.SecretID(strings.TrimPrefix(key, f.Prefix), e.Value).Expires)
			return s.cfg.Tasks.Context().Err() == nil
		})
	}
}
