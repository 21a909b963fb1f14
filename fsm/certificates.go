package fsm

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// CertificateVersion is the cluster version from which the state has the certificates of secrets
// engines, and notices may announce their expiry.
const CertificateVersion = 7

// certificateStep is the number of certificates that one log entry revokes or removes for ended
// tokens, deadlines and removed mounts.
const certificateStep = 512

// CertificateDescription is what an engine tells about a certificate.
type CertificateDescription = certificate.Description

// CertificateView is an immutable copy of all certificates.
type CertificateView = certificate.View

// RevocationList is the immutable list of an issuer's revoked certificates.
type RevocationList = certificate.List

// MaxNotAfter is the latest expiry that a certificate can be stored with.
const MaxNotAfter = certificate.MaxNotAfter

// The events of certificates.
const (
	EventCertificateIssued  EventType = "certificate.issued"
	EventCertificateRevoked EventType = "certificate.revoked" // it has entered its revocation list
)

// Certificates holds the certificates that secrets engines have issued (P18).
type Certificates struct {
	table certificate.Table
	// endedLeases are the IDs of the leases of certificates that the current entry has revoked. It is
	// empty between entries.
	endedLeases []string

	meta   *metadata
	tokens *Tokens
	leases *Leases
}

func (cs *Certificates) init(m *Machine) {
	*cs = Certificates{meta: &m.meta, tokens: &m.tokens, leases: &m.leases}
	cs.table.OnRevoke = func(c *certificate.Record) {
		// The clone lets the event outlive the certificate without keeping its memory.
		cs.meta.events.add(certificateEvent(EventCertificateRevoked, c.Serial(), strings.Clone(c.Path())))
	}
}

// Certificates returns the issued certificates.
func (m *Machine) Certificates() *Certificates { return &m.certificates }

func certificateEvent(typ EventType, serial, path string) Event {
	return Event{Type: typ, Detail: &EventDetail{Serial: SerialText(serial), IssuedAt: path}}
}

// SerialText returns the bytes of a serial number in the form "3f:0a:91".
func SerialText(serial string) string {
	const digits = "0123456789abcdef"
	text := make([]byte, 0, 3*len(serial))
	for _, b := range []byte(serial) {
		text = append(text, digits[b>>4], digits[b&15], ':')
	}
	return string(text[:max(0, len(text)-1)])
}

func (cs *Certificates) removeToken(h token.Hash) { cs.table.EndHolder(h, cs.meta.at) }

// hasDeletedEntity reports whether the deletion of an entity has blocked a stored token for good.
func (cs *Certificates) hasDeletedEntity(h token.Hash) bool {
	login, identities := cs.tokens.forest.Token(cs.tokens.forest.Find(h)).Login(), cs.tokens.identities
	if identities.standing(login) == identity.Active {
		return false
	}
	for id := range login.Entities { // the standing may be that of another, disabled entity
		if identities.store.Standing(id) == identity.Deleted {
			return true
		}
	}
	return false
}

// revokeBelow revokes the tied certificates that were requested at or below a path.
func (cs *Certificates) revokeBelow(path string) {
	if !isAtOrBelow(path, "auth") { // login methods have none, so the sweep would be wasted
		cs.table.RevokeBelow(path, cs.meta.at)
	}
}

// leaseChanged is a part of lease.Table.OnChange.
func (cs *Certificates) leaseChanged(l *lease.Lease) {
	if l != nil && l.Certificate != nil && l.State == lease.Revoking {
		cs.endedLeases = append(cs.endedLeases, l.ID)
	}
}

// reclaim runs at the end of each entry.
func (cs *Certificates) reclaim() {
	cs.finishLeases()
	cs.table.CheckHolders(cs.meta.at, certificateStep, cs.hasDeletedEntity)
	cs.table.Reclaim(cs.meta.at, certificateStep)
}

