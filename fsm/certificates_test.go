package fsm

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
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// authority is a fixture with the mount pki/, whose certificates have the issuer "ca".
type authority struct {
	*fixture
	mount mount.Mount
}

func newAuthority(b *fixture) authority {
	b.upgradeCluster()
	return authority{b, b.enableLeaseMount("pki/")}
}

func (a authority) change(caller token.Hash) *leases.ChangeCertificates {
	return &leases.ChangeCertificates{
		Step: core.Transact{Caller: a.as(caller), Mount: a.mount.Path, UUID: a.mount.UUID}, Path: "pki/issue/web",
	}
}

// describe returns a certificate that is valid for a day.
func (a authority) describe(serial string) leases.CertificateDescription {
	return leases.CertificateDescription{
		Serial: []byte(serial), Issuer: "ca", Role: "web", CommonName: serial + ".example.com",
		Names: []string{"www.Example.org", ""}, NotAfter: a.at.Add(24 * time.Hour), Bytes: []byte("der of " + serial),
	}
}

func (a authority) issue(caller token.Hash, serial string) *leases.ChangeCertificates {
	c := a.change(caller)
	c.Added = []leases.NewCertificate{{Certificate: a.describe(serial)}}
	return c
}

func (a authority) issueTied(caller token.Hash, serial string) *leases.ChangeCertificates {
	c := a.issue(caller, serial)
	c.Added[0].Tied = true
	return c
}

func (a authority) issueLeased(caller token.Hash, serial string) *leases.ChangeCertificates {
	c := a.issue(caller, serial)
	c.Added[0].Lease = c.Path + "/" + serial
	return c
}

// issueMany ties n certificates to a token, in one entry.
func (a authority) issueMany(caller token.Hash, n int) {
	a.Helper()
	var cs []core.Command
	for i := range n {
		cs = append(cs, a.issueTied(caller, fmt.Sprintf("%05d", i)))
	}
	a.mustApplyAll(cs)
}

func (a authority) revoke(serial string) *leases.ChangeCertificates {
	c := a.change(a.root)
	c.Revoked = []leases.CertificateRevocation{{Certificate: leases.CertificateDescription{Serial: []byte(serial)}, At: a.at}}
	return c
}

// wantRevoked checks the status in the machine and in a search.
func (a authority) wantRevoked(revoked bool, serials ...string) {
	a.Helper()
	for _, serial := range serials {
		c, found := leases.CertificatesOf(a.m).Find(a.mount.UUID, serial, a.at)
		page := search.New(a.m.Freeze(), a.at).Certificates(search.CertificateQuery{Serial: serial, Revoked: &revoked}, "", 1)
		if !found || (c.RevokedAt != 0) != revoked || page.Count != 1 {
			a.Errorf("certificate %s: found %v, revoked at %d, %d matches of a search; want revoked %v",
				serial, found, c.RevokedAt, page.Count, revoked)
		}
	}
}

func (a authority) list() leases.RevocationList {
	return leases.RevocationListOf(a.m, a.mount.UUID, "ca")
}

func (a authority) wantListed(want ...string) {
	a.Helper()
	var got []string
	for serial := range a.list().All {
		got = append(got, serial)
	}
	if !slices.Equal(got, want) {
		a.Errorf("got the revocation list %q, want %q", got, want)
	}
}

func TestCertificateReadsBackAfterASnapshot(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	c := a.issueTied(a.root, "\x00\xffa")
	c.Owner, c.Added[0].Certificate.CommonName = identity.ID{7}, "a"
	a.mustApply(c)
	a.snapshotAndRestore()
	want := certificate.Row{
		Description: c.Added[0].Certificate, Mount: a.mount.UUID, Stored: a.at, Path: c.Path, Accessor: "root",
		Owner: c.Owner, Holder: 1,
	}
	if got, _ := leases.CertificatesOf(a.m).Find(a.mount.UUID, "\x00\xffa", a.at); !reflect.DeepEqual(got.Row, want) {
		t.Errorf("got %+v, want %+v", got.Row, want)
	}
}

