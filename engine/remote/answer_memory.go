package remote

import (
	"context"
	"sync"
)

const (
	// teamAnswerMemory is the memory that the calls of one team share. One call at a time may exceed it, up to the
	// bounds of its own answers. So calls that each hold a part cannot wait for each other.
	teamAnswerMemory = 32 << 20
	// smallAnswer is the memory of a call that does not count, so that small answers never wait.
	smallAnswer = 32 << 10
)

// answerBudget counts the memory of a team's calls. A rate cannot bound it, because a server may stop just before
// the end of each answer. The node's memory for responses cannot either: drivers read in goroutines of their own, and a
// request that holds some of that memory cannot wait for more.
type answerBudget struct {
	mu        sync.Mutex
	freed     sync.Cond
	used      int
	exceeding *AnswerMemory // nil while used is within teamAnswerMemory
}

func newAnswerBudget() *answerBudget {
	b := new(answerBudget)
	b.freed.L = &b.mu
	return b
}

// AnswerMemory is the memory of one call of a team. It is safe for concurrent use. A nil one has no limit.
type AnswerMemory struct {
	budget *answerBudget
	call   context.Context
	size   int // budget.mu guards it
}

// NewAnswerMemory returns the memory of a call, which counts until ctx ends. It is nil in the root namespace.
func (o *Outside) NewAnswerMemory(ctx context.Context) *AnswerMemory {
	if o == nil || o.answers == nil {
		return nil
	}
	return o.answers.open(ctx)
}

func (b *answerBudget) open(ctx context.Context) *AnswerMemory {
	m := &AnswerMemory{budget: b, call: ctx}
	context.AfterFunc(ctx, m.release)
	return m
}

// Grow waits until the call may hold n more bytes. It fails if the call ends first.
func (m *AnswerMemory) Grow(n int) error {
	if m == nil {
		return nil
	}
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	for m.call.Err() == nil && !m.growLocked(n) {
		m.budget.freed.Wait()
	}
	return m.call.Err()
}

// tryGrow is Grow without the wait.
func (m *AnswerMemory) tryGrow(n int) bool {
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	return m.call.Err() == nil && m.growLocked(n)
}

func (m *AnswerMemory) growLocked(n int) bool {
	b, more := m.budget, countedPart(m.size+n)-countedPart(m.size)
	if more > 0 && b.used+more > teamAnswerMemory {
		if b.exceeding != nil && b.exceeding != m {
			return false
		}
		b.exceeding = m
	}
	b.used += more
	m.size += n
	return true
}

// release also wakes a Grow of m whose call has ended.
func (m *AnswerMemory) release() {
	b := m.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= countedPart(m.size)
	m.size = 0
	if b.used <= teamAnswerMemory {
		b.exceeding = nil
	}
	b.freed.Broadcast()
}

func countedPart(size int) int { return max(0, size-smallAnswer) }