// finishLeases revokes the certificates of endedLeases, and deletes these leases. No engine is needed
// for that, so they never wait in the revocation queue.
func (cs *Certificates) finishLeases() {
	for _, id := range cs.endedLeases {
		l, ok := cs.leases.table.Row(id)
		if !ok {
			continue
		}
		c := cs.table.Find(certificate.SerialID(l.Mount, string(l.Certificate)))
		if c != nil && c.Lease() == id && cs.meta.at < c.NotAfter() {
			cs.table.Revoke(c, cs.meta.at, cs.meta.at)
		}
		cs.leases.table.Finish(id, l.Revocation.Turn)
		cs.leases.finishDisabledMount(l.Mount)
	}
	cs.endedLeases = nil
}

// Certificate is a stored certificate with its status.
type Certificate struct {
	certificate.Row
	// RevokedAt is 0 for a good certificate. It precedes Row.Listed when a token or a lease ends.
	RevokedAt token.Instant
}

// certificateStatus decides whether certificates are revoked, in the machine or in a frozen copy.
type certificateStatus struct {
	view   *certificate.View
	leases interface {
		Row(id string) (*lease.Lease, bool)
		Holds(*lease.Lease, token.Instant) bool
	}
	alive func(token.Hash) bool
	now   token.Instant
}

// revokedAt returns the time of the revocation, or 0. The forest does not know when a token has died,
// so the time is now until the token is removed.
func (s *certificateStatus) revokedAt(c *certificate.Record) token.Instant {
	if listed := s.view.Listed(c); listed != 0 || c.Holder() == 0 {
		return listed
	}
	switch h := s.view.Holder(c.Holder()); {
	case h.Ended != 0:
		return h.Ended
	case !s.alive(h.Token) || s.hasLostLease(c) || s.view.IsRemoved(c.Mount()):
		return s.now
	}
	return s.view.PathRevokedAt(c)
}

func (s *certificateStatus) hasLostLease(c *certificate.Record) bool {
	if c.Lease() == "" || c.NotAfter() <= s.now {
		return false
	}
	l, ok := s.leases.Row(c.Lease())
	return !ok || !s.leases.Holds(l, s.now)
}

func (s *certificateStatus) describe(c *certificate.Record) Certificate {
	described := Certificate{Row: c.Row(), RevokedAt: s.revokedAt(c)}
	described.Listed = s.view.Listed(c)
	return described
}

func (cs *Certificates) status(now token.Instant) *certificateStatus {
	now = cs.meta.now(now)
	return &certificateStatus{
		view: &cs.table.View, leases: &cs.leases.table, now: now,
		alive: func(h token.Hash) bool {
			return cs.tokens.forest.Alive(cs.tokens.forest.Find(h), now) &&
				(!cs.table.ChecksHolders() || !cs.hasDeletedEntity(h))
		},
	}
}

// Find returns the unexpired certificate with that serial in the mount with that UUID.
func (cs *Certificates) Find(mount, serial string, now token.Instant) (Certificate, bool) {
	return cs.find(certificate.SerialID(mount, serial), now)
}

func (cs *Certificates) find(id certificate.ID, now token.Instant) (Certificate, bool) {
	c := cs.table.Find(id)
	if c == nil || c.Expired(cs.meta.now(now)) {
		return Certificate{}, false
	}
	return cs.status(now).describe(c), true
}

// IsRoot reports whether a serial is that of a self-signed issuer of the mount.
func (cs *Certificates) IsRoot(mount, serial string) bool {
	for root := range cs.table.Roots(mount) {
		if root.Serial() == serial {
			return true
		}
	}
	return false
}

// View returns an immutable copy in constant time, for listing serials without the machine's lock.
func (cs *Certificates) View() CertificateView { return cs.table.View }

// RevocationList returns the list of an issuer in constant time. A restore counts as a change of every
// list, because it may revert the settings with which an engine signs one.
func (m *Machine) RevocationList(mount, issuer string) RevocationList {
	l := m.certificates.table.List(mount, issuer)
	l.Version = max(l.Version, m.maintenance.lastRestore.Restored)
	return l
}

