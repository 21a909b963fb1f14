package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
)

// Lockouts returns the failed logins.
func (m *Machine) Lockouts() *Lockouts { return failedlogin.Of(m.core) }

// Secrets returns the content of the KV mounts.
func (m *Machine) Secrets() *Secrets { return kvstore.Of(m.core) }

// Certificates returns the issued certificates.
func (m *Machine) Certificates() *Certificates { return leases.CertificatesOf(m.core) }

// LeaseQuotas returns the lease count quotas.
func (m *Machine) LeaseQuotas() *LeaseQuotas { return leases.QuotasOf(m.core) }

// Leases returns the leases and their revocations.
func (m *Machine) Leases() *Leases { return leases.Of(m.core) }

// Membership returns the members, join tokens, trusted authorities and autopilot configuration.
func (m *Machine) Membership() *Membership { return members.Of(m.core) }

// ExpiringCertificate returns the certificate or issuer of an expiry from DueExpiries.
func (m *Machine) ExpiringCertificate(e Expiry, now token.Instant) (ListedCertificate, bool) {
	return notice.ExpiringCertificate(m.core, e, now)
}

// AccessRequest returns the request of an expiry from DueExpiries. It returns false if that request is no
// longer pending.
func (m *Machine) AccessRequest(id token.Accessor, now token.Instant) (AccessRequest, bool) {
	return ticket.Request(m.core, namespace.Root, id, now)
}

// NextExpiry returns the earliest deadline of the kind of objects that the notice n watches, such
// as tokens or certificates. It returns 0 if there is none.
func (m *Machine) NextExpiry(n *Notice) token.Instant { return notice.NextExpiry(m.core, n) }

// RateTable returns the rate limits for the decisions about requests, or nil if there are none.
func (m *Machine) RateTable() *quota.RateTable { return ratequota.RateTable(m.core) }

// ReencryptArchive replaces the archive's configuration in m, the merged state of a restore, with
// c. The caller has encrypted the secrets in c so that the keyring of m decrypts them. It must not
// be called on a replica.
func (m *Machine) ReencryptArchive(c ArchiveConfig) { site.ReencryptArchive(m.core, c) }

// MergePromoted is MergeClusterState for a standby, where m is the state at the end of the archive.
func (m *Machine) MergePromoted(now *Machine, s Succession) RestoreReport {
	return site.MergePromoted(m.core, now.core, s)
}

// Maintenance returns the snapshot schedules, the last checkpoint and the last restore.
func (m *Machine) Maintenance() *Maintenance { return site.Of(m.core) }

// AdoptKeys replaces the data keys of m, a snapshot that is about to be restored. present is the
// keyring of the cluster, and keys must be encrypted with its seal key. It must not be called on a
// replica.
func (m *Machine) AdoptKeys(keys []keyring.Key, present *keyring.Ring) {
	site.AdoptKeys(m.core, keys, present)
}

// RestoredUnsealKeys describes the unseal keys that came with the snapshots of other clusters, and whose
// seal key still encrypts data keys. The caller must not modify them.
func (m *Machine) RestoredUnsealKeys() []UnsealKeys { return site.RestoredUnsealKeys(m.core) }

// ReencryptUnsealKeys replaces the record of the unseal keys in m, the merged state of a restore,
// with k. The caller has encrypted the secrets in k so that the keyring of m decrypts them. It must
// not be called on a replica.
func (m *Machine) ReencryptUnsealKeys(k UnsealKeys) { site.ReencryptUnsealKeys(m.core, k) }

// CubbyholeStore returns the cubbyholes and wrapped responses.
func (m *Machine) CubbyholeStore() *CubbyholeStore { return wrapping.Of(m.core) }
