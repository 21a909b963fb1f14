package leases_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

func TestCertificateReadsBackAfterASnapshot(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	c := a.IssueTied(a.Root, "\x00\xffa")
	c.Owner, c.Added[0].Certificate.CommonName = identity.ID{7}, "a"
	a.MustApply(c)
	a.SnapshotAndRestore()
	want := certificate.Row{
		Description: c.Added[0].Certificate, Mount: a.Mount.UUID, Stored: a.At, Path: c.Path, Accessor: "root",
		Owner: c.Owner, Holder: 1,
	}
	if got, _ := leases.CertificatesOf(a.M).Find(a.Mount.UUID, "\x00\xffa", a.At); !reflect.DeepEqual(got.Row, want) {
		t.Errorf("got %+v, want %+v", got.Row, want)
	}
}

func TestTiedCertificateEndsWithItsToken(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(a fsmtest.Authority, top, holder token.Hash) core.Command{
		"the token": func(a fsmtest.Authority, _, holder token.Hash) core.Command {
			return &core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: holder}}
		},
		"the token alone": func(a fsmtest.Authority, _, holder token.Hash) core.Command {
			return &core.RevokeOrphan{Caller: a.As(a.Root), Target: core.Target{Token: holder}}
		},
		"its tree": func(a fsmtest.Authority, top, _ token.Hash) core.Command {
			return &core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: top}}
		},
		"a path": func(a fsmtest.Authority, _, _ token.Hash) core.Command {
			return &core.RevokePrefix{Caller: a.As(a.Root), Prefix: "auth/staff"}
		},
		"a filter": func(a fsmtest.Authority, _, _ token.Hash) core.Command {
			return &search.RevokeByFilter{Caller: a.As(a.Root), Filter: `path != "auth/token/root"`, Dialect: a.M.FilterDialect()}
		},
		"a person": func(a fsmtest.Authority, top, _ token.Hash) core.Command {
			id, _ := identity.ParseID(fsmtest.MustLookup(a.Fixture, top).Login.Entity)
			return &entity.Offboard{Caller: a.As(a.Root), Entity: id}
		},
		"its entity": func(a fsmtest.Authority, top, _ token.Hash) core.Command {
			id, _ := identity.ParseID(fsmtest.MustLookup(a.Fixture, top).Login.Entity)
			return &entity.DeleteEntities{Caller: a.As(a.Root), IDs: []identity.ID{id}}
		},
		"the login method": func(a fsmtest.Authority, _, _ token.Hash) core.Command {
			return &core.DisableMount{Caller: a.As(a.Root), Path: "auth/staff/"}
		},
		"expiry": func(a fsmtest.Authority, _, _ token.Hash) core.Command {
			a.At = a.At.Add(2 * time.Hour)
			a.WantRevoked(true, "leased", "tied") // before any entry
			return &core.ExpireTokens{Limit: 10}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
			top, _ := a.LogIn(a.EnableAuthMount("staff"), "amy")
			holder := a.CreateToken(top, nil)
			a.MustApplyAll([]core.Command{
				a.IssueTied(holder, "tied"), a.IssueLeased(holder, "leased"), a.Issue(holder, "free"),
				a.IssueTied(a.Root, "other"),
			})
			a.WantRevoked(false, "tied", "leased")
			a.MustApply(end(a, top, holder))
			a.WantRevoked(true, "tied", "leased")
			a.WantRevoked(false, "free", "other")
			a.WantListed("leased", "tied")
			if n := leases.Of(a.M).Table.Len(); n != 0 && name != "its entity" { // that token is only blocked
				t.Errorf("%d leases are left, want none", n)
			}
		})
	}
}

