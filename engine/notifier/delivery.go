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
	Attempt  int          `json:"attempt"` // of this leader, from 1

	expiry fsm.Expiry
	record token.Record
	parent token.Accessor
	owner  fsm.Owner
	err    error
}

// lowCustomer describes a customer at the time of the delivery.
type lowCustomer struct {
	Name       string    `json:"name"`
	Plan       string    `json:"plan"`
	Requests   uint64    `json:"requests"`
	Used       uint64    `json:"used"`
	RefillTime time.Time `json:"refill_time"`
}

func (w *worker) newDelivery(name string, e fsm.Expiry) *delivery {
	id := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", w.notice.Name, e.Accessor, e.Deadline))
	return &delivery{
		ID: hex.EncodeToString(id[:16]), Event: name, Notice: w.notice.Name, Attempt: w.failures[e] + 1, expiry: e,
	}
}

func (d *delivery) auditRecord() *audit.Record {
	if c := d.Certificate; c != nil {
		return audit.CertificateNoticeRecord(d.ID, d.Notice, c.Mount, c.Serial, c.Expires)
	}
	if c := d.Customer; c != nil {
		return audit.CustomerNoticeRecord(d.ID, d.Notice, c.Name, c.Used, c.Requests)
	}
	record := audit.NoticeRecord(d.ID, d.Notice, &d.record)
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
				d.Certificate, ds = event.NewCertificate(m, &c), append(ds, d)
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
				d.Customer = &lowCustomer{a.Name, a.Plan.Name, a.Plan.Requests, a.Budget.Spent, e.Deadline.Time()}
				ds = append(ds, d)
			}
		}
	})
	return ds
}

// prepare returns the deliveries for the tokens that are still alive and have the same deadline.
func (w *worker) prepare(batch []fsm.Expiry) (ds []*delivery) {
	switch w.notice.Certificates.Subject {
	case fsm.NoticeOfCustomers:
		return w.prepareCustomers(batch)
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
			parent, _ := m.Lookup(rec.Parent, now)
			d := w.newDelivery("token.expiring", e)
			d.record, d.parent, d.owner = rec, parent.Accessor, m.Owner(rec.Login.Entity).Brief()
			ds = append(ds, d)
		}
	})
	for _, d := range ds {
		d.Token = event.NewToken(new(w.cfg.Vouched(&d.record)), d.parent)
		d.Token.Owner = d.owner
	}
	return ds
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
	for _, d := range ds {
		if d.err == nil {
			sent, records = append(sent, d.expiry), append(records, d.auditRecord())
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
