package leases

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// ChangeCertificates is a transaction of a secrets engine that also changes the certificates of its
// mount. Apply does everything or nothing.
type ChangeCertificates struct {
	Step core.Transact `cbor:"1,keyasint"`
	// Path is that of the request, and Owner the entity for which its token counts.
	Path  string      `cbor:"2,keyasint,omitempty"`
	Owner identity.ID `cbor:"3,keyasint,omitzero"`

	Added          []NewCertificate         `cbor:"4,keyasint,omitempty"` // at most one may be tied
	Revoked        []CertificateRevocation  `cbor:"5,keyasint,omitempty"`
	Issuers        []CertificateDescription `cbor:"6,keyasint,omitempty"`
	RemovedIssuers []string                 `cbor:"7,keyasint,omitempty"`

	// Account is the token for which rate limits count a caller without an Owner, if that is another one.
	Account token.Accessor `cbor:"8,keyasint,omitempty"`
	// Origin is the trail of the caller, which may be a batch token, from core.OriginVersion on.
	Origin token.Origin `cbor:"30,keyasint,omitempty"`
}

// NewCertificate is a certificate that an engine has issued.
type NewCertificate struct {
	Certificate CertificateDescription `cbor:"1,keyasint"`
	Tied        bool                   `cbor:"2,keyasint,omitempty"`
	Lease       string                 `cbor:"3,keyasint,omitempty"` // the ID of its lease; implies Tied
}

func (n NewCertificate) isTied() bool { return n.Tied || n.Lease != "" }

// CertificateRevocation revokes a certificate. The proposer chooses the time, because it renders the
// response in advance.
type CertificateRevocation struct {
	// Certificate needs only its serial, unless the revocation is to store it.
	Certificate CertificateDescription `cbor:"1,keyasint"`
	At          token.Instant          `cbor:"2,keyasint"`
}

func (r CertificateRevocation) stores() bool { return r.Certificate.Issuer != "" }

// Bounds of ChangeCertificates.
const (
	// One import or deletion may change all issuers of a mount.
	maxCertificateChanges, earlierCertificateChanges = 4096, 256
	// minCertificateShare is the memory that the certificates of any requester may have, and
	// unbudgetedCertificateShare the most in a cluster without a memory budget.
	minCertificateShare        = 1 << 20
	unbudgetedCertificateShare = 4 << 30
)

func (*ChangeCertificates) Kind() core.Kind       { return KindChangeCertificates }
func (*ChangeCertificates) Scoped()               {}
func (c *ChangeCertificates) Sender() core.Caller { return c.Step.Caller }

func (c *ChangeCertificates) Traits() core.Traits {
	return core.Traits{RelievesBudget: len(c.Added) == 0 && len(c.Revoked) > 0, Prechecks: true}
}

func (*ChangeCertificates) Needs() core.Requirement {
	return core.Since(CertificateVersion, refusal.CertificatesUnsupported)
}

// findCertificate returns the certificate with the serial of d in the mount with that UUID, or nil.
func findCertificate(m *core.Machine, uuid string, d *CertificateDescription) *certificate.Record {
	return CertificatesOf(m).Table.Find(certificate.SerialID(uuid, string(d.Serial)))
}

// Conflicts also reports a certificate that was revoked meanwhile, so that the response has the time
// of its first revocation.
func (c *ChangeCertificates) Conflicts(m *core.Machine) bool {
	return c.Step.Conflicts(m) || slices.ContainsFunc(c.Revoked, func(r CertificateRevocation) bool {
		old := findCertificate(m, c.Step.UUID, &r.Certificate)
		return old != nil && !old.Expired(m.Date()) &&
			(CertificatesOf(m).Table.Listed(old) != 0 || r.stores() && old.Issuer() != r.Certificate.Issuer)
	})
}

