package cluster

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// deadlineResolution is the time within which deadlines share an entry.
	deadlineResolution = time.Second
	// maxDeadlines bounds a deadlineSet. For the deadlines beyond it, the log gets an entry in each
	// overflowInterval.
	maxDeadlines     = 8192
	overflowInterval = time.Minute
	// scanInterval is the shortest pause between two searches for stored deadlines. The pause is also
	// scanPauseFactor times as long as the last search.
	scanInterval    = 5 * time.Second
	scanPauseFactor = 1000
)

// deadlineSet holds deadlines that cause no entry by themselves, such as those of batch tokens.
type deadlineSet struct {
	earlier chan struct{} // signals a new first deadline

	mu       sync.Mutex
	sorted   []token.Instant // the latest deadline of each deadlineResolution
	overflow token.Instant   // the latest deadline that did not fit
}

func newDeadlineSet() *deadlineSet { return &deadlineSet{earlier: make(chan struct{}, 1)} }

func (s *deadlineSet) add(deadline token.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	const step = token.Instant(deadlineResolution)
	i, _ := slices.BinarySearch(s.sorted, deadline/step*step)
	if i < len(s.sorted) && s.sorted[i]/step == deadline/step {
		s.sorted[i] = max(s.sorted[i], deadline)
		return
	}
	if s.sorted = slices.Insert(s.sorted, i, deadline); len(s.sorted) > maxDeadlines {
		s.sorted, s.overflow = s.sorted[:maxDeadlines], max(s.overflow, s.sorted[maxDeadlines])
	}
	if i == 0 {
		select {
		case s.earlier <- struct{}{}:
		default:
		}
	}
}

// next drops the deadlines up to the last stamp of the log. It returns when the log needs an entry, or 0.
func (s *deadlineSet) next(logged token.Instant) (due token.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	passed, _ := slices.BinarySearch(s.sorted, logged+1)
	if s.sorted = s.sorted[passed:]; len(s.sorted) > 0 {
		due = s.sorted[0]
	}
	if s.overflow > logged {
		due = policy.Earlier(due, min(s.overflow, logged.Add(overflowInterval)))
	}
	return due
}

// NoteDeadline makes sure that the log gets an entry soon after a deadline, which may have passed. A
// credential with that deadline then stays ended if the cluster restarts with slow clocks. 0 means never.
func (n *Node) NoteDeadline(deadline token.Instant) {
	if deadline > 0 {
		n.deadlines.add(deadline)
	}
}

// stampDeadlines serves NoteDeadline until the node closes. It adds no entry if others do.
func (n *Node) stampDeadlines() {
	for ctx := n.tasks.Context(); ctx.Err() == nil; {
		var logged token.Instant
		n.replica.View(func(m *fsm.Machine) { logged = m.Now(0) })
		due := n.deadlines.next(logged)
		wait := timeUntil(due, token.InstantOf(n.Now()))
		if wait == 0 {
			n.stamp(ctx)
			task.Sleep(ctx, deadlineResolution)
			continue
		}
		if due != 0 {
			wait = min(wait, deadlineResolution) // cluster time may leap
		}
		select {
		case <-time.After(wait):
		case <-n.deadlines.earlier:
		case <-ctx.Done():
		}
	}
}

// scanDeadlines notes the stored deadlines while this node leads. The node that has set a deadline notes
// it at once, but forgets it in a restart.
func (n *Node) scanDeadlines() {
	var scanned uint64
	for ctx := n.tasks.Context(); ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(scanInterval)) {
		var index uint64
		n.replica.View(func(m *fsm.Machine) { index = m.Index() })
		methods := n.backup.Layouts().Methods
		if _, err := n.raft.Leading(); err != nil || index == scanned || methods == nil {
			continue
		}
		begin := time.Now()
		n.noteStoredDeadlines(methods)
		scanned = index
		task.Sleep(ctx, scanPauseFactor*time.Since(begin))
	}
}

// noteStoredDeadlines notes the ends of secret IDs and of the rules of policies.
func (n *Node) noteStoredDeadlines(methods map[string]storage.Layout) {
	type folder struct {
		storage.Object
		store storage.Store
	}
	var folders []folder
	var policies []policy.Policy
	var logged token.Instant
	n.replica.View(func(m *fsm.Machine) {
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
			n.NoteDeadline(deadline)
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
			return n.tasks.Context().Err() == nil
		})
	}
}