// NextDeadline returns the time from which an entry would remove an expired certificate, or 0.
func (cs *Certificates) NextDeadline() token.Instant { return cs.table.NextDeadline() }

// DeadHolders is Leases.DeadOwners for the tokens with tied certificates.
func (cs *Certificates) DeadHolders(
	now token.Instant, after token.Hash, limit int,
) (dead []token.Hash, next token.Hash) {
	return cs.tokens.unauditedDead(cs.table.TokensAfter, now, after, limit)
}

// check verifies that holders are tokens, and that certificates and leases have their mounts.
func (cs *Certificates) check(m *Machine) error {
	if err := cs.table.Check(); err != nil {
		return fmt.Errorf("certificates: %w", err)
	}
	if _, used := cs.table.Header(); (used || cs.table.Len() > 0) && !m.meta.supports(CertificateVersion) {
		return fmt.Errorf("certificates at cluster version %d", m.meta.version)
	}
	for h := range cs.table.Holders {
		if h.Ended == 0 && cs.tokens.forest.Find(h.Token) == 0 {
			return fmt.Errorf("certificates of token %s, which is gone", h.Token)
		}
	}
	mounts := m.mounts.uuids()
	for c := range cs.table.Records {
		if mounts[c.Mount()] == cs.table.IsRemoved(c.Mount()) {
			return fmt.Errorf("certificate %q: its mount must be either enabled or removed", c.ID())
		}
	}
	for l := range cs.table.ListVersions {
		if mounts[l.Mount] == cs.table.IsRemoved(l.Mount) {
			return fmt.Errorf("revocation list %q: its mount %s must be either enabled or removed", l.Issuer, l.Mount)
		}
	}
	if ids := cs.queuedLeases(); len(ids) > 0 {
		return fmt.Errorf("lease %s of a certificate is in the revocation queue", ids[0])
	}
	return nil
}

// queuedLeases returns the leases of certificates that are in the revocation queue. It reads all leases.
func (cs *Certificates) queuedLeases() (ids []string) {
	cs.leases.table.Walk("", "", func(l *lease.Lease) bool {
		if l.Certificate != nil && l.State == lease.Revoking {
			ids = append(ids, l.ID)
		}
		return true
	})
	return ids
}

func (cs *Certificates) memory() []memoryCount {
	return []memoryCount{{"certificates", cs.table.Footprint}}
}

// The kinds of the snapshot rows of certificates.
const (
	RowCertificates      RowKind = 115 // header
	RowCertificateHolder RowKind = 116
	RowRevocationList    RowKind = 117
	RowCertificate       RowKind = 118
)

func (cs *Certificates) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowCertificates, "certificate_header", decoding(cs.table.RestoreHeader)},
		{RowCertificateHolder, "certificate_holders", decoding(cs.table.RestoreHolder)},
		{RowRevocationList, "revocation_lists", decoding(cs.table.RestoreList)},
		{RowCertificate, "certificates", decoding(cs.table.RestoreRow)},
	}
}

// frozenCertificates is an immutable copy of Certificates.
type frozenCertificates struct {
	view        certificate.View
	unversioned bool // the rows omit the versions of the lists, which every restore raises
}

func (cs *Certificates) freeze(*Machine) frozenArea { return frozenCertificates{view: cs.table.View} }

func (f frozenCertificates) portable() frozenArea {
	f.unversioned = true
	return f
}

func (f frozenCertificates) rows() []rowSet {
	header, used := f.view.Header()
	sets := []rowSet{
		rowIf(used, RowCertificates, header), rowsFrom(RowCertificateHolder, f.view.Holders),
		rowsFrom(RowCertificate, f.view.Rows),
	}
	if f.unversioned {
		return sets
	}
	return append(sets, rowsFrom(RowRevocationList, f.view.ListVersions))
}