func (c *ChangeCertificates) Growth(m *core.Machine) core.Growth {
	switch step := c.Step.Growth(m); {
	case len(c.Added) > 0:
		return core.OrdinaryGrowth
	case step != core.NoGrowth:
		return step
	case slices.ContainsFunc(c.Revoked, CertificateRevocation.stores):
		return core.RevocationGrowth
	case len(c.Issuers) > 0:
		return core.UpkeepGrowth
	}
	return core.NoGrowth
}

func (c *ChangeCertificates) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	mt, r, ok := x.ResolveMount(m, c.Step.Mount, c.Step.UUID)
	if !ok {
		return r
	}
	// scope: Owner and Account describe the caller.
	origin := certificate.Row{Mount: mt.UUID, Stored: x.At, Path: c.Path, Owner: c.Owner, Account: c.Account}
	if x.Caller != 0 {
		origin.Accessor = new(m.Tokens.Forest.Token(x.Caller).Copy()).Accessor()
	}
	if r, ok := c.validate(m, mt.UUID); !ok {
		return r
	}
	if r, ok := c.admit(m, x, &origin); !ok {
		return r
	}
	r = c.applyStep(m, x)
	if r.Code == 0 {
		c.change(m, x, origin)
	}
	return r
}

func (c *ChangeCertificates) GoingBack(m *core.Machine) core.Outcome { return c.Step.GoingBack(m) }

// validate returns a refusal and false if no caller could make the changes in the mount with that UUID.
func (c *ChangeCertificates) validate(m *core.Machine, uuid string) (core.Result, bool) {
	mostChanges := core.Bound(&m.Meta, earlierCertificateChanges, maxCertificateChanges)
	switch {
	case len(c.Added)+len(c.Revoked)+len(c.Issuers)+len(c.RemovedIssuers) > mostChanges:
		return core.Refuse(core.Invalid, refusal.TooManyCertificateChanges, mostChanges), false
	case c.Origin != "" && !m.Meta.Supports(core.OriginVersion):
		return core.Refuse(core.Invalid, refusal.OriginsUnsupported, core.OriginVersion), false
	case c.Step.Login != nil || c.Step.Renew != nil:
		return core.Refuse(core.Invalid, refusal.SeveralEffects), false
	}
	most := core.Bound(&m.Meta, certificate.EarlierBytes, certificate.MaxBytes)
	valid := uuid != "" && max(len(c.Path), len(c.Account)) <= lease.MaxName
	added, tied := map[string]bool{}, 0
	for _, n := range c.Added {
		serial := string(n.Certificate.Serial)
		if valid = valid && n.Certificate.ValidWithin(most); valid && (added[serial] || findCertificate(m, uuid, &n.Certificate) != nil) {
			return core.Refuse(core.Invalid, refusal.DuplicateSerial, SerialText(serial)), false
		}
		if added[serial] = true; n.isTied() {
			tied++
		}
	}
	for _, r := range c.Revoked {
		valid = valid && r.At > 0 && (!r.stores() || r.Certificate.ValidWithin(most))
	}
	for _, d := range c.Issuers {
		valid = valid && d.ValidWithin(most)
	}
	switch {
	case !valid:
		return core.Refuse(core.Invalid, refusal.InvalidCertificate, certificate.MaxSerial, most), false
	case tied > 1:
		return core.Refuse(core.Invalid, refusal.SeveralEffects), false
	}
	return core.Result{}, true
}

// admit returns a refusal and false if this caller cannot have the new certificates.
func (c *ChangeCertificates) admit(m *core.Machine, x *core.ApplyContext, origin *certificate.Row) (core.Result, bool) {
	caller := m.Tokens.Forest.Token(x.Caller)
	if r, ok := c.admitMemory(m, origin, x.Caller != 0 && quotacount.IsPlainRoot(caller)); !ok {
		return r, false
	}
	switch i := slices.IndexFunc(c.Added, NewCertificate.isTied); {
	case i < 0:
	case x.Caller == 0:
		return core.Refuse(core.Invalid, refusal.TiedToBatchToken), false
	case caller.UseLimited() && caller.UsesLeft() == 0:
		return core.Refuse(core.Invalid, refusal.TiedToLastUse), false
	case c.Added[i].Lease == "": // addLease asks the quotas for the others
		return QuotasOf(m).admitFor(x.Caller, leasecount.OfLease(c.Path, caller.Login()))
	}
	return core.Result{}, true
}