func TestTiedCertificateOutlivesOrphaningAndRotation(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	parent := a.CreateToken(a.Root, nil)
	holder := a.CreateToken(parent, nil)
	a.MustApply(a.IssueTied(holder, "a"))
	a.MustApply(&core.RevokeOrphan{Caller: a.As(a.Root), Target: core.Target{Token: parent}})
	a.MustApply(a.Rotation(holder, token.Hash{0xee}))
	a.WantRevoked(false, "a")
	a.MustApply(&core.RevokeKey{Caller: a.As(a.Root), Key: token.Hash{0xee}})
	a.WantListed("a")
}

func TestTokenWithTheSameHashRevivesNoCertificate(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewAuditedFixture(t))
	holder := a.CreateToken(a.Root, nil)
	a.IssueMany(holder, leases.CertificateStep+1)
	a.MustApply(&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: holder}})
	a.CreateToken(a.Root, func(r *token.Record) { r.Hash = holder })
	a.WantRevoked(true, fmt.Sprintf("%05d", leases.CertificateStep))
	a.MustApply(a.IssueTied(holder, "new"))
	a.WantRevoked(false, "new")
}

func TestCertificatesOfALargeTreeAreListedInSteps(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	holder := a.CreateToken(a.Root, nil)
	a.IssueMany(holder, leases.CertificateStep+10)
	a.MustApply(&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: holder}})
	first, last, revokedAt := a.List(), fmt.Sprintf("%05d", leases.CertificateStep+9), a.At
	if a.WantRevoked(true, last); first.Len() != leases.CertificateStep || !a.M.ReclaimPending() {
		t.Errorf("%d entries after the revocation, want %d and pending work", first.Len(), leases.CertificateStep)
	}
	a.SnapshotAndRestore()
	a.At = a.At.Add(time.Second)
	a.MustApply(&core.Tick{})
	if l := a.List(); l.Len() != leases.CertificateStep+10 || l.Version <= first.Version || a.M.ReclaimPending() {
		t.Errorf("%d entries at version %d, want all at a version above %d", l.Len(), l.Version, first.Version)
	}
	if c, _ := leases.CertificatesOf(a.M).Find(a.Mount.UUID, last, a.At); c.RevokedAt != revokedAt {
		t.Errorf("revoked at %d, want the time of the token's end, %d", c.RevokedAt, revokedAt)
	}
}

func TestCertificatesAreListedDuringAnAuditOutage(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewAuditedFixture(t))
	holder := a.CreateToken(a.Root, nil)
	a.MustApply(a.IssueTied(holder, "a"))
	a.MustApply(&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: holder}})
	a.WantRevoked(true, "a")
	dead, _ := leases.CertificatesOf(a.M).DeadHolders(a.At, token.Hash{}, 10)
	a.MustApply(&leases.EndLeases{Tokens: dead})
	a.WantListed("a")
}

func TestRevokingALeaseRevokesItsCertificate(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	a.MustApplyAll([]core.Command{a.IssueLeased(a.Root, "a"), a.IssueLeased(a.Root, "b"), a.IssueTied(a.Root, "c")})
	a.SnapshotAndRestore()
	a.MustApply(&leases.RevokeLease{Caller: a.As(a.Root), ID: "pki/issue/web/a"})
	a.WantListed("a")
	if r, _ := search.New(a.M.Freeze(), a.At).Preview(search.RevocationTargets{Prefixes: []string{"pki/issue"}}, a.Root); r.Certificates != 2 {
		t.Errorf("the preview counts %d certificates, want 2", r.Certificates)
	}
	a.MustApply(&core.RevokePrefix{Caller: a.As(a.Root), Prefix: "pki/issue"})
	a.WantListed("a", "b", "c")
	a.WantDue()
}

