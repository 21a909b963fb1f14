package lease

import (
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/token"
)

// Revoke turns an intent or a lease into a revocation that is due immediately. It has no effect on
// a revocation.
func (b *Table) Revoke(l *Lease, at token.Instant, forced bool) {
	if l.State == Revoking {
		return
	}
	after := *l
	b.next.Turn++
	after.State, after.Until, after.OwnerRemoved = Revoking, 0, false
	after.Revocation = Revocation{Turn: b.next.Turn, Since: at, Next: at, Forced: forced}
	b.requeue(l, &after)
}

// Finish deletes a revocation after its resource was removed. It returns false if there is no
// revocation with that ID and turn.
func (b *Table) Finish(id string, turn uint64) bool {
	l, ok := b.revocation(id, turn)
	if ok {
		b.requeue(l, nil)
	}
	return ok
}

// revocation finds a revocation by ID and turn.
func (b *Table) revocation(id string, turn uint64) (*Lease, bool) {
	l, ok := b.rows.get(id)
	return l, ok && l.State == Revoking && l.Revocation.Turn == turn
}

// Fail records a failed attempt and the time of the next one. attempt is the number of earlier
// failures, so that a repeated report counts once. A forced revocation is deleted instead.
func (b *Table) Fail(id string, turn uint64, attempt uint32, why string, next token.Instant, park bool) bool {
	l, ok := b.revocation(id, turn)
	if !ok || l.Revocation.Attempts != attempt {
		return false
	}
	if l.Revocation.Forced {
		b.requeue(l, nil)
		return true
	}
	after := *l
	r := &after.Revocation
	r.Attempts, r.Error, r.Next, r.Parked = attempt+1, truncateError(why), next, park
	b.requeue(l, &after)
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
func (b *Table) RetryNow(l *Lease, at token.Instant, forced bool) {
	after := *l
	r := &after.Revocation
	if r.Parked {
		r.Parked, r.Attempts = false, 0
	}
	r.Next, r.Forced = at, r.Forced || forced
	b.requeue(l, &after)
}

// requeue replaces the row old with the revocation l, or deletes it if l is nil. It keeps the first
// revocation of the resource in the queue of the mount.
func (b *Table) requeue(old, l *Lease) {
	line := old.resourceKey()
	before := b.queueHead(line)
	if old.State == Revoking && (line == "" || before == old) {
		b.queue.remove(old.queueKey())
	}
	b.removeRow(old)
	if l != nil {
		b.insertRow(l)
	}
	switch after := b.queueHead(line); {
	case line == "":
		if l != nil && !l.Revocation.Parked {
			b.queue.put(l.queueKey(), l.ID)
		}
	case after != before:
		if before != nil && before != old {
			b.queue.remove(before.queueKey())
		}
		if after != nil {
			b.queue.put(after.queueKey(), after.ID)
		}
	}
}

// queueHead returns the first revocation of a resource, nil if there is none.
func (b *Table) queueHead(line string) (head *Lease) {
	if line == "" {
		return nil
	}
	b.resourceQueues.walk(line, "", func(_, id string) bool {
		head, _ = b.rows.get(id)
		return false
	})
	return head
}

// Due yields the due revocations of each mount in their order. If yield returns false, Due
// continues with the next mount, so that the backlog of one mount does not delay the others.
func (b *Table) Due(now token.Instant, yield func(*Lease) bool) {
	for _, mount := range slices.Sorted(maps.Keys(b.mounts)) {
		b.queue.walk(mount+"\x00", "", func(_, id string) bool {
			l, _ := b.rows.get(id)
			return l.Revocation.Next <= now && yield(l)
		})
	}
}

// Backoff returns the delay after a number of failures: one second, doubled for each failure, up to
// most.
func Backoff(failures uint32, most time.Duration) time.Duration {
	return min(most, time.Second<<min(failures, 20))
}

// RevocationCounts counts revocations.
type RevocationCounts struct {
	Pending  int // not tried yet
	Retrying int // failed, and will be retried
	Parked   int // failed, and retried only on request
}

// RevocationCounts returns how many revocations there are.
func (b *Table) RevocationCounts() RevocationCounts { return b.revocationCounts }

// count adds n to the counter that applies to l.
func (t *RevocationCounts) count(l *Lease, n int) {
	switch {
	case l.State != Revoking:
	case l.Revocation.Parked:
		t.Parked += n
	case l.Revocation.Attempts > 0:
		t.Retrying += n
	default:
		t.Pending += n
	}
}

// Revocations yields the rows that are Revoking and come after an ID, in the order of IDs.
func (b *Table) Revocations(after string, yield func(*Lease) bool) {
	b.rows.walk("", after, func(_ string, l *Lease) bool { return l.State != Revoking || yield(l) })
}