// admitMemory returns a refusal and false if the new rows have no room. All certificates together get
// half of the budget, so that they leave room for tokens, and one requester gets as much as is still
// free of that half. Another eighth is reserved for replacing a leaked key: for new roots, for what a
// root token signs without a role, and for revocations that store their certificate.
func (c *ChangeCertificates) admitMemory(m *core.Machine, origin *certificate.Row, byRoot bool) (core.Result, bool) {
	issues := len(c.Added) > 0
	if !issues && (byRoot || !slices.ContainsFunc(c.Revoked, CertificateRevocation.stores)) {
		return core.Result{}, true
	}
	table, room := &CertificatesOf(m).Table, int64(unbudgetedCertificateShare)
	if budget := m.Budget.Limit(); budget != 0 {
		all, limit := int64(table.Footprint()), budget/2
		byRole := slices.ContainsFunc(c.Added, func(n NewCertificate) bool { return n.Certificate.Role != "" })
		if !issues || len(c.Issuers) > 0 || byRoot && !byRole {
			limit += budget / 8
		}
		if all >= limit {
			return core.Refuse(core.TooMany, refusal.CertificatesFull, core.FormatBytes(all)), false
		}
		room = min(limit-all, budget-m.MemoryUsed())
	}
	held := table.Share(certificate.RequesterOf(origin.Owner, cmp.Or(origin.Account, origin.Accessor)))
	if !byRoot && held > max(minCertificateShare, room) {
		return core.Refuse(core.TooMany, refusal.CertificateShareExceeded, core.FormatBytes(held)), false
	}
	return core.Result{}, true
}

// applyStep writes the storage, and adds the lease if there is one. It is the last step that may refuse.
func (c *ChangeCertificates) applyStep(m *core.Machine, x *core.ApplyContext) core.Result {
	for _, n := range c.Added {
		if ttl := n.Certificate.NotAfter.Sub(m.Date()); n.Lease != "" {
			draft := LeaseDraft{ID: n.Lease, TTL: ttl, MaxTTL: ttl}
			return addLease(m, x, &c.Step, &draft, lease.Active, n.Certificate.Serial)
		}
	}
	return c.Step.Apply(m, x)
}

// change makes the changes of the table. origin has the fields that all new rows share.
func (c *ChangeCertificates) change(m *core.Machine, x *core.ApplyContext, origin certificate.Row) {
	table := &CertificatesOf(m).Table
	for _, n := range c.Added {
		row := origin
		// scope: the lease is new.
		if row.Description, row.Lease, row.Origin = n.Certificate, n.Lease, c.Origin; n.isTied() {
			login := m.Tokens.Forest.Token(x.Caller).Login()
			table.AddTied(row, c.Step.Caller.Token, leasecount.OfLease(c.Path, login).Entity)
		} else {
			table.Add(row)
		}
		event := certificateEvent(EventCertificateIssued, string(row.Serial), c.Path)
		if x.Caller != 0 {
			event.Token = m.Tokens.Forest.Token(x.Caller).Copy()
		}
		m.Meta.Events.Add(event)
	}
	for _, r := range c.Revoked {
		row := origin
		row.Description = r.Certificate
		if old := table.Find(row.ID()); r.stores() && (old == nil || old.Expired(m.Date())) {
			table.Remove(row.ID(), x.At)
			table.Add(row)
		}
		if stored := table.Find(row.ID()); stored != nil {
			table.Revoke(stored, r.At, x.At)
		}
	}
	for _, issuer := range c.RemovedIssuers {
		table.Remove(certificate.IssuerID(origin.Mount, issuer), x.At)
	}
	for _, d := range c.Issuers {
		row := origin
		row.Description, row.IsIssuer = d, true
		table.Remove(row.ID(), x.At)
		table.Add(row)
	}
}