func TestExpiredCertificatesLeave(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	a.MustApplyAll([]core.Command{a.IssueTied(a.Root, "a"), a.IssueLeased(a.Root, "b"), a.Issue(a.Root, "c"), a.Revoke("c")})
	before := a.List().Version
	a.At = a.At.Add(24 * time.Hour)
	a.MustApply(&core.Tick{})
	a.WantRevoked(false, "a", "b") // NotAfter is inclusive, and the expiry of a lease is no revocation
	a.At = leases.CertificatesOf(a.M).NextDeadline()
	if _, found := leases.CertificatesOf(a.M).Find(a.Mount.UUID, "a", a.At); found {
		t.Error("an expired certificate is found")
	}
	a.MustApply(&core.Tick{})
	if a.WantListed(); leases.CertificatesOf(a.M).Table.Len() != 0 || a.List().Version <= before {
		t.Errorf("got %d certificates and the version %d, want no certificates and a version above %d", leases.CertificatesOf(a.M).Table.Len(), a.List().Version, before)
	}
}

func TestDisabledMountFreesItsCertificates(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	a.IssueMany(a.Root, leases.CertificateStep)
	a.MustApplyAll([]core.Command{a.IssueLeased(a.Root, "a"), a.Issue(a.Root, "free"), a.Revoke("00000")})
	a.MustApply(&core.DisableMount{Caller: a.As(a.Root), Path: "pki/"})
	a.SnapshotAndRestore()
	if page := search.New(a.M.Freeze(), a.At).Certificates(search.CertificateQuery{}, "", 10); page.Count != 0 {
		t.Errorf("a search finds %d certificates, want none", page.Count)
	}
	a.MustApply(&core.Tick{})
	if got, want := leases.CertificatesOf(a.M).Table.Len(), leases.CertificateStep+1; got != want || a.M.ReclaimPending() {
		t.Errorf("%d certificates are left, want the %d revoked ones and no pending work", got, want)
	}
	a.SnapshotAndRestore()
	a.At = leases.CertificatesOf(a.M).NextDeadline()
	a.MustApply(&core.Tick{})
	a.MustApply(&core.Tick{})
	if used := a.M.MemoryByArea()["certificates"]; used != 0 || ordered.Len(a.M.Mounts.Disabled) != 0 {
		t.Errorf("%d bytes and %d disabled mounts are left, want none", used, ordered.Len(a.M.Mounts.Disabled))
	}
}

func TestRefusedCertificateChangesNothing(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	a.MustApply(a.Issue(a.Root, "a"))
	dead := a.CreateToken(a.Root, nil)
	a.MustApply(&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: dead}})
	large, twice := a.Issue(a.Root, "b"), a.Issue(a.Root, "b")
	large.Added[0].Certificate.Bytes = make([]byte, certificate.MaxBytes)
	twice.Added = append(twice.Added, twice.Added...)
	for _, c := range []struct {
		code    core.Code
		text    string
		command *leases.ChangeCertificates
	}{
		{core.Invalid, "serial number 61", a.Issue(a.Root, "a")},
		{core.Invalid, "serial number 62", twice},
		{core.Invalid, "1048576 bytes", large},
		{core.Invalid, "needs an issuer", a.Issue(a.Root, "")},
		{core.Invalid, "batch token", a.IssueTied(token.Hash{}, "b")},
		{core.Invalid, "last use", a.IssueTied(a.CreateToken(a.Root, func(r *token.Record) { r.NumUses = 1 }), "b")},
		{core.Forbidden, "permission denied", a.IssueTied(dead, "b")},
	} {
		c.command.Step.Writes = []core.Write{{Kind: core.WritePut, Key: "k"}}
		a.WantRefused(c.code, c.text, c.command)
	}
	if a.WantStorage(a.Mount); leases.CertificatesOf(a.M).Table.Len() != 1 {
		t.Errorf("got %d certificates, want 1", leases.CertificatesOf(a.M).Table.Len())
	}
	old := fsmtest.Authority{Fixture: fsmtest.NewFixture(t)}
	old.Mount = old.EnableLeaseMount("pki/")
	old.WantRefused(core.Invalid, "cluster version 7", old.Issue(old.Root, "a"))
}

func TestSecondRevocationIsStale(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	unstored := a.Revoke("a")
	unstored.Revoked[0].Certificate = a.Describe("a")
	a.MustApply(unstored)
	a.WantListed("a")
	a.WantStale(a.Revoke("a"))
}

