package fsm

import (
	"encoding/base64"
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// CertificateQuery selects unexpired certificates and issuers. All of its fields that are not zero
// must match.
type CertificateQuery struct {
	Mount        string // path, with the final slash
	Serial       string // as bytes
	Issuer, Role string
	// Name is a part of the common name or of another name, in any letter case.
	Name     string
	Accessor token.Accessor
	Owners   []identity.ID // any of them
	// ExpiresBy is the latest NotAfter.
	ExpiresBy token.Instant
	// Revoked, Tied and IsIssuer select both values if they are nil.
	Revoked, Tied, IsIssuer *bool
}

func (q *CertificateQuery) matches(c *certificate.Record) bool {
	return (q.Serial == "" || c.Serial() == q.Serial) && (q.Issuer == "" || c.Issuer() == q.Issuer) &&
		(q.Role == "" || c.Role() == q.Role) && (q.Accessor == "" || c.Accessor() == q.Accessor) &&
		(q.Owners == nil || slices.Contains(q.Owners, c.Owner())) &&
		(q.Tied == nil || *q.Tied == (c.Holder() != 0)) && (q.IsIssuer == nil || *q.IsIssuer == c.IsIssuer()) &&
		(q.Name == "" || hasName(c, q.Name))
}

func hasName(c *certificate.Record, lowerPart string) bool {
	for name := range c.Names {
		if strings.Contains(strings.ToLower(name), lowerPart) {
			return true
		}
	}
	return false
}

// ListedCertificate is a certificate with the present path and the type of its mount.
type ListedCertificate struct {
	Certificate
	MountPath, MountType string
}

// CertificatePage is one page of a list.
type CertificatePage struct {
	Certificates []ListedCertificate
	Count        int    // matches on all pages
	Next         string // the argument after for the next page, "" on the last one
}

// Certificates returns one page of the matches of a query, those that expire first at its start.
func (s *Search) Certificates(q CertificateQuery, after string, limit int) (page CertificatePage) {
	status, size, last := s.certificateStatus(), 0, ""
	for c, path := range s.selectCertificates(q, status) {
		switch page.Count++; {
		case c.ExpiryKey() <= after:
		case len(page.Certificates) == limit || size > maxPageBytes:
			page.Next = last
		default:
			listed := ListedCertificate{status.describe(c), path, ordered.At(s.mounts, path).Type}
			page.Certificates, last = append(page.Certificates, listed), c.ExpiryKey()
			size += 2 * len(listed.Bytes) // the names are in the bytes again
		}
	}
	return page
}

// selectCertificates yields the matches with the paths of their mounts, in the order of their expiry.
// A root that is also stored under its serial appears only as an issuer.
func (s *Search) selectCertificates(
	q CertificateQuery, status *certificateStatus,
) iter.Seq2[*certificate.Record, string] {
	q.Name = strings.ToLower(q.Name)
	paths, roots := map[string]string{}, map[*certificate.Record]bool{}
	for path, mt := range ordered.All(s.mounts) {
		if q.Mount == "" || q.Mount == path {
			paths[mt.UUID] = path
			for root := range s.certificates.Roots(mt.UUID) {
				roots[root] = true
			}
		}
	}
	return func(yield func(*certificate.Record, string) bool) {
		for c := range s.certificates.ByExpiry {
			if q.ExpiresBy != 0 && c.NotAfter() > q.ExpiresBy {
				return
			}
			path := paths[c.Mount()]
			if path != "" && !c.Expired(s.env.Now) && q.matches(c) && !roots[c] &&
				(q.Revoked == nil || *q.Revoked == (status.revokedAt(c) != 0)) && !yield(c, path) {
				return
			}
		}
	}
}

// certificateStatus returns the status of a frozen copy, which has no index by hash. The first question
// about a tied certificate therefore reads all tokens.
func (s *Search) certificateStatus() *certificateStatus {
	var alive map[token.Hash]bool
	return &certificateStatus{view: &s.certificates, leases: s.leases, now: s.env.Now, alive: func(h token.Hash) bool {
		if alive == nil {
			alive = s.liveHolders()
		}
		return alive[h]
	}}
}

func (s *Search) liveHolders() map[token.Hash]bool {
	alive := make(map[token.Hash]bool, s.certificates.HolderCount())
	for h := range s.certificates.Holders {
		alive[h.Token] = false
	}
	for ref := range s.view.Tokens {
		if _, holds := alive[s.view.Hash(ref)]; holds {
			alive[s.view.Hash(ref)] = true
		}
	}
	return alive
}

// The subjects of notices other than tokens.
const (
	NoticeOfCertificates = "certificates"
	NoticeOfIssuers      = "issuers"
)

// maxNoticeSelector bounds each text of a NoticeCertificates.
const maxNoticeSelector = 256

// NoticeCertificates selects the certificates of a notice, as CertificateQuery does. The CBOR keys are
// on disk: never reuse one.
type NoticeCertificates struct {
	Subject string `cbor:"1,keyasint"` // NoticeOfCertificates, NoticeOfIssuers, NoticeOfCustomers or NoticeOfBudgets
	Mount   string `cbor:"2,keyasint,omitempty"`
	Role    string `cbor:"3,keyasint,omitempty"`
	Name    string `cbor:"4,keyasint,omitempty"`
}

// OfLowBudgets reports whether the notice announces low budgets, which are due at once.
func (n NoticeCertificates) OfLowBudgets() bool {
	return n.Subject == NoticeOfCustomers || n.Subject == NoticeOfBudgets
}

func (n NoticeCertificates) valid() bool {
	return n == NoticeCertificates{} || n.OfLowBudgets() && n == NoticeCertificates{Subject: n.Subject} ||
		(n.Subject == NoticeOfCertificates || n.Subject == NoticeOfIssuers) &&
			max(len(n.Mount), len(n.Role), len(n.Name)) <= maxNoticeSelector
}

// dueCertificates is DueExpiries for a notice of certificates or issuers. It leaves out revoked ones.
func (s *Search) dueCertificates(n *NoticeState) (due []Expiry) {
	of := n.Certificates
	q := CertificateQuery{
		Mount: of.Mount, Role: of.Role, Name: of.Name, ExpiresBy: s.env.Now.Add(n.Before),
		Revoked: new(false), IsIssuer: new(of.Subject == NoticeOfIssuers),
	}
	for c := range s.selectCertificates(q, s.certificateStatus()) {
		e := Expiry{token.Accessor(base64.RawStdEncoding.EncodeToString([]byte(c.ID()))), c.NotAfter()}
		if e.Deadline > s.env.Now && !n.hasSent(e) {
			if due = append(due, e); len(due) > n.Room() {
				break
			}
		}
	}
	return due
}

// ExpiringCertificate returns the certificate or issuer of an expiry from DueExpiries. It returns false
// if that was revoked, replaced or removed since.
func (m *Machine) ExpiringCertificate(e Expiry, now token.Instant) (ListedCertificate, bool) {
	id, _ := base64.RawStdEncoding.DecodeString(string(e.Accessor)) // any other text finds nothing
	c, found := m.certificates.find(certificate.ID(id), now)
	mt := m.mounts.mountByUUID(c.Mount)
	return ListedCertificate{c, mt.Path, mt.Type}, found && mt.Path != "" && c.RevokedAt == 0 && c.NotAfter == e.Deadline
}

// NextExpiry returns the earliest end of a notice's subjects, 0 if there is none.
func (m *Machine) NextExpiry(n *Notice) token.Instant {
	switch n.Certificates.Subject {
	case NoticeOfCustomers, NoticeOfBudgets:
		return 1 // a low budget is due at once
	case NoticeOfCertificates, NoticeOfIssuers:
		return m.certificates.table.NextExpiry()
	}
	return m.tokens.NextDeadline()
}
