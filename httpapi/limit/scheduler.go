package limit

import (
	"container/list"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/internal/fairqueue"
)

// Scheduler shares the processors of a node. Its accounts form a tree: the node has one account for each team, class
// of traffic and kind of work, and the holders of an account take turns. The root namespace counts as a team.
//
//   - A caller that is alone gets all processors, and all but one for long work.
//   - While another caller is present, jobs leave one processor free, and brief and public work rests.
//   - A free processor goes to the account that has the fewest for its weight.
//   - An account without a processor gets one from the reserve, so that it need not wait for the long jobs of others.
type Scheduler struct {
	processors int
	clock      Clock

	mu       sync.Mutex
	callers  presence[ClientID]
	teams    presence[namespace.ID]
	accounts map[accountID]*account
	sweepAt  int       // the number of accounts at which the idle ones are dropped
	waiting  list.List // of the *account with a queue; the front has waited longest
	running  int
	stopWake func() bool // cancels the next dispatch by the clock
}

// Job is a piece of work that asks for a processor.
type Job struct {
	Work    engine.Work
	Team    NamespaceRate // zero for the root namespace
	Traffic Traffic
	Holder  ClientID
	Caller  ClientID // as in NoteRequest
	// Resumes starts the job at once. It marks a request that has had its turn, and is past its gates.
	Resumes bool
}

type accountID struct {
	teamTraffic
	work engine.Work
}

type account struct {
	accountID
	weight  int
	running int
	rested  time.Duration // the end of the rests that the account owes
	queue   fairqueue.Queue[*Turn]
	elem    *list.Element // in Scheduler.waiting
}

const (
	// restFactor is the multiple of its length for which a brief or public turn counts. Most of the cost of a request
	// lies outside of its turn: the connection, the audit writer, the garbage, and the log on the other nodes.
	restFactor = 4
	// restCredit is how many rests an account may owe, so that a short burst has none.
	restCredit = time.Second

	never = time.Duration(math.MaxInt64)
)

// NewScheduler returns the Scheduler of a node.
func NewScheduler(processors int, clock Clock) *Scheduler {
	return &Scheduler{
		processors: processors, clock: clock, accounts: map[accountID]*account{}, stopWake: func() bool { return false },
	}
}

// NoteRequest makes a caller present. The caller is a token, or the network of a stranger.
func (s *Scheduler) NoteRequest(team namespace.ID, caller ClientID) {
	now := s.clock.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.teams.note(team, now)
	s.callers.note(caller, now)
}

// NeedsTurns reports whether even the ordinary requests of a team are brief work. A team's configuration decides what
// they cost, so they are, unless the team's weight gives it the whole node anyway.
func (s *Scheduler) NeedsTurns(team NamespaceRate) bool {
	return team.ID != "" && team.weight() < restFactor*s.processors
}

// Take starts a job, or queues it. The caller must end the turn in both cases.
func (s *Scheduler) Take(job Job) *Turn {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Now()
	a := s.accountOf(job, now)
	t := &Turn{Job: job, scheduler: s, account: a}
	if job.Resumes || (a.elem == nil && s.earliestStart(t) <= now) {
		t.start(now)
		return t
	}
	t.contended = now < s.aloneFrom(&job)
	t.started, t.waiter = make(chan struct{}), a.queue.Push(job.Holder, t)
	if a.elem == nil {
		a.elem = s.waiting.PushBack(a)
		s.dispatch(now)
	}
	return t
}

func (s *Scheduler) accountOf(job Job, now time.Duration) *account {
	id := accountID{teamTraffic{job.Team.ID, job.Traffic}, job.Work}
	a := s.accounts[id]
	if a == nil {
		if len(s.accounts) >= s.sweepAt {
			maps.DeleteFunc(s.accounts, func(_ accountID, a *account) bool {
				return a.running == 0 && a.elem == nil && a.rested <= now
			})
			s.sweepAt = max(minSweep, 2*len(s.accounts))
		}
		a = &account{accountID: id}
		s.accounts[id] = a
	}
	a.weight = job.Team.weight()
	return a
}

// aloneFrom returns the time from which the caller of a job has the node for itself. The requests of a team do not
// make room for each other, and neither do the ordinary ones of the root namespace.
func (s *Scheduler) aloneFrom(job *Job) time.Duration {
	otherTeams := s.teams.othersUntil(job.Team.ID)
	if job.Work == engine.BriefWork && job.Team.ID != "" {
		return otherTeams
	}
	return max(otherTeams, s.callers.othersUntil(job.Caller))
}

// earliestStart returns when t may start, if no other turn begins or ends until then.
func (s *Scheduler) earliestStart(t *Turn) time.Duration {
	switch free := s.processors - s.running; {
	case free > 1 || s.hasReserve(t.account):
		return min(t.account.rested-restCredit, s.aloneFrom(&t.Job))
	case free == 1 && t.Work != engine.LongWork: // nothing could interrupt it for a newcomer
		return s.aloneFrom(&t.Job)
	}
	return never
}

// hasReserve reports whether an account may start a job although no processor is free. There can be any number of
// teams, so their costly jobs together get only as many reserves as there are processors.
func (s *Scheduler) hasReserve(a *account) bool {
	if a.work == engine.BriefWork {
		return a.running < a.weight
	}
	return a.running == 0 && (a.team == "" || s.running < 2*s.processors)
}

// dispatch starts all jobs that may start, and sets the clock for the others.
func (s *Scheduler) dispatch(now time.Duration) {
	s.stopWake()
	for {
		a, wake := s.nextAccount(now)
		if a == nil {
			if wake != never {
				s.stopWake = s.clock.AfterFunc(wake-now, s.wake)
			}
			return
		}
		s.waiting.MoveToBack(a.elem)
		t := a.queue.Pop()
		s.dropEmptyQueue(a)
		t.start(now)
		close(t.started)
	}
}

// nextAccount returns the account whose job starts now, or else the time at which one may.
func (s *Scheduler) nextAccount(now time.Duration) (next *account, wake time.Duration) {
	wake = never
	for e := s.waiting.Front(); e != nil; e = e.Next() {
		a := e.Value.(*account)
		if at := s.earliestStart(a.queue.Next().Value); at > now {
			wake = min(wake, at)
		} else if next == nil || a.running*next.weight < next.running*a.weight {
			next = a
		}
	}
	return next, wake
}

func (s *Scheduler) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dispatch(s.clock.Now())
}

func (s *Scheduler) dropEmptyQueue(a *account) {
	if a.queue.Len() == 0 {
		s.waiting.Remove(a.elem)
		a.elem = nil
	}
}

// addRest makes an account pay for work of that length since began. Password hashes and keys only compute, and so
// need no rest.
func (s *Scheduler) addRest(t *Turn, began, length time.Duration) {
	a := t.account
	onlyComputes := a.work == engine.ShortWork || a.work == engine.LongWork
	if onlyComputes || a.traffic == SudoTraffic || s.aloneFrom(&t.Job) <= s.clock.Now() {
		return
	}
	share := time.Duration(a.weight * max(1, s.processors-1))
	a.rested = max(a.rested, began) + restFactor*length/share
}