func TestOneRequesterCannotFillTheMemoryWithCertificates(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	a.MustApply(&core.PutMemoryBudget{Caller: a.As(a.Root), Bytes: 4 << 20})
	greedy, other := a.CreateToken(a.Root, nil), a.CreateToken(a.Root, nil)
	var r core.Result
	for i := 0; r.Code == 0; i++ {
		c := a.Issue(greedy, fmt.Sprint(i))
		c.Added[0].Certificate.Bytes = make([]byte, 60_000)
		r = a.Apply(c)
	}
	if percent := a.M.Memory().Percent(); r.Code != core.TooMany || percent > 55 {
		t.Errorf("refused with %d %q at %d%% of the budget, want TooMany at about half", r.Code, r.Message, percent)
	}
	a.MustApply(a.Issue(other, "other"))
	a.MustApply(a.Revoke("0"))
}

func TestManyTokensCannotFillTheMemoryWithCertificates(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	a.MustApply(&core.PutMemoryBudget{Caller: a.As(a.Root), Bytes: 4 << 20})
	serial := 0
	fill := func(account token.Accessor) (issued int) {
		for caller := a.CreateToken(a.Root, nil); ; issued++ {
			serial++
			c := a.Issue(caller, fmt.Sprint(serial))
			c.Account, c.Added[0].Certificate.Bytes = account, make([]byte, 60_000)
			if r := a.Apply(c); r.Code == core.TooMany {
				return issued
			} else if r.Code != 0 {
				t.Fatalf("refused with %d %q, want TooMany", r.Code, r.Message)
			}
		}
	}
	if first, second := fill("parent"), fill("parent"); first == 0 || second != 0 {
		t.Errorf("two children of one token got %d and %d certificates, want some and none", first, second)
	}
	for range 4 {
		fill("")
	}
	if percent := a.M.Memory().Percent(); percent < 50 || percent > 55 {
		t.Errorf("%d%% of the budget is used, want about half", percent)
	}
	a.WantRefused(core.TooMany, "", a.Issue(a.Root, "root"))
	issuer := a.Issue(a.Root, "issuer")
	issuer.Added[0].Certificate.Role = ""
	a.MustApply(issuer)
	verbatim := a.Issue(a.CreateToken(a.Root, nil), "verbatim")
	verbatim.Added[0].Certificate.Role = ""
	a.WantRefused(core.TooMany, "", verbatim)
	unstored := a.Revoke("unstored")
	unstored.Step.Caller, unstored.Revoked[0].Certificate = a.As(a.CreateToken(a.Root, nil)), a.Describe("unstored")
	a.MustApply(unstored)
}

func TestTiedCertificatesCountForQuotas(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	holder, n := a.CreateToken(a.Root, nil), quotacount.LeaseStep+5
	a.IssueMany(holder, n)
	// The recount takes two entries, and ties begin and end before and behind its cursor.
	a.MustApplyAll([]core.Command{
		a.LeaseQuota("q", quota.Selector{Mount: "pki/"}, n+1, 0), a.Revoke("00000"), a.Revoke(fmt.Sprintf("%05d", n-1)),
		a.IssueTied(holder, "0"), a.IssueTied(holder, "z"), a.IssueLeased(holder, "leased"),
	})
	a.MustApply(a.Issue(holder, "free"))
	wantCounter(a.Fixture, "q", n+1)
	a.WantRefused(core.TooMany, quotaExceeded, a.IssueTied(holder, "b"))
	a.MustApply(&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: holder}})
	wantCounter(a.Fixture, "q", 0)
}

