package lease

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/token"
)

// row is an active lease of the n-th token.
func row(id string, n byte) Lease {
	return Lease{ID: id, Owner: token.Hash{n}, Mount: "m", State: Active, Lifetime: Lifetime{Issued: 1, Expires: 100, TTL: 99, MaxTTL: 99}}
}

func (t *Table) addBelowVersion10(l Lease) error {
	if err := t.CheckEarlierBounds(&l); err != nil {
		return err
	}
	return t.Add(l)
}

// TestEarlierBounds checks that rows are refused at each bound, and that existing rows can still be
// revoked.
func TestEarlierBounds(t *testing.T) {
	t.Parallel()
	var b Table
	for i := range earlierIntents {
		l := row(fmt.Sprintf("m/%d", i), byte(i%7+1))
		l.State, l.Until = Intended, 50
		if err := b.addBelowVersion10(l); err != nil {
			t.Fatal(err)
		}
	}
	l := row("m/more", 1)
	l.State, l.Until = Intended, 50
	if err := b.addBelowVersion10(l); !errors.Is(err, ErrFull) {
		t.Errorf("one intent more: %v, want ErrFull", err)
	}
	b.Reclaim(50, earlierIntents)
	if err := b.addBelowVersion10(l); err != nil {
		t.Errorf("after the intents are over: %v", err)
	}
	if got := b.RevocationCounts(); got.Pending != earlierIntents {
		t.Errorf("%+v, want %d pending", got, earlierIntents)
	}

	var many Table
	if err := many.addBelowVersion10(row("m/1", 1)); err != nil {
		t.Fatal(err)
	}
	many.usage.byOwner[1] = earlierOwned // without adding that many
	if err := many.addBelowVersion10(row("m/more", 1)); !errors.Is(err, ErrTooMany) {
		t.Errorf("one lease more of a token: %v, want ErrTooMany", err)
	}
	if err := many.addBelowVersion10(row("m/other", 2)); err != nil {
		t.Errorf("another token's: %v", err)
	}

	var big Table
	data := make([]byte, EarlierData)
	n := 0
	for ; ; n++ {
		l := row(fmt.Sprintf("m/%d", n), byte(n%250+1))
		l.Data = data // shared, so that the test needs no gigabyte
		if err := big.addBelowVersion10(l); err != nil {
			if !errors.Is(err, ErrFull) {
				t.Fatal(err)
			}
			break
		}
	}
	if big.usage.bytes > earlierBytes || big.usage.bytes < earlierBytes-EarlierData-2*overhead {
		t.Errorf("full with %d bytes in %d leases", big.usage.bytes, n)
	}
}

// TestFrozenIsImmutable checks that later changes do not affect a Frozen.
func TestFrozenIsImmutable(t *testing.T) {
	t.Parallel()
	var b Table
	for i := range 10 {
		if err := b.Add(row(fmt.Sprintf("m/%d", i), 1)); err != nil {
			t.Fatal(err)
		}
	}
	frozen := b.Freeze()
	b.OwnerRemoved(token.Hash{1})
	b.Reclaim(1, 5)
	b.RevokePrefix("m/", true)
	b.Reclaim(1, 100)
	for !b.Pending() && b.Len() > 0 {
		b.Due(1, func(l *Lease) bool { return !b.Finish(l.ID, l.Revocation.Turn) })
	}
	n := 0
	if err := frozen.Leases(func(l *Lease) error {
		n++
		if l.State != Active {
			return fmt.Errorf("%s is in state %d", l.ID, l.State)
		}
		return nil
	}); err != nil || n != 10 || len(frozen.RemovedOwners()) != 0 || len(frozen.PrefixRevocations()) != 0 {
		t.Errorf("the frozen copy has %d leases, %v, %v, %v", n, err, frozen.RemovedOwners(), frozen.PrefixRevocations())
	}
	if err := b.Check(1); err != nil || b.Len() != 0 {
		t.Errorf("%d rows left, %v", b.Len(), err)
	}
}

// TestCheckDetectsDamage checks that Check detects missing and surplus index entries and wrong
// counters.
func TestCheckDetectsDamage(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(b *Table, l *Lease){
		"no deadline":  func(b *Table, l *Lease) { removeEntry(&b.due, l.dueKey()) },
		"no owner":     func(b *Table, l *Lease) { removeEntry(&b.owners, string(l.Owner[:])) },
		"not owned":    func(b *Table, l *Lease) { removeEntry(&b.owned, l.ownedKey()) },
		"in the queue": func(b *Table, l *Lease) { putEntry(&b.queue, l.queueKey(), l.ID) },
		"no row":       func(b *Table, l *Lease) { removeEntry(&b.rows, l.ID) },
		"bytes":        func(b *Table, _ *Lease) { b.usage.bytes++ },
		"revocations":  func(b *Table, _ *Lease) { b.usage.revocations.Parked++ },
		"mounts":       func(b *Table, _ *Lease) { b.usage.byMount["m"]++ },
		"counts":       func(b *Table, _ *Lease) { b.usage.byOwner[1]++ },
		"numbers":      func(b *Table, _ *Lease) { b.next.Seq = 0 },
	} {
		var b Table
		if err := errors.Join(b.Add(row("m/1", 1)), b.Check(1)); err != nil {
			t.Fatal(err)
		}
		l, _ := b.Row("m/1")
		if damage(&b, l); b.Check(1) == nil {
			t.Errorf("%s: Check finds nothing", name)
		}
	}
}

func TestBackoffAndTruncateError(t *testing.T) {
	t.Parallel()
	for failures, want := range map[uint32]time.Duration{0: time.Second, 3: 8 * time.Second, 9: 512 * time.Second, 10: 10 * time.Minute, 1 << 31: 10 * time.Minute} {
		if got := Backoff(failures, 10*time.Minute); got != want {
			t.Errorf("after %d failures %s, want %s", failures, got, want)
		}
	}
	if got := truncateError("é\xff" + strings.Repeat("é", MaxError)); len(got) > MaxError || !utf8.ValidString(got) || !strings.HasPrefix(got, "é?") {
		t.Errorf("truncateError to %d bytes: %q…", len(got), got[:4])
	}
}