func TestTiedCertificateEndsWithItsToken(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(a authority, top, holder token.Hash) core.Command{
		"the token": func(a authority, _, holder token.Hash) core.Command {
			return &core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: holder}}
		},
		"the token alone": func(a authority, _, holder token.Hash) core.Command {
			return &core.RevokeOrphan{Caller: a.as(a.root), Target: core.Target{Token: holder}}
		},
		"its tree": func(a authority, top, _ token.Hash) core.Command {
			return &core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: top}}
		},
		"a path": func(a authority, _, _ token.Hash) core.Command {
			return &core.RevokePrefix{Caller: a.as(a.root), Prefix: "auth/staff"}
		},
		"a filter": func(a authority, _, _ token.Hash) core.Command {
			return &search.RevokeByFilter{Caller: a.as(a.root), Filter: `path != "auth/token/root"`, Dialect: a.m.FilterDialect()}
		},
		"a person": func(a authority, top, _ token.Hash) core.Command {
			id, _ := identity.ParseID(mustLookup(a.fixture, top).Login.Entity)
			return &entity.Offboard{Caller: a.as(a.root), Entity: id}
		},
		"its entity": func(a authority, top, _ token.Hash) core.Command {
			id, _ := identity.ParseID(mustLookup(a.fixture, top).Login.Entity)
			return &entity.DeleteEntities{Caller: a.as(a.root), IDs: []identity.ID{id}}
		},
		"the login method": func(a authority, _, _ token.Hash) core.Command {
			return &core.DisableMount{Caller: a.as(a.root), Path: "auth/staff/"}
		},
		"expiry": func(a authority, _, _ token.Hash) core.Command {
			a.at = a.at.Add(2 * time.Hour)
			a.wantRevoked(true, "leased", "tied") // before any entry
			return &core.ExpireTokens{Limit: 10}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAuthority(newFixture(t))
			top, _ := a.logIn(a.enableAuthMount("staff"), "amy")
			holder := a.createToken(top, nil)
			a.mustApplyAll([]core.Command{
				a.issueTied(holder, "tied"), a.issueLeased(holder, "leased"), a.issue(holder, "free"),
				a.issueTied(a.root, "other"),
			})
			a.wantRevoked(false, "tied", "leased")
			a.mustApply(end(a, top, holder))
			a.wantRevoked(true, "tied", "leased")
			a.wantRevoked(false, "free", "other")
			a.wantListed("leased", "tied")
			if n := leases.Of(a.m).Table.Len(); n != 0 && name != "its entity" { // that token is only blocked
				t.Errorf("%d leases are left, want none", n)
			}
		})
	}
}

func TestTiedCertificateOutlivesOrphaningAndRotation(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	parent := a.createToken(a.root, nil)
	holder := a.createToken(parent, nil)
	a.mustApply(a.issueTied(holder, "a"))
	a.mustApply(&core.RevokeOrphan{Caller: a.as(a.root), Target: core.Target{Token: parent}})
	a.mustApply(a.rotation(holder, token.Hash{0xee}))
	a.wantRevoked(false, "a")
	a.mustApply(&core.RevokeKey{Caller: a.as(a.root), Key: token.Hash{0xee}})
	a.wantListed("a")
}

func TestTokenWithTheSameHashRevivesNoCertificate(t *testing.T) {
	t.Parallel()
	a := newAuthority(newAuditedFixture(t))
	holder := a.createToken(a.root, nil)
	a.issueMany(holder, leases.certificateStep+1)
	a.mustApply(&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: holder}})
	a.createToken(a.root, func(r *token.Record) { r.Hash = holder })
	a.wantRevoked(true, fmt.Sprintf("%05d", leases.certificateStep))
	a.mustApply(a.issueTied(holder, "new"))
	a.wantRevoked(false, "new")
}

func TestCertificatesOfALargeTreeAreListedInSteps(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	holder := a.createToken(a.root, nil)
	a.issueMany(holder, leases.certificateStep+10)
	a.mustApply(&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: holder}})
	first, last, revokedAt := a.list(), fmt.Sprintf("%05d", leases.certificateStep+9), a.at
	if a.wantRevoked(true, last); first.Len() != leases.certificateStep || !a.m.ReclaimPending() {
		t.Errorf("%d entries after the revocation, want %d and pending work", first.Len(), leases.certificateStep)
	}
	a.snapshotAndRestore()
	a.at = a.at.Add(time.Second)
	a.mustApply(&core.Tick{})
	if l := a.list(); l.Len() != leases.certificateStep+10 || l.Version <= first.Version || a.m.ReclaimPending() {
		t.Errorf("%d entries at version %d, want all at a version above %d", l.Len(), l.Version, first.Version)
	}
	if c, _ := leases.CertificatesOf(a.m).Find(a.mount.UUID, last, a.at); c.RevokedAt != revokedAt {
		t.Errorf("revoked at %d, want the time of the token's end, %d", c.RevokedAt, revokedAt)
	}
}