func TestRestoreKeepsCertificatesAndRevocations(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	stays, returns := a.CreateToken(a.Root, nil), a.CreateToken(a.Root, nil)
	a.MustApplyAll([]core.Command{
		a.Issue(a.Root, "old, revoked"), a.IssueTied(returns, "old, token revoked"), a.IssueTied(stays, "old"),
		a.IssueLeased(stays, "old, lease revoked"),
	})
	backup := a.Clone()
	a.At = a.At.Add(time.Minute)
	lost := a.CreateToken(a.Root, nil)
	a.MustApplyAll([]core.Command{
		a.Issue(a.Root, "new, revoked"), a.Issue(lost, "new, free"), a.IssueTied(stays, "new"),
		a.IssueTied(lost, "new, token lost"), a.IssueLeased(stays, "new, lease lost"),
		a.Revoke("old, revoked"), a.Revoke("new, revoked"), &leases.RevokeLease{Caller: a.As(a.Root), ID: "pki/issue/web/old, lease revoked"},
		&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: returns}},
	})
	before := a.List().Version
	changes := a.Revive(backup, 10).Effects.Changes
	a.WantListed("new, lease lost", "new, revoked", "new, token lost", "old, lease revoked", "old, revoked", "old, token revoked")
	a.WantRevoked(false, "old", "new", "new, free")
	if a.WantDue(); a.List().Version <= before {
		t.Errorf("got the version %d, want one above %d", a.List().Version, before)
	}
	if len(changes) != 1 || changes[0].Kind != leases.ChangeOfRevocation || changes[0].Count != 4 {
		t.Errorf("got the changes %+v, want 4 kept revocations", changes)
	}
	a.MustApply(&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: stays}})
	a.WantRevoked(true, "old", "new")
}

func TestRestoreThatProlongsATokenRevokesItsCertificates(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	parent := a.CreateToken(a.Root, nil)
	child := a.CreateToken(parent, nil)
	a.MustApply(a.IssueTied(child, "old"))
	backup := a.Clone()
	a.MustApplyAll([]core.Command{
		&core.RenewToken{Caller: a.As(a.Root), Target: core.Target{Token: parent}, Increment: time.Minute, MaxTTL: time.Hour},
		a.IssueTied(parent, "new"),
	})
	a.At = a.At.Add(2 * time.Minute) // no entry records the expiry
	a.WantRevoked(true, "old", "new")
	a.Restore(backup, 10)
	a.WantRevoked(true, "old", "new")
}

func TestRestoreKeepsTheCertificatesOfANewerMount(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	backup := b.Clone()
	a := fsmtest.NewAuthority(b)
	c := a.Issue(a.Root, "a")
	c.Step.Writes = []core.Write{{Kind: core.WritePut, Key: storage.KeptPrefix + "key"}}
	c.Issuers = []leases.CertificateDescription{a.Describe("root")}
	a.MustApplyAll([]core.Command{c, a.Revoke("a")})
	a.Restore(backup, 10)
	a.WantListed("a")
	if page := search.New(a.M.Freeze(), a.At).Certificates(search.CertificateQuery{IsIssuer: new(true)}, "", 1); page.Count != 1 {
		t.Errorf("a search finds %d issuers, want 1", page.Count)
	}
}

func TestRestoreReportsTheIssuersThatWentWithAMount(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	a.MustApply(a.Issue(a.Root, "a"))
	backup := a.Clone()
	a.MustApply(&core.DisableMount{Caller: a.As(a.Root), Path: "pki/"})
	changes := a.Restore(backup, 10).Effects.Changes
	if !slices.ContainsFunc(changes, func(c core.RestoreChange) bool { return c.Kind == leases.ChangeOfAuthority }) {
		t.Errorf("got the changes %+v, want a reverted authority", changes)
	}
}

func TestRevocationReportCountsCertificates(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	holder := a.CreateToken(a.Root, nil)
	a.MustApplyAll([]core.Command{
		a.IssueTied(holder, "a"), a.IssueLeased(holder, "b"), a.Issue(holder, "c"), a.IssueTied(holder, "d"),
		a.Revoke("d"), a.IssueTied(a.Root, "e"),
	})
	const text = `path == "auth/token/create"`
	f, _ := filter.Parse(text)
	preview, _ := search.New(a.M.Freeze(), a.At).Preview(search.RevocationTargets{Filter: f}, a.Root)
	r := a.MustApply(&search.RevokeByFilter{Caller: a.As(a.Root), Filter: text, Dialect: a.M.FilterDialect()})
	if report, _ := r.RevocationReport(); preview.Certificates != 2 || report.Certificates != 2 {
		t.Errorf("the preview counts %d certificates and the report %d, want 2", preview.Certificates, report.Certificates)
	}
}

