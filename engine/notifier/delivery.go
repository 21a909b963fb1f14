package notifier

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/engine/webhook"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
)

var errNoDevice = errors.New("the notice has no url, and no audit device is enabled")

// delivery is one attempt to announce an expiry. Its JSON form is the body of the call.
type delivery struct {
	ID     string       `json:"id"` // the same for all attempts, on every leader
	Event  string       `json:"event"`
	Notice string       `json:"notice"`
	Token  *event.Token `json:"token,omitempty"`
	// Certificate replaces Token in a notice of certificates or issuers.
	Certificate *event.Certificate `json:"certificate,omitempty"`
	// Customer replaces Token in a notice of customers.
	Customer *lowCustomer `json:"customer,omitempty"`
	// Budget is set in a notice of budgets. Token then is the one whose request has made it low.
	Budget *lowBudget `json:"budget,omitempty"`
	// Request replaces Token in a notice of requests. Text then says the same for the incoming webhook of a chat.
	Request *accessStep `json:"request,omitempty"`
	Text    string      `json:"text,omitempty"`
	Attempt int         `json:"attempt"` // of this leader, from 1

	expiry    fsm.Expiry
	record    token.Record
	parent    token.Accessor
	owner     fsm.Owner
	namespace string // the path of that of the token
	err       error
}

// lowCustomer describes a customer at the time of the delivery.
type lowCustomer struct {
	Name string `json:"name"`
	Plan string `json:"plan"`
	spending
}

// lowBudget describes the budget of a tree of tokens at the time of the delivery.
type lowBudget struct {
	ID string `json:"id"`
	spending
}

type spending struct {
	Requests   uint64    `json:"requests"`
	Used       uint64    `json:"used"`
	RefillTime time.Time `json:"refill_time"`
}

func spendingOf(b *budget.Budget) spending {
	return spending{b.Limits.Requests, b.Spent, b.RefillAt.Time()}
}

func (w *worker) newDelivery(name string, e fsm.Expiry) *delivery {
	id := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", w.notice.Name, e.Accessor, e.Deadline))
	return &delivery{
		ID: hex.EncodeToString(id[:16]), Event: name, Notice: w.notice.Name, Attempt: w.failures[e] + 1, expiry: e,
	}
}

func (d *delivery) auditRecord(calendar token.Calendar) *audit.Record {
	if c := d.Certificate; c != nil {
		return audit.CertificateNoticeRecord(d.ID, d.Notice, c.Mount, c.Serial, c.Expires)
	}
	if c := d.Customer; c != nil {
		return audit.BudgetNoticeRecord(d.ID, d.Notice, "sys/grove/customers/"+c.Name, c.Used, c.Requests)
	}
	if b := d.Budget; b != nil {
		return audit.BudgetNoticeRecord(d.ID, d.Notice, "sys/grove/budgets/"+b.ID, b.Used, b.Requests)
	}
	if r := d.Request; r != nil {
		return audit.AccessNoticeRecord(d.ID, d.Notice, "sys/grove/access/requests/"+r.ID, d.Event)
	}
	record := audit.NoticeRecord(calendar, d.ID, d.Notice, &d.record)
	record.Auth.SetOwner(d.owner)
	return record
}

// prepareCertificates returns the deliveries for the certificates or issuers that are still good.
func (w *worker) prepareCertificates(batch []fsm.Expiry) (ds []*delivery) {
	name, now := "certificate.expiring", w.now()
	if w.notice.Certificates.Subject == fsm.NoticeOfIssuers {
		name = "issuer.expiring"
	}
	w.cfg.Store.View(func(m *fsm.Machine) {
		for _, e := range batch {
			if c, good := m.ExpiringCertificate(e, now); good {
				d := w.newDelivery(name, e)
				d.Certificate, ds = event.NewCertificate(m.Root(), &c), append(ds, d)
			}
		}
	})
	return ds
}

// prepareCustomers returns the deliveries for the customers that still exist, until their month ends.
func (w *worker) prepareCustomers(batch []fsm.Expiry) (ds []*delivery) {
	now := w.now()
	w.cfg.Store.View(func(m *fsm.Machine) {
		for _, e := range batch {
			a, exists := m.TokenBudgets().Account(token.ParseBudgetID(string(e.Accessor)), now)
			if exists && a.Budget.RefillAt == e.Deadline {
				d := w.newDelivery(string(fsm.EventBudgetLow), e)
				d.Customer = &lowCustomer{a.Name, a.Plan.Name, spendingOf(&a.Budget)}
				ds = append(ds, d)
			}
		}
	})
	return ds
}