func TestHoldersOfCertificatesAreRemovedInSteps(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	parent := a.createToken(a.root, nil)
	var serials []string
	for i := range 2 * core.costlyStep {
		serials = append(serials, fmt.Sprintf("%05d", i))
		holder := a.createToken(parent, func(r *token.Record) {
			r.Hash, r.Accessor = token.Hash{0xff, byte(i), byte(i >> 8), 1}, token.Accessor(serials[i])
		})
		a.mustApply(a.issueTied(holder, serials[i]))
	}
	a.mustApply(&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: parent}})
	if a.wantRevoked(true, serials...); a.list().Len() != core.costlyStep {
		t.Errorf("%d entries after the revocation, want %d", a.list().Len(), core.costlyStep)
	}
	a.mustApply(&core.Tick{})
	if a.list().Len() != len(serials) {
		t.Errorf("%d entries after the next step, want %d", a.list().Len(), len(serials))
	}
}

func TestCertificatesAreListedDuringAnAuditOutage(t *testing.T) {
	t.Parallel()
	a := newAuthority(newAuditedFixture(t))
	holder := a.createToken(a.root, nil)
	a.mustApply(a.issueTied(holder, "a"))
	a.mustApply(&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: holder}})
	a.wantRevoked(true, "a")
	dead, _ := leases.CertificatesOf(a.m).DeadHolders(a.at, token.Hash{}, 10)
	a.mustApply(&leases.EndLeases{Tokens: dead})
	a.wantListed("a")
}

func TestRevokingALeaseRevokesItsCertificate(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	a.mustApplyAll([]core.Command{a.issueLeased(a.root, "a"), a.issueLeased(a.root, "b"), a.issueTied(a.root, "c")})
	a.snapshotAndRestore()
	a.mustApply(&leases.RevokeLease{Caller: a.as(a.root), ID: "pki/issue/web/a"})
	a.wantListed("a")
	if r, _ := search.New(a.m.Freeze(), a.at).Preview(search.Scope{Prefixes: []string{"pki/issue"}}, a.root); r.Certificates != 2 {
		t.Errorf("the preview counts %d certificates, want 2", r.Certificates)
	}
	a.mustApply(&core.RevokePrefix{Caller: a.as(a.root), Prefix: "pki/issue"})
	a.wantListed("a", "b", "c")
	a.wantDue()
}

func TestExpiredCertificatesLeave(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	a.mustApplyAll([]core.Command{a.issueTied(a.root, "a"), a.issueLeased(a.root, "b"), a.issue(a.root, "c"), a.revoke("c")})
	before := a.list().Version
	a.at = a.at.Add(24 * time.Hour)
	a.mustApply(&core.Tick{})
	a.wantRevoked(false, "a", "b") // NotAfter is inclusive, and the expiry of a lease is no revocation
	a.at = leases.CertificatesOf(a.m).NextDeadline()
	if _, found := leases.CertificatesOf(a.m).Find(a.mount.UUID, "a", a.at); found {
		t.Error("an expired certificate is found")
	}
	a.mustApply(&core.Tick{})
	if a.wantListed(); a.m.Metrics().Certificates != 0 || a.list().Version <= before {
		t.Errorf("got %+v and the version %d, want no certificates and a version above %d", a.m.Metrics(), a.list().Version, before)
	}
}

func TestDisabledMountFreesItsCertificates(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	a.issueMany(a.root, leases.certificateStep)
	a.mustApplyAll([]core.Command{a.issueLeased(a.root, "a"), a.issue(a.root, "free"), a.revoke("00000")})
	a.mustApply(&core.DisableMount{Caller: a.as(a.root), Path: "pki/"})
	a.snapshotAndRestore()
	if page := search.New(a.m.Freeze(), a.at).Certificates(search.CertificateQuery{}, "", 10); page.Count != 0 {
		t.Errorf("a search finds %d certificates, want none", page.Count)
	}
	a.mustApply(&core.Tick{})
	if got, want := a.m.Metrics().Certificates, leases.certificateStep+1; got != want || a.m.ReclaimPending() {
		t.Errorf("%d certificates are left, want the %d revoked ones and no pending work", got, want)
	}
	a.snapshotAndRestore()
	a.at = leases.CertificatesOf(a.m).NextDeadline()
	a.mustApply(&core.Tick{})
	a.mustApply(&core.Tick{})
	if used := a.m.MemoryByArea()["certificates"]; used != 0 || ordered.Len(a.m.Mounts.Disabled) != 0 {
		t.Errorf("%d bytes and %d disabled mounts are left, want none", used, ordered.Len(a.m.Mounts.Disabled))
	}
}