func TestRestoreKeepsTheRevocationsOfADisabledMount(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	withoutMount := b.Clone()
	a := fsmtest.NewAuthority(b)
	holder := a.CreateToken(a.Root, nil)
	a.MustApplyAll([]core.Command{a.Issue(a.Root, "free"), a.Issue(a.Root, "old"), a.IssueTied(holder, "tied")})
	backup := a.Clone()
	endIssuer := a.Issue(a.Root, "new")
	endIssuer.Step.Writes = []core.Write{{Kind: core.WritePut, Key: leases.EndedIssuerPrefix + "ca", Value: []byte("revoked")}}
	a.MustApplyAll([]core.Command{endIssuer, a.Revoke("old"), a.Revoke("new")})
	a.MustApply(&core.DisableMount{Caller: a.As(a.Root), Path: "pki/"})
	a.SnapshotAndRestore()
	a.MustApply(&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: holder}})
	a.Restore(withoutMount, 10)
	a.MustApply(&core.Tick{})
	a.Restore(backup, 10)
	a.MustApply(&core.Tick{})
	a.WantListed("new", "old", "tied")
	a.WantRevoked(false, "free")
	if got := ordered.At(a.M.Mounts.Stores, a.Mount.UUID).Find(leases.EndedIssuerPrefix + "ca").Value; string(got) != "revoked" {
		t.Errorf("the mark of the issuer is %q, want it kept", got)
	}
}

func TestPrefixRevokesTiedCertificatesInSteps(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	a.IssueMany(a.Root, 2*leases.CertificateStep+1)
	neighbor := a.IssueTied(a.Root, "neighbor")
	neighbor.Path += "2"
	a.MustApplyAll([]core.Command{neighbor, a.Issue(a.Root, "free")})
	a.MustApply(&core.RevokePrefix{Caller: a.As(a.Root), Prefix: "pki/issue/web"})
	if a.WantRevoked(true, fmt.Sprintf("%05d", 2*leases.CertificateStep)); a.List().Len() > leases.CertificateStep {
		t.Errorf("one entry has listed %d certificates, want at most %d", a.List().Len(), leases.CertificateStep)
	}
	a.SnapshotAndRestore()
	a.At = a.At.Add(time.Second)
	a.MustApply(a.IssueTied(a.Root, "later"))
	a.MustApply(&core.Tick{})
	if a.WantRevoked(false, "neighbor", "free", "later"); a.List().Len() != 2*leases.CertificateStep+1 || a.M.ReclaimPending() {
		t.Errorf("%d certificates are listed, want %d and no pending work", a.List().Len(), 2*leases.CertificateStep+1)
	}
}

func TestMergedEntityKeepsItsCertificatesUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	var ids []identity.ID
	for _, name := range []string{"amy", "bob", "eve"} {
		holder, _ := a.LogIn(a.EnableAuthMount(name), name)
		id, _ := identity.ParseID(fsmtest.MustLookup(a.Fixture, holder).Login.Entity)
		ids = append(ids, id)
		a.MustApply(a.IssueTied(holder, name))
	}
	a.MustApply(&entity.MergeEntities{Caller: a.As(a.Root), Merge: identity.Merge{To: ids[0], From: ids[1:2]}})
	a.MustApply(&entity.DeleteEntities{Caller: a.As(a.Root), IDs: ids[2:]})
	a.WantListed("eve")
	a.MustApply(&entity.DeleteEntities{Caller: a.As(a.Root), IDs: ids[:1]})
	a.WantListed("amy", "bob", "eve")
}
