package leases

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// CertificateVersion is the cluster version from which the state has the certificates of secrets
// engines, and notices may announce their expiry.
const CertificateVersion = 7

// CertificateStep is the number of certificates that one log entry revokes or removes for ended
// tokens, deadlines and removed mounts.
const CertificateStep = 512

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
	EventCertificateIssued  core.EventType = "certificate.issued"
	EventCertificateRevoked core.EventType = "certificate.revoked" // it has entered its revocation list
)

// Certificates holds the certificates that secrets engines have issued (P18).
type Certificates struct {
	Table certificate.Table
	// endedLeases are the IDs of the leases of certificates that the current entry has revoked. It is
	// empty between entries.
	endedLeases []string
	// previous is the time of the entry before the current one. It is zero between entries.
	previous certificate.Moment

	meta   *core.Metadata
	tokens *core.Tokens
	leases *Leases
}

// CertificatesOf returns the issued certificates.
func CertificatesOf(m *core.Machine) *Certificates { return core.AreaOf[*Certificates](m) }

func (cs *Certificates) Init(m *core.Machine) {
	*cs = Certificates{meta: &m.Meta, tokens: &m.Tokens, leases: Of(m)}
	cs.Table.Calendar = m.Calendar
	cs.Table.OnRevoke = func(c *certificate.Record) {
		// The clone lets the event outlive the certificate without keeping its memory.
		cs.meta.Events.Add(certificateEvent(EventCertificateRevoked, c.Serial(), strings.Clone(c.Path())))
	}
}

// date returns the real time for a read at now, and that of the last entry for 0.
func (cs *Certificates) date(now token.Instant) token.Date {
	return cs.Table.Calendar().Date(cs.meta.Now(now))
}