func TestRefusedCertificateChangesNothing(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	a.mustApply(a.issue(a.root, "a"))
	dead := a.createToken(a.root, nil)
	a.mustApply(&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: dead}})
	large, twice := a.issue(a.root, "b"), a.issue(a.root, "b")
	large.Added[0].Certificate.Bytes = make([]byte, certificate.MaxBytes)
	twice.Added = append(twice.Added, twice.Added...)
	for _, c := range []struct {
		code    core.Code
		text    string
		command *leases.ChangeCertificates
	}{
		{core.Invalid, "serial number 61", a.issue(a.root, "a")},
		{core.Invalid, "serial number 62", twice},
		{core.Invalid, "65536 bytes", large},
		{core.Invalid, "needs an issuer", a.issue(a.root, "")},
		{core.Invalid, "batch token", a.issueTied(token.Hash{}, "b")},
		{core.Invalid, "last use", a.issueTied(a.createToken(a.root, func(r *token.Record) { r.NumUses = 1 }), "b")},
		{core.Forbidden, "permission denied", a.issueTied(dead, "b")},
	} {
		c.command.Step.Writes = []core.Write{{Kind: core.WritePut, Key: "k"}}
		a.wantRefused(c.code, c.text, c.command)
	}
	if a.wantStorage(a.mount); a.m.Metrics().Certificates != 1 {
		t.Errorf("got %d certificates, want 1", a.m.Metrics().Certificates)
	}
	old := authority{fixture: newFixture(t)}
	old.mount = old.enableLeaseMount("pki/")
	old.wantRefused(core.Invalid, "cluster version 7", old.issue(old.root, "a"))
}

func TestSecondRevocationIsStale(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	unstored := a.revoke("a")
	unstored.Revoked[0].Certificate = a.describe("a")
	a.mustApply(unstored)
	a.wantListed("a")
	a.wantStale(a.revoke("a"))
}

func TestOneRequesterCannotFillTheMemoryWithCertificates(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	a.mustApply(&core.PutMemoryBudget{Caller: a.as(a.root), Bytes: 4 << 20})
	greedy, other := a.createToken(a.root, nil), a.createToken(a.root, nil)
	var r core.Result
	for i := 0; r.Code == 0; i++ {
		c := a.issue(greedy, fmt.Sprint(i))
		c.Added[0].Certificate.Bytes = make([]byte, 60_000)
		r = a.apply(c)
	}
	if percent := a.m.Memory().Percent(); r.Code != core.TooMany || percent > 55 {
		t.Errorf("refused with %d %q at %d%% of the budget, want TooMany at about half", r.Code, r.Message, percent)
	}
	a.mustApply(a.issue(other, "other"))
	a.mustApply(a.revoke("0"))
}

