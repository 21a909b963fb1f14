package lease

import (
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Revoke turns an intent or a lease into a revocation that is due immediately, unless the lease is
// Inherited. It has no effect on a revocation.
func (t *Table) Revoke(l *Lease, at token.Instant, forced bool) {
	if l.State == Revoking {
		return
	}
	after := *l
	t.next.Turn++
	after.State, after.Until, after.OwnerRemoved = Revoking, 0, false
	after.Revocation = Revocation{Turn: t.next.Turn, Since: at, Next: at, Forced: forced}
	after.holdIfInherited(at)
	t.requeue(l, &after)
}

// Finish deletes a revocation after its resource was removed. It returns false if there is no
// revocation with that ID and turn.
func (t *Table) Finish(id string, turn uint64) bool {
	l, ok := t.revocation(id, turn)
	if ok {
		t.requeue(l, nil)
	}
	return ok
}

// revocation finds a revocation by ID and turn.
func (t *Table) revocation(id string, turn uint64) (*Lease, bool) {
	l, ok := ordered.Get(t.rows, id)
	return l, ok && l.State == Revoking && l.Revocation.Turn == turn
}

// Fail records a failed attempt and the time of the next one. attempt is the number of earlier
// failures, so that a repeated report counts once. A forced revocation is deleted instead.
func (t *Table) Fail(id string, turn uint64, attempt uint32, why string, next token.Instant, park bool) bool {
	l, ok := t.revocation(id, turn)
	if !ok || l.Revocation.Attempts != attempt {
		return false
	}
	if l.Revocation.Forced {
		t.requeue(l, nil)
		return true
	}
	after := *l
	r := &after.Revocation
	r.Attempts, r.Error, r.Next, r.Parked = attempt+1, truncateError(why), next, park
	t.requeue(l, &after)
	return true
}

// truncateError cuts a text to MaxError bytes, and makes it valid UTF-8.
func truncateError(s string) string {
	s = strings.ToValidUTF8(s, "?")
	for len(s) > MaxError {
		_, n := utf8.DecodeLastRuneInString(s)
		s = s[:len(s)-n]
	}
	return s
}

// RetryNow makes a revocation due immediately, even if it is parked.
func (t *Table) RetryNow(l *Lease, at token.Instant, forced bool) {
	after := *l
	r := &after.Revocation
	if r.Parked {
		r.Parked, r.Attempts = false, 0
	}
	r.Next, r.Forced = at, r.Forced || forced
	t.requeue(l, &after)
}

// requeue replaces the row old with the revocation l, or deletes it if l is nil. The mount's queue
// holds only the first revocation of each resource.
func (t *Table) requeue(old, l *Lease) {
	t.OnChange.notify(old, l)
	resource := old.resourceKey()
	before := t.queueHead(resource)
	if old.State == Revoking && (resource == "" || before == old) {
		removeEntry(&t.queue, old.queueKey())
	}
	t.removeRow(old)
	if l != nil {
		t.insertRow(l)
	}
	switch after := t.queueHead(resource); {
	case resource == "":
		if l != nil && !l.Revocation.Parked {
			putEntry(&t.queue, l.queueKey(), l.ID)
		}
	case after != before:
		if before != nil && before != old {
			removeEntry(&t.queue, before.queueKey())
		}
		if after != nil {
			putEntry(&t.queue, after.queueKey(), after.ID)
		}
	}
}

// queueHead returns the first revocation of a resource, nil if there is none.
func (t *Table) queueHead(resource string) (head *Lease) {
	if resource == "" {
		return nil
	}
	walkPrefix(t.resourceQueues, resource, "", func(_, id string) bool {
		head, _ = ordered.Get(t.rows, id)
		return false
	})
	return head
}

// Due yields the due revocations of each mount in their order. If yield returns false, Due
// continues with the next mount, so that the backlog of one mount does not delay the others.
func (t *Table) Due(now token.Instant, yield func(*Lease) bool) {
	for _, mount := range slices.Sorted(maps.Keys(t.usage.byMount)) {
		walkPrefix(t.queue, mount+"\x00", "", func(_, id string) bool {
			l, _ := ordered.Get(t.rows, id)
			return l.Revocation.Next <= now && yield(l)
		})
	}
}

// Queued returns the row of a revocation that is in its mount's queue.
func (z *Frozen) Queued(id string) (*Lease, bool) {
	l, ok := z.Row(id)
	return l, ok && l.State == Revoking && ordered.At(z.queue, l.queueKey()) == id
}

// QueueChanges yields the ID of each queue entry and each parked revocation that only one of two copies has.
func (z *Frozen) QueueChanges(earlier *Frozen, yield func(id string)) {
	ordered.Diff(earlier.queue, z.queue, func(_, id string) { yield(id) })
	ordered.Diff(earlier.parked, z.parked, func(_, id string) { yield(id) })
}

// Backoff returns the delay after a number of failures: one second, doubled for each failure, up to
// most.
func Backoff(failures uint32, most time.Duration) time.Duration {
	return min(most, time.Second<<min(failures, 20))
}
