package search

import (
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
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
	ExpiresBy token.Date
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
		if strings.Contains(unicode15.ToLower(name), lowerPart) {
			return true
		}
	}
	return false
}

// ListedCertificate is a certificate with the present path and the type of its mount.
type ListedCertificate struct {
	leases.Certificate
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
	if s.within != nil {
		return page // only the root namespace searches certificates
	}
	status, size, last := s.CertificateStatus(), 0, ""
	for c, path := range s.SelectCertificates(q, status) {
		switch page.Count++; {
		case c.ExpiryKey() <= after:
		case len(page.Certificates) == limit || size > maxPageBytes:
			page.Next = last
		default:
			listed := ListedCertificate{status.Describe(c), path, ordered.At(s.mounts, path).Type}
			page.Certificates, last = append(page.Certificates, listed), c.ExpiryKey()
			size += 2 * len(listed.Bytes) // the names are in the bytes again
		}
	}
	return page
}

// SelectCertificates yields the matches with the paths of their mounts, in the order of their expiry.
// A root that is also stored under its serial appears only as an issuer.
func (s *Search) SelectCertificates(
	q CertificateQuery, status *leases.CertificateStatus,
) iter.Seq2[*certificate.Record, string] {
	q.Name = unicode15.ToLower(q.Name)
	paths, roots := map[string]string{}, map[certificate.ID]bool{}
	for path, mt := range ordered.All(s.mounts) {
		if q.Mount == "" || q.Mount == path {
			paths[mt.UUID] = path
			for root := range s.certificates.Roots(mt.UUID) {
				roots[root.ID()] = true
			}
		}
	}
	now := s.Env.Calendar.Date(s.Env.Now)
	return func(yield func(*certificate.Record, string) bool) {
		for c := range s.certificates.ByExpiry {
			if q.ExpiresBy != 0 && c.NotAfter() > q.ExpiresBy {
				return
			}
			path := paths[c.Mount()]
			if path != "" && !c.Expired(now) && q.matches(c) && !roots[c.ID()] &&
				(q.Revoked == nil || *q.Revoked == (status.RevokedAt(c) != 0)) && !yield(c, path) {
				return
			}
		}
	}
}

// CertificateStatus returns the status of a frozen copy, which has no index by hash. The first question
// about a tied certificate therefore reads all tokens.
func (s *Search) CertificateStatus() *leases.CertificateStatus {
	var alive map[token.Hash]bool
	status := &leases.CertificateStatus{View: &s.certificates, Leases: s.leases, Now: s.Env.Now, Calendar: s.Env.Calendar}
	status.Alive = func(h token.Hash) bool {
		if alive == nil {
			alive = s.liveHolders()
		}
		return alive[h]
	}
	return status
}

func (s *Search) liveHolders() map[token.Hash]bool {
	alive := make(map[token.Hash]bool, s.certificates.HolderCount())
	for h := range s.certificates.Holders {
		alive[h.Token] = false
	}
	for ref := range s.View.Tokens {
		if _, holds := alive[s.View.Hash(ref)]; holds {
			alive[s.View.Hash(ref)] = true
		}
	}
	return alive
}
