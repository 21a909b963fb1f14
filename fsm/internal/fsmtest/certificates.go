package fsmtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// Authority is a fixture with the mount pki/, whose certificates have the issuer "ca".
type Authority struct {
	*Fixture
	Mount mount.Mount
}

func NewAuthority(b *Fixture) Authority {
	b.UpgradeCluster()
	return Authority{b, b.EnableLeaseMount("pki/")}
}

func (a Authority) change(caller token.Hash) *leases.ChangeCertificates {
	return &leases.ChangeCertificates{
		Step: core.Transact{Caller: a.As(caller), Mount: a.Mount.Path, UUID: a.Mount.UUID}, Path: "pki/issue/web",
	}
}

// Describe returns a certificate that is valid for a day.
func (a Authority) Describe(serial string) leases.CertificateDescription {
	return leases.CertificateDescription{
		Serial: []byte(serial), Issuer: "ca", Role: "web", CommonName: serial + ".example.com",
		Names: []string{"www.Example.org", ""}, NotAfter: a.At.Add(24 * time.Hour), Bytes: []byte("der of " + serial),
	}
}

func (a Authority) Issue(caller token.Hash, serial string) *leases.ChangeCertificates {
	c := a.change(caller)
	c.Added = []leases.NewCertificate{{Certificate: a.Describe(serial)}}
	return c
}

func (a Authority) IssueTied(caller token.Hash, serial string) *leases.ChangeCertificates {
	c := a.Issue(caller, serial)
	c.Added[0].Tied = true
	return c
}

func (a Authority) IssueLeased(caller token.Hash, serial string) *leases.ChangeCertificates {
	c := a.Issue(caller, serial)
	c.Added[0].Lease = c.Path + "/" + serial
	return c
}

// IssueMany ties n certificates to a token, in one entry.
func (a Authority) IssueMany(caller token.Hash, n int) {
	a.Helper()
	var cs []core.Command
	for i := range n {
		cs = append(cs, a.IssueTied(caller, fmt.Sprintf("%05d", i)))
	}
	a.MustApplyAll(cs)
}

func (a Authority) Revoke(serial string) *leases.ChangeCertificates {
	c := a.change(a.Root)
	c.Revoked = []leases.CertificateRevocation{{Certificate: leases.CertificateDescription{Serial: []byte(serial)}, At: a.At}}
	return c
}

// WantRevoked checks the status in the machine and in a search.
func (a Authority) WantRevoked(revoked bool, serials ...string) {
	a.Helper()
	for _, serial := range serials {
		c, found := leases.CertificatesOf(a.M).Find(a.Mount.UUID, serial, a.At)
		page := search.New(a.M.Freeze(), a.At).Certificates(search.CertificateQuery{Serial: serial, Revoked: &revoked}, "", 1)
		if !found || (c.RevokedAt != 0) != revoked || page.Count != 1 {
			a.Errorf("certificate %s: found %v, revoked at %d, %d matches of a search; want revoked %v",
				serial, found, c.RevokedAt, page.Count, revoked)
		}
	}
}

func (a Authority) List() leases.RevocationList {
	return leases.RevocationListOf(a.M, a.Mount.UUID, "ca")
}

func (a Authority) WantListed(want ...string) {
	a.Helper()
	var got []string
	for serial := range a.List().All {
		got = append(got, serial)
	}
	if !slices.Equal(got, want) {
		a.Errorf("got the revocation list %q, want %q", got, want)
	}
}