func certificateEvent(typ core.EventType, serial, path string) core.Event {
	return core.Event{Type: typ, Detail: &core.EventDetail{Serial: SerialText(serial), IssuedAt: path}}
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

func (cs *Certificates) RemoveToken(h token.Hash) { cs.Table.EndHolder(h, cs.meta.At) }

// hasDeletedEntity reports whether the deletion of an entity has blocked a stored token for good.
func (cs *Certificates) hasDeletedEntity(h token.Hash) bool {
	login, identities := cs.tokens.Forest.Token(cs.tokens.Forest.Find(h)).Login(), cs.tokens.Identities
	if identities.Standing(login) == identity.Active {
		return false
	}
	for id := range login.Entities { // the standing may be that of another, disabled entity
		if identities.Store.Standing(id) == identity.Deleted {
			return true
		}
	}
	return false
}

// revokeBelow revokes the tied certificates that were requested at or below a path.
func (cs *Certificates) revokeBelow(path string) {
	if !core.IsAtOrBelow(path, "auth") { // login methods have none, so the sweep would be wasted
		cs.Table.RevokeBelow(path, cs.meta.At)
	}
}

// leaseChanged is a part of lease.Table.OnChange.
func (cs *Certificates) leaseChanged(l *lease.Lease) {
	if l != nil && l.Certificate != nil && l.State == lease.Revoking {
		cs.endedLeases = append(cs.endedLeases, l.ID)
	}
}

func (cs *Certificates) ReclaimPending() bool { return cs.Table.Pending() }

// Sweep reads the date of the previous entry, before a command changes the calendar.
func (cs *Certificates) Sweep(m *core.Machine) {
	cs.previous = certificate.Moment{At: m.Meta.PreviousAt, Date: m.Calendar().Date(m.Meta.PreviousAt)}
}

func (cs *Certificates) Reclaim() {
	if cs.previous.At != 0 && cs.meta.Supports(core.CalendarVersion) {
		cs.Table.RetainAfterLeap(cs.previous, certificate.Moment{At: cs.meta.At, Date: cs.date(0)})
	}
	cs.previous = certificate.Moment{}
	cs.finishLeases()
	cs.Table.CheckHolders(cs.meta.At, CertificateStep, cs.hasDeletedEntity)
	cs.Table.Reclaim(cs.meta.At, CertificateStep)
}

// finishLeases revokes the certificates of endedLeases, and deletes these leases. No engine is needed
// for that, so they never wait in the revocation queue.
func (cs *Certificates) finishLeases() {
	for _, id := range cs.endedLeases {
		l, ok := cs.leases.Table.Row(id)
		if !ok {
			continue
		}
		c := cs.Table.Find(certificate.SerialID(l.Mount, string(l.Certificate)))
		if c != nil && c.Lease() == id && cs.date(0) < c.NotAfter() {
			cs.Table.Revoke(c, cs.meta.At, cs.meta.At)
		}
		cs.leases.Table.Finish(id, l.Revocation.Turn)
		cs.leases.FinishDisabledMount(l.Mount)
	}
	cs.endedLeases = nil
}

// Certificate is a stored certificate with its status.
type Certificate struct {
	certificate.Row
	// RevokedAt is 0 for a good certificate. It precedes Row.Listed when a token or a lease ends.
	RevokedAt token.Instant
}

// CertificateStatus decides whether certificates are revoked, in the machine or in a frozen copy.
type CertificateStatus struct {
	View   *certificate.View
	Leases interface {
		Row(id string) (*lease.Lease, bool)
		Holds(*lease.Lease, token.Instant) bool
	}
	Alive    func(token.Hash) bool
	Now      token.Instant
	Calendar token.Calendar
}

// RevokedAt returns the time of the revocation, or 0. The forest does not know when a token has died,
// so the time is now until the token is removed.
func (s *CertificateStatus) RevokedAt(c *certificate.Record) token.Instant {
	if listed := s.View.Listed(c); listed != 0 || c.Holder() == 0 {
		return listed
	}
	switch h := s.View.Holder(c.Holder()); {
	case h.Ended != 0:
		return h.Ended
	case !s.Alive(h.Token) || s.hasLostLease(c) || s.View.IsRemoved(c.Mount()):
		return s.Now
	}
	return s.View.PathRevokedAt(c)
}

func (s *CertificateStatus) hasLostLease(c *certificate.Record) bool {
	if c.Lease() == "" || c.NotAfter() <= s.Calendar.Date(s.Now) {
		return false
	}
	l, ok := s.Leases.Row(c.Lease())
	return !ok || !s.Leases.Holds(l, s.Now)
}

// Describe returns a certificate with its status.
func (s *CertificateStatus) Describe(c *certificate.Record) Certificate {
	described := Certificate{Row: c.Row(), RevokedAt: s.RevokedAt(c)}
	described.Listed = s.View.Listed(c)
	return described
}

func (cs *Certificates) status(now token.Instant) *CertificateStatus {
	now = cs.meta.Now(now)
	return &CertificateStatus{
		View: &cs.Table.View, Leases: &cs.leases.Table, Now: now, Calendar: cs.Table.Calendar(),
		Alive: func(h token.Hash) bool {
			return cs.tokens.Forest.Alive(cs.tokens.Forest.Find(h), now) &&
				(!cs.Table.ChecksHolders() || !cs.hasDeletedEntity(h))
		},
	}
}

// Find returns the unexpired certificate with that serial in the mount with that UUID.
func (cs *Certificates) Find(mount, serial string, now token.Instant) (Certificate, bool) {
	return cs.FindByID(certificate.SerialID(mount, serial), now)
}

// FindByID is Find for a certificate or an issuer.
func (cs *Certificates) FindByID(id certificate.ID, now token.Instant) (Certificate, bool) {
	c := cs.Table.Find(id)
	if c == nil || c.Expired(cs.date(now)) {
		return Certificate{}, false
	}
	return cs.status(now).Describe(c), true
}

// IsRoot reports whether a serial is that of a self-signed issuer of the mount.
func (cs *Certificates) IsRoot(mount, serial string) bool {
	for root := range cs.Table.Roots(mount) {
		if root.Serial() == serial {
			return true
		}
	}
	return false
}

// View returns an immutable copy in constant time, for listing serials without the machine's lock.
func (cs *Certificates) View() CertificateView { return cs.Table.View }

// RevocationListOf returns the list of an issuer in constant time. A restore counts as a change of every
// list, because it may revert the settings with which an engine signs one.
func RevocationListOf(m *core.Machine, mount, issuer string) RevocationList {
	l := CertificatesOf(m).Table.List(mount, issuer)
	l.Version = max(l.Version, m.Restores.Last.Restored)
	return l
}

// NextDeadline returns the time from which an entry would remove or retain an expired certificate, or 0.
func (cs *Certificates) NextDeadline() token.Instant {
	return cs.Table.NextDeadlineIn(cs.Table.Calendar())
}

// DeadHolders is Leases.DeadOwners for the tokens with tied certificates.
func (cs *Certificates) DeadHolders(
	now token.Instant, after token.Hash, limit int,
) (dead []token.Hash, next token.Hash) {
	return unauditedDead(cs.tokens, cs.Table.TokensAfter, now, after, limit)
}

// Check verifies that holders are tokens, and that certificates and leases have their mounts.
func (cs *Certificates) Check(m *core.Machine) error {
	if err := cs.Table.Check(); err != nil {
		return fmt.Errorf("certificates: %w", err)
	}
	if _, used := cs.Table.Header(); (used || cs.Table.Len() > 0) && !m.Meta.Supports(CertificateVersion) {
		return fmt.Errorf("certificates at cluster version %d", m.Meta.Version)
	}
	for h := range cs.Table.Holders {
		if h.Ended == 0 && cs.tokens.Forest.Find(h.Token) == 0 {
			return fmt.Errorf("certificates of token %s, which is gone", h.Token)
		}
	}
	mounts := m.Mounts.UUIDs()
	for c := range cs.Table.ByExpiry {
		if mounts[c.Mount()] == cs.Table.IsRemoved(c.Mount()) {
			return fmt.Errorf("certificate %q: its mount must be either enabled or removed", c.ID())
		}
	}
	for l := range cs.Table.ListVersions {
		if mounts[l.Mount] == cs.Table.IsRemoved(l.Mount) {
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
	cs.leases.Table.Walk("", "", func(l *lease.Lease) bool {
		if l.Certificate != nil && l.State == lease.Revoking {
			ids = append(ids, l.ID)
		}
		return true
	})
	return ids
}

func (cs *Certificates) Account(a *core.Accounting) { a.Hear(&cs.Table) }

func (cs *Certificates) Memory() []core.MemoryCount {
	return core.CountedAs("certificates", cs.Table.Footprint)
}

// The kinds of the snapshot rows of certificates.
const (
	RowCertificates      core.RowKind = 115 // header
	RowCertificateHolder core.RowKind = 116
	RowRevocationList    core.RowKind = 117
	RowCertificate       core.RowKind = 118
)

func (cs *Certificates) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowCertificates, "certificate_header", cs.Table.RestoreHeader),
		core.NewRowType(RowCertificateHolder, "certificate_holders", cs.Table.RestoreHolder),
		core.NewRowType(RowRevocationList, "revocation_lists", cs.Table.RestoreList),
		core.NewRowType(RowCertificate, "certificates", cs.Table.RestoreRow),
	}
}

// FrozenCertificates is an immutable copy of Certificates.
type FrozenCertificates struct {
	View        certificate.View
	unversioned bool // the rows omit the versions of the lists, which every restore raises
}

func (cs *Certificates) Freeze(*core.Machine) core.FrozenArea {
	return FrozenCertificates{View: cs.Table.View}
}

func (f FrozenCertificates) Portable() core.FrozenArea {
	f.unversioned = true
	return f
}

func (f FrozenCertificates) Rows() []core.RowSet {
	header, used := f.View.Header()
	sets := []core.RowSet{
		core.RowIf(used, RowCertificates, header), core.RowsFrom(RowCertificateHolder, f.View.Holders),
		core.RowsFrom(RowCertificate, f.View.Rows),
	}
	if f.unversioned {
		return sets
	}
	return append(sets, core.RowsFrom(RowRevocationList, f.View.ListVersions))
}
