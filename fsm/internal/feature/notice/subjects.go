package notice

import (
	"cmp"
	"encoding/base64"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/token"
)

// The subjects of notices other than tokens.
const (
	NoticeOfCertificates = "certificates"
	NoticeOfIssuers      = "issuers"
	NoticeOfCustomers    = "customers" // each EventBudgetLow of a customer
	NoticeOfBudgets      = "budgets"   // each EventBudgetLow of a budget without a plan
	NoticeOfRequests     = "requests"  // each pending access request of the root namespace
)

// maxNoticeSelector bounds each text of a NoticeCertificates.
const maxNoticeSelector = 256

// NoticeCertificates selects the certificates of a notice, as CertificateQuery does. The CBOR keys are
// on disk: never reuse one.
type NoticeCertificates struct {
	Subject string `cbor:"1,keyasint"` // NoticeOfCertificates, or another of those constants
	Mount   string `cbor:"2,keyasint,omitempty"`
	Role    string `cbor:"3,keyasint,omitempty"`
	Name    string `cbor:"4,keyasint,omitempty"`
}

// OfLowBudgets reports whether the notice announces low budgets, which are due at once.
func (n NoticeCertificates) OfLowBudgets() bool {
	return n.Subject == NoticeOfCustomers || n.Subject == NoticeOfBudgets
}

// DueAtOnce reports whether the notice announces its subjects when they appear, and not before their end.
func (n NoticeCertificates) DueAtOnce() bool {
	return n.OfLowBudgets() || n.Subject == NoticeOfRequests
}

// TimeOfDeadlines returns an instant in the time of the notice's deadlines. Certificates and the periods of
// budgets end at dates, and tokens at instants.
func (n NoticeCertificates) TimeOfDeadlines(calendar token.Calendar, at token.Instant) token.Instant {
	if n.Subject == "" || n.Subject == NoticeOfRequests {
		return at
	}
	return calendar.Date(at)
}

func (n NoticeCertificates) valid() bool {
	return n == NoticeCertificates{} || n.DueAtOnce() && n == NoticeCertificates{Subject: n.Subject} ||
		(n.Subject == NoticeOfCertificates || n.Subject == NoticeOfIssuers) &&
			max(len(n.Mount), len(n.Role), len(n.Name)) <= maxNoticeSelector
}

// dueCertificates is DueExpiries for a notice of certificates or issuers. It leaves out revoked ones.
func dueCertificates(s *search.Search, n *NoticeState) (due []Expiry) {
	of, now := n.Certificates, s.Env.Calendar.Date(s.Env.Now)
	q := search.CertificateQuery{
		Mount: of.Mount, Role: of.Role, Name: of.Name, ExpiresBy: now.Add(n.Before),
		Revoked: new(false), IsIssuer: new(of.Subject == NoticeOfIssuers),
	}
	for c := range s.SelectCertificates(q, s.CertificateStatus()) {
		e := Expiry{token.Accessor(base64.RawStdEncoding.EncodeToString([]byte(c.ID()))), c.NotAfter()}
		if e.Deadline > now && !n.HasSent(e) {
			if due = append(due, e); len(due) > n.Room() {
				break
			}
		}
	}
	return due
}

// ExpiringCertificate returns the certificate or issuer of an expiry from DueExpiries. It returns false
// if that was revoked, replaced or removed since.
func ExpiringCertificate(m *core.Machine, e Expiry, now token.Instant) (search.ListedCertificate, bool) {
	id, _ := base64.RawStdEncoding.DecodeString(string(e.Accessor)) // any other text finds nothing
	c, found := leases.CertificatesOf(m).FindByID(certificate.ID(id), now)
	mt := m.Mounts.MountByUUID(c.Mount)
	listed := search.ListedCertificate{Certificate: c, MountPath: mt.Path, MountType: mt.Type}
	return listed, found && mt.Path != "" && c.RevokedAt == 0 && c.NotAfter == e.Deadline
}

// NextExpiry returns the earliest end of a notice's subjects, 0 if there is none.
func NextExpiry(m *core.Machine, n *Notice) token.Instant {
	switch n.Certificates.Subject {
	case NoticeOfCustomers, NoticeOfBudgets:
		return 1 // a low budget is due at once
	case NoticeOfRequests:
		if ticket.HasRequests(m) {
			return 1
		}
		return 0
	case NoticeOfCertificates, NoticeOfIssuers:
		return m.Calendar().InstantOfDate(leases.CertificatesOf(m).Table.NextExpiry())
	}
	return m.Tokens.NextDeadline()
}

// dueBudgets is DueExpiries for a notice of customers or budgets. The deadline is the end of the period, so
// each budget is announced once in it.
func dueBudgets(f *core.Frozen, n *NoticeState, now token.Instant) (due []Expiry) {
	add := func(id token.BudgetID, lowUntil token.Date) {
		if lowUntil > f.Calendar().Date(max(f.Header().At, now)) {
			due = append(due, Expiry{token.Accessor(id.String()), lowUntil})
		}
	}
	if budgets := core.FrozenOf[core.FrozenBudgets](f); n.Certificates.Subject == NoticeOfCustomers {
		for c := range budgets.Customers {
			add(c.ID, c.LowUntil)
		}
	} else {
		for h := range budgets.Histories {
			add(h.ID, h.LowUntil)
		}
	}
	return slices.DeleteFunc(due, n.HasSent)
}

// dueRequests is DueExpiries for a notice of access requests.
func dueRequests(f *core.Frozen, n *NoticeState, now token.Instant) (due []Expiry) {
	ticket.VisitRequests(f, func(id token.Accessor, deadline token.Instant) {
		if e := (Expiry{id, deadline}); deadline > max(f.Header().At, now) && !n.HasSent(e) {
			due = append(due, e)
		}
	})
	slices.SortStableFunc(due, func(a, b Expiry) int { return cmp.Compare(a.Deadline, b.Deadline) })
	return due
}
