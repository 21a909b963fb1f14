package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Metrics are figures for monitoring.
type Metrics struct {
	// live leases, and some that died with their token
	Leases      int
	Revocations lease.RevocationCounts // of leases
	Restores    uint64                 // restored snapshots
	Created     uint64                 // service tokens that were ever created
	Charges     uint64                 // since the machine was made or restored
	// FullScans counts the revocations by filter and the locks of descendants for which the machine
	// read every token, in the same period. The others had a Preselection.
	FullScans uint64

	HolderLocks       int    // trees that holders have locked
	HolderRevocations uint64 // trees that holders have revoked, in the period of Charges

	Entities, Groups int

	// Certificates counts all stored ones with the issuers. Tied ones count until they are revoked.
	Certificates, TiedCertificates, RevokedCertificates int
}

// Metrics returns the current figures in constant time.
func (m *Machine) Metrics() Metrics {
	t := leases.Of(m.core).Table.RevocationCounts()
	return Metrics{
		Leases: leases.Of(m.core).Table.Len() - t.Pending - t.Retrying - t.Parked, Revocations: t,
		Restores: m.core.Restores.Last.StoreEpoch,
		Created:  m.core.Tokens.Forest.Created(), Charges: m.core.Tokens.Charges, FullScans: m.core.Tokens.Preselections.FullScans,
		HolderLocks: ordered.Len(m.core.Tokens.HolderLocks.ByToken), HolderRevocations: m.core.Tokens.HolderRevocations,
		Entities: m.core.Identities().Len(), Groups: m.core.Identities().GroupCount(),
		Certificates: leases.CertificatesOf(m.core).Table.Len(), TiedCertificates: leases.CertificatesOf(m.core).Table.Ties(),
		RevokedCertificates: leases.CertificatesOf(m.core).Table.ListedLen(),
	}
}