// prepareBudgets returns the deliveries for the budgets that still exist, until their period ends.
func (w *worker) prepareBudgets(batch []fsm.Expiry) (ds []*delivery) {
	now := w.now()
	w.cfg.Store.View(func(m *fsm.Machine) {
		for _, e := range batch {
			id := token.ParseBudgetID(string(e.Accessor))
			if chain := m.TokenBudgets().Chain(id, now); len(chain) > 0 && chain[0].RefillAt == e.Deadline {
				d := w.newDelivery(string(fsm.EventBudgetLow), e)
				d.Budget, ds = &lowBudget{id.String(), spendingOf(&chain[0])}, append(ds, d)
				history, _ := m.TokenBudgets().History(id, now)
				if rec, alive := m.LookupAccessor(history.LowBy, now); alive {
					d.readToken(m, rec, now)
				}
			}
		}
	})
	return w.describeTokens(ds)
}

// readToken keeps a token with its parent and its owner for describeTokens.
func (d *delivery) readToken(m *fsm.Machine, rec token.Record, now token.Instant) {
	parent, _ := m.Lookup(rec.Parent, now)
	d.record, d.parent, d.owner = rec, parent.Accessor, m.View().Owner(rec.Login.Entity).Brief()
	d.namespace, _ = m.View().Namespaces().PathOf(rec.Namespace())
}

// describeTokens must not be called inside Store.View.
func (w *worker) describeTokens(ds []*delivery) []*delivery {
	calendar := engine.CalendarOf(w.cfg.Store)
	for _, d := range ds {
		if d.record.Accessor != "" {
			d.Token = event.NewToken(calendar, new(w.cfg.Vouched(&d.record)), d.parent)
			d.Token.Owner, d.Token.NamespacePath = d.owner, d.namespace
		}
	}
	return ds
}

// prepare returns the deliveries for the tokens that are still alive and have the same deadline.
func (w *worker) prepare(batch []fsm.Expiry) (ds []*delivery) {
	switch w.notice.Certificates.Subject {
	case fsm.NoticeOfCustomers:
		return w.prepareCustomers(batch)
	case fsm.NoticeOfBudgets:
		return w.prepareBudgets(batch)
	case fsm.NoticeOfRequests:
		return w.prepareRequests(batch)
	case fsm.NoticeOfCertificates, fsm.NoticeOfIssuers:
		return w.prepareCertificates(batch)
	}
	now := w.now()
	w.cfg.Store.View(func(m *fsm.Machine) {
		for _, e := range batch {
			rec, alive := m.LookupAccessor(e.Accessor, now)
			if !alive || m.Tokens().EarliestDeadline(rec.Hash) != e.Deadline {
				continue
			}
			rec.Deadline = e.Deadline // an ancestor may end first
			d := w.newDelivery("token.expiring", e)
			d.readToken(m, rec, now)
			ds = append(ds, d)
		}
	})
	return w.describeTokens(ds)
}

// deliver calls the receiver, if there is one, and audits the successful deliveries. It returns
// their expiries, and one of the errors.
func (w *worker) deliver(ctx context.Context, r *webhook.Receiver, ds []*delivery) (sent []fsm.Expiry, failure error) {
	if r.URL != "" {
		var calls sync.WaitGroup
		for _, d := range ds {
			calls.Go(func() { d.err = w.sender.Send(ctx, r, d.ID, d) })
		}
		calls.Wait()
	}
	var records []*audit.Record
	calendar := engine.CalendarOf(w.cfg.Store)
	for _, d := range ds {
		if d.err == nil {
			sent, records = append(sent, d.expiry), append(records, d.auditRecord(calendar))
			continue
		}
		w.failures[d.expiry]++
		if !errors.As(failure, new(*engine.RetryLater)) {
			failure = d.err
		}
	}
	// A failed device, which the broker reports, is no reason to call a receiver twice.
	if err := w.writeAudit(records); err != nil && r.URL == "" {
		return nil, err
	}
	return sent, failure
}

func (w *worker) writeAudit(records []*audit.Record) error {
	devices := func() (t *table.Table) {
		w.cfg.Store.View(func(m *fsm.Machine) { t = m.Audit() })
		return t
	}
	switch {
	case len(records) == 0:
		return nil
	case len(devices().Devices) == 0:
		return errNoDevice
	}
	w.cfg.Audit.Sync(devices)
	return w.cfg.Audit.WriteAll(records)
}
