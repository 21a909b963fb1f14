package leases_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestALeapRemovesNoCertificateFromItsRevocationList(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	tickAfter := func(a fsmtest.Authority, d time.Duration) {
		a.At = a.At.Add(d)
		a.MustApply(&core.Tick{})
	}
	setOffset := func(a fsmtest.Authority, offset time.Duration) {
		a.At = a.At.Add(time.Second)
		a.MustApply(&core.BeginEra{Era: token.Era{From: a.At, Offset: offset}})
	}
	for name, leap := range map[string]func(a fsmtest.Authority) (offset time.Duration){
		"once": func(a fsmtest.Authority) time.Duration {
			tickAfter(a, year)
			return year
		},
		"twice": func(a fsmtest.Authority) time.Duration {
			tickAfter(a, year)
			tickAfter(a, year)
			return 2 * year
		},
		"again after a correction": func(a fsmtest.Authority) time.Duration {
			tickAfter(a, year)
			setOffset(a, year)
			setOffset(a, 0)
			return year
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
			holder := a.CreateToken(a.Root, nil)
			a.MustApplyAll([]core.Command{
				a.IssueTied(holder, "tied"), a.Issue(a.Root, "good"), a.Issue(a.Root, "revoked"), a.Revoke("revoked"),
			})
			offset := leap(a)
			a.MustApply(&core.ExpireTokens{Limit: 10})
			a.SnapshotAndRestore()
			setOffset(a, offset)
			a.WantListed("revoked", "tied")
			a.WantRevoked(false, "good")

			tickAfter(a, leases.CertificatesOf(a.M).NextDeadline().Sub(a.At)) // their real end
			tickAfter(a, leases.CertificatesOf(a.M).NextDeadline().Sub(a.At))
			a.WantListed()
		})
	}
}

func TestRetentionKeepsOnlyEarlierCertificatesAndEnds(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	const day = 24 * time.Hour
	a.IssueMany(a.Root, 600) // more than one entry visits
	a.At = a.At.Add(2 * day)
	a.MustApply(a.Issue(a.Root, "later"))
	leap := a.At
	for _, want := range []struct {
		after time.Duration
		left  int
	}{{0, 601}, {day + time.Second, 600}, {30 * day, 88}, {30 * day, 0}} {
		a.At = max(a.At, leases.CertificatesOf(a.M).NextDeadline())
		a.MustApply(&core.Tick{})
		if left := leases.CertificatesOf(a.M).Table.Len(); left != want.left || a.At.Sub(leap).Round(time.Second) != want.after {
			t.Fatalf("got %d certificates after %v, want %d after %v", left, a.At.Sub(leap), want.left, want.after)
		}
	}
	if next := leases.CertificatesOf(a.M).NextDeadline(); next != 0 {
		t.Errorf("got the deadline %v, want none", next.Time())
	}
}