func TestManyTokensCannotFillTheMemoryWithCertificates(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	a.mustApply(&core.PutMemoryBudget{Caller: a.as(a.root), Bytes: 4 << 20})
	serial := 0
	fill := func(account token.Accessor) (issued int) {
		for caller := a.createToken(a.root, nil); ; issued++ {
			serial++
			c := a.issue(caller, fmt.Sprint(serial))
			c.Account, c.Added[0].Certificate.Bytes = account, make([]byte, 60_000)
			if r := a.apply(c); r.Code == core.TooMany {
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
	if percent := a.m.Memory().Percent(); percent < 50 || percent > 55 {
		t.Errorf("%d%% of the budget is used, want about half", percent)
	}
	a.wantRefused(core.TooMany, "", a.issue(a.root, "root"))
	issuer := a.issue(a.root, "issuer")
	issuer.Added[0].Certificate.Role = ""
	a.mustApply(issuer)
	verbatim := a.issue(a.createToken(a.root, nil), "verbatim")
	verbatim.Added[0].Certificate.Role = ""
	a.wantRefused(core.TooMany, "", verbatim)
	unstored := a.revoke("unstored")
	unstored.Step.Caller, unstored.Revoked[0].Certificate = a.as(a.createToken(a.root, nil)), a.describe("unstored")
	a.mustApply(unstored)
}

func TestTiedCertificatesCountForQuotas(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	holder, n := a.createToken(a.root, nil), quotacount.LeaseStep+5
	a.issueMany(holder, n)
	// The recount takes two entries, and ties begin and end before and behind its cursor.
	a.mustApplyAll([]core.Command{
		a.leaseQuota("q", quota.Scope{Mount: "pki/"}, n+1, 0), a.revoke("00000"), a.revoke(fmt.Sprintf("%05d", n-1)),
		a.issueTied(holder, "0"), a.issueTied(holder, "z"), a.issueLeased(holder, "leased"),
	})
	a.mustApply(a.issue(holder, "free"))
	a.wantCounter("q", n+1)
	a.wantRefused(core.TooMany, quotaExceeded, a.issueTied(holder, "b"))
	a.mustApply(&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: holder}})
	a.wantCounter("q", 0)
}

func TestRestoreKeepsCertificatesAndRevocations(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	stays, returns := a.createToken(a.root, nil), a.createToken(a.root, nil)
	a.mustApplyAll([]core.Command{
		a.issue(a.root, "old, revoked"), a.issueTied(returns, "old, token revoked"), a.issueTied(stays, "old"),
		a.issueLeased(stays, "old, lease revoked"),
	})
	backup := a.clone()
	a.at = a.at.Add(time.Minute)
	lost := a.createToken(a.root, nil)
	a.mustApplyAll([]core.Command{
		a.issue(a.root, "new, revoked"), a.issue(lost, "new, free"), a.issueTied(stays, "new"),
		a.issueTied(lost, "new, token lost"), a.issueLeased(stays, "new, lease lost"),
		a.revoke("old, revoked"), a.revoke("new, revoked"), &leases.RevokeLease{Caller: a.as(a.root), ID: "pki/issue/web/old, lease revoked"},
		&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: returns}},
	})
	before := a.list().Version
	changes := a.restore(backup, 10).Effects.Changes
	a.wantListed("new, lease lost", "new, revoked", "new, token lost", "old, lease revoked", "old, revoked", "old, token revoked")
	a.wantRevoked(false, "old", "new", "new, free")
	if a.wantDue(); a.list().Version <= before {
		t.Errorf("got the version %d, want one above %d", a.list().Version, before)
	}
	if len(changes) != 1 || changes[0].Kind != leases.changeOfRevocation || changes[0].Count != 4 {
		t.Errorf("got the changes %+v, want 4 kept revocations", changes)
	}
	a.mustApply(&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: stays}})
	a.wantRevoked(true, "old", "new")
}

func TestRestoreThatProlongsATokenRevokesItsCertificates(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	parent := a.createToken(a.root, nil)
	child := a.createToken(parent, nil)
	a.mustApply(a.issueTied(child, "old"))
	backup := a.clone()
	a.mustApplyAll([]core.Command{
		&core.RenewToken{Caller: a.as(a.root), Target: core.Target{Token: parent}, Increment: time.Minute, MaxTTL: time.Hour},
		a.issueTied(parent, "new"),
	})
	a.at = a.at.Add(2 * time.Minute) // no entry records the expiry
	a.wantRevoked(true, "old", "new")
	a.restore(backup, 10)
	a.wantRevoked(true, "old", "new")
}

func TestRestoreKeepsTheCertificatesOfANewerMount(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.upgradeCluster()
	backup := b.clone()
	a := newAuthority(b)
	c := a.issue(a.root, "a")
	c.Step.Writes = []core.Write{{Kind: core.WritePut, Key: storage.KeptPrefix + "key"}}
	c.Issuers = []leases.CertificateDescription{a.describe("root")}
	a.mustApplyAll([]core.Command{c, a.revoke("a")})
	a.restore(backup, 10)
	a.wantListed("a")
	if page := search.New(a.m.Freeze(), a.at).Certificates(search.CertificateQuery{IsIssuer: new(true)}, "", 1); page.Count != 1 {
		t.Errorf("a search finds %d issuers, want 1", page.Count)
	}
}

func TestRestoreReportsTheIssuersThatWentWithAMount(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	a.mustApply(a.issue(a.root, "a"))
	backup := a.clone()
	a.mustApply(&core.DisableMount{Caller: a.as(a.root), Path: "pki/"})
	changes := a.restore(backup, 10).Effects.Changes
	if !slices.ContainsFunc(changes, func(c core.RestoreChange) bool { return c.Kind == leases.changeOfAuthority }) {
		t.Errorf("got the changes %+v, want a reverted authority", changes)
	}
}

