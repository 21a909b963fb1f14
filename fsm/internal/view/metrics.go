package view

import (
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
func (v Cluster) Metrics() Metrics {
	ts, ls, cs := &v.m.Tokens, v.Leases(), v.Certificates()
	return Metrics{
		Leases: ls.Len(), Revocations: ls.RevocationCounts(),
		Restores: v.m.Restores.Last.StoreEpoch,
		Created:  ts.Forest.Created(), Charges: ts.Charges, FullScans: ts.Preselections.FullScans,
		HolderLocks: ordered.Len(ts.HolderLocks.ByToken), HolderRevocations: ts.HolderRevocations,
		Entities: v.Identities().Len(), Groups: v.Identities().GroupCount(),
		Certificates: cs.Len(), TiedCertificates: cs.Tied(), RevokedCertificates: cs.of.Table.ListedLen(),
	}
}