func TestRevocationReportCountsCertificates(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	holder := a.createToken(a.root, nil)
	a.mustApplyAll([]core.Command{
		a.issueTied(holder, "a"), a.issueLeased(holder, "b"), a.issue(holder, "c"), a.issueTied(holder, "d"),
		a.revoke("d"), a.issueTied(a.root, "e"),
	})
	const text = `path == "auth/token/create"`
	f, _ := filter.Parse(text)
	preview, _ := search.New(a.m.Freeze(), a.at).Preview(search.Scope{Filter: f}, a.root)
	r := a.mustApply(&search.RevokeByFilter{Caller: a.as(a.root), Filter: text, Dialect: a.m.FilterDialect()})
	if report, _ := r.RevocationReport(); preview.Certificates != 2 || report.Certificates != 2 {
		t.Errorf("the preview counts %d certificates and the report %d, want 2", preview.Certificates, report.Certificates)
	}
}

func TestRestoreKeepsTheRevocationsOfADisabledMount(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.upgradeCluster()
	withoutMount := b.clone()
	a := newAuthority(b)
	holder := a.createToken(a.root, nil)
	a.mustApplyAll([]core.Command{a.issue(a.root, "free"), a.issue(a.root, "old"), a.issueTied(holder, "tied")})
	backup := a.clone()
	endIssuer := a.issue(a.root, "new")
	endIssuer.Step.Writes = []core.Write{{Kind: core.WritePut, Key: leases.EndedIssuerPrefix + "ca", Value: []byte("revoked")}}
	a.mustApplyAll([]core.Command{endIssuer, a.revoke("old"), a.revoke("new")})
	a.mustApply(&core.DisableMount{Caller: a.as(a.root), Path: "pki/"})
	a.snapshotAndRestore()
	a.mustApply(&core.RevokeToken{Caller: a.as(a.root), Target: core.Target{Token: holder}})
	a.restore(withoutMount, 10)
	a.mustApply(&core.Tick{})
	a.restore(backup, 10)
	a.mustApply(&core.Tick{})
	a.wantListed("new", "old", "tied")
	a.wantRevoked(false, "free")
	if got := ordered.At(a.m.Mounts.Stores, a.mount.UUID).Find(leases.EndedIssuerPrefix + "ca").Value; string(got) != "revoked" {
		t.Errorf("the mark of the issuer is %q, want it kept", got)
	}
}

func TestPrefixRevokesTiedCertificatesInSteps(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	a.issueMany(a.root, 2*leases.certificateStep+1)
	neighbor := a.issueTied(a.root, "neighbor")
	neighbor.Path += "2"
	a.mustApplyAll([]core.Command{neighbor, a.issue(a.root, "free")})
	a.mustApply(&core.RevokePrefix{Caller: a.as(a.root), Prefix: "pki/issue/web"})
	if a.wantRevoked(true, fmt.Sprintf("%05d", 2*leases.certificateStep)); a.list().Len() > leases.certificateStep {
		t.Errorf("one entry has listed %d certificates, want at most %d", a.list().Len(), leases.certificateStep)
	}
	a.snapshotAndRestore()
	a.at = a.at.Add(time.Second)
	a.mustApply(a.issueTied(a.root, "later"))
	a.mustApply(&core.Tick{})
	if a.wantRevoked(false, "neighbor", "free", "later"); a.list().Len() != 2*leases.certificateStep+1 || a.m.ReclaimPending() {
		t.Errorf("%d certificates are listed, want %d and no pending work", a.list().Len(), 2*leases.certificateStep+1)
	}
}

func TestMergedEntityKeepsItsCertificatesUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	a := newAuthority(newFixture(t))
	var ids []identity.ID
	for _, name := range []string{"amy", "bob", "eve"} {
		holder, _ := a.logIn(a.enableAuthMount(name), name)
		id, _ := identity.ParseID(mustLookup(a.fixture, holder).Login.Entity)
		ids = append(ids, id)
		a.mustApply(a.issueTied(holder, name))
	}
	a.mustApply(&entity.MergeEntities{Caller: a.as(a.root), Merge: identity.Merge{To: ids[0], From: ids[1:2]}})
	a.mustApply(&entity.DeleteEntities{Caller: a.as(a.root), IDs: ids[2:]})
	a.wantListed("eve")
	a.mustApply(&entity.DeleteEntities{Caller: a.as(a.root), IDs: ids[:1]})
	a.wantListed("amy", "bob", "eve")
}
