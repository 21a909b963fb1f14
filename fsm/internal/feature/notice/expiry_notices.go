package notice

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of expiry notices.
const (
	maxNotices        = 1024
	earlierNotices    = 32 // below core.WideBoundsVersion
	maxNoticeName     = 128
	maxNoticeReceiver = 96 << 10
	// MaxNoticeError is the largest length of Notice.LastError.
	MaxNoticeError = 1024
	// MaxSentExpiries is the number of expiries that one notice remembers as announced.
	MaxSentExpiries = 1 << 18
	// noticeStep is the number of expiries that one command adds, and the number that it removes.
	noticeStep = 256
)

// Notice configures the announcement of expiries. The CBOR keys are on disk: never reuse one.
type Notice struct {
	Name   string        `cbor:"1,keyasint"`
	Filter string        `cbor:"2,keyasint,omitempty"`
	Before time.Duration `cbor:"3,keyasint"`
	// Receiver holds the encrypted URL and secret. It is empty if notices are only audited.
	Receiver  []byte `cbor:"4,keyasint,omitempty"`
	Version   uint64 `cbor:"5,keyasint,omitempty"` // counts the writes
	Sent      uint64 `cbor:"6,keyasint,omitempty"`
	LastError string `cbor:"7,keyasint,omitempty"` // "" while deliveries succeed

	Dialect filter.Dialect `cbor:"8,keyasint,omitempty"`
	// Certificates is zero in a notice for tokens.
	Certificates NoticeCertificates `cbor:"9,keyasint,omitzero"`
}

// check returns an error if the notice is invalid.
func (n *Notice) check(prepared *core.Preselection, knowsFields func(*filter.Filter) bool) error {
	switch {
	case n.Name == "" || len(n.Name) > maxNoticeName:
		return refusal.New(refusal.NoticeName, maxNoticeName)
	case n.Before < time.Second && !n.Certificates.DueAtOnce() || n.Before < 0 || n.Before > core.MaxLife:
		return refusal.New(refusal.NoticeLeadTime)
	case len(n.Receiver) > maxNoticeReceiver:
		return refusal.New(refusal.NoticeReceiverTooLarge, len(n.Receiver), maxNoticeReceiver)
	case !n.Certificates.valid() || n.Certificates.Subject != "" && n.Filter != "":
		return refusal.New(refusal.InvalidNoticeSubject, maxNoticeSelector)
	}
	if f, err := prepared.Parse(n.Filter, n.Dialect); err != nil || !knowsFields(f) {
		return refusal.New(refusal.InvalidFilter) // the parser's texts must not become state
	}
	return nil
}

// Expiry is the real end of one token or certificate. The CBOR keys are on disk: never reuse one.
type Expiry struct {
	Accessor token.Accessor `cbor:"1,keyasint"` // for a certificate, its ID in base64
	Deadline token.Instant  `cbor:"2,keyasint"`
}

// key sorts expiries by their deadline.
func (e Expiry) key() string {
	return string(binary.BigEndian.AppendUint64(make([]byte, 0, 8), uint64(e.Deadline))) + string(e.Accessor)
}

func expiryOfKey(key string) Expiry {
	return Expiry{token.Accessor(key[8:]), token.Instant(binary.BigEndian.Uint64([]byte(key[:8])))}
}

// NoticeState is a notice with the expiries that it has announced. It is an immutable value.
type NoticeState struct {
	Notice
	sent ordered.Tree[struct{}] // by Expiry.key, until the deadline has passed
}

// HasSent reports whether the notice has announced e.
func (n *NoticeState) HasSent(e Expiry) bool {
	_, ok := ordered.Get(n.sent, e.key())
	return ok
}

// Room returns how many more expiries the notice can remember.
func (n *NoticeState) Room() int { return MaxSentExpiries - ordered.Len(n.sent) }

// HasPassed reports whether the notice remembers a deadline at or before now, which RecordNotices
// would remove.
func (n *NoticeState) HasPassed(now token.Instant) (passed bool) {
	ordered.From(n.sent, "", func(key string, _ struct{}) bool {
		passed = expiryOfKey(key).Deadline <= now
		return false
	})
	return passed
}

// Notices holds the expiry notices. A copy is immutable.
type Notices struct{ byName ordered.Tree[NoticeState] }

// Of returns the expiry notices.
func Of(m *core.Machine) *Notices { return core.AreaOf[*Notices](m) }

// Get returns the notice with that name.
func (ns Notices) Get(name string) (NoticeState, bool) { return ordered.Get(ns.byName, name) }

// All yields the notices, sorted by name.
func (ns Notices) All(yield func(string, NoticeState) bool) { ordered.From(ns.byName, "", yield) }

func (ns *Notices) put(n NoticeState) { ns.byName = ordered.Put(ns.byName, n.Name, n, 0) }

// PutNotice writes a notice. Notice.Version is that of the replaced one, 0 for a new one. Expiries
// that the notice has announced are not announced again.
type PutNotice struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Notice Notice      `cbor:"2,keyasint"`
}

func (*PutNotice) Kind() core.Kind                      { return KindPutNotice }
func (*PutNotice) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (c *PutNotice) Sender() core.Caller                { return c.Caller }

func (c *PutNotice) Needs() core.Requirement {
	if c.Notice.Certificates.Subject == NoticeOfRequests {
		return core.Since(ticket.TicketVersion, refusal.TicketsUnsupported)
	}
	if c.Notice.Certificates.OfLowBudgets() {
		return core.NeedsCustomers
	}
	if c.Notice.Certificates != (NoticeCertificates{}) {
		return core.Since(leases.CertificateVersion, refusal.CertificatesUnsupported)
	}
	return core.Since(core.FilterVersion, refusal.NoticeUnsupported)
}

// Conflicts reports whether the notice has changed since the proposer read it to fill in the fields
// that the request omitted.
func (c *PutNotice) Conflicts(m *core.Machine) bool {
	old, _ := Of(m).Get(c.Notice.Name)
	return old.Version != c.Notice.Version
}

func (c *PutNotice) Growth(m *core.Machine) core.Growth {
	if _, ok := Of(m).Get(c.Notice.Name); ok {
		return core.UpkeepGrowth
	}
	return core.OrdinaryGrowth
}

func (c *PutNotice) Preselection() core.PreselectionRequest {
	if c.Notice.Dialect == filter.Original {
		return ""
	}
	return core.PreselectionRequest(core.ForParsing + c.Notice.Filter)
}

func (c *PutNotice) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	n, known := Of(m).Get(c.Notice.Name)
	most := core.Bound(&m.Meta, earlierNotices, maxNotices)
	switch err := c.Notice.check(m.Tokens.Preselections.Take(c.Preselection()), m.Meta.KnowsFields); {
	case c.Notice.Dialect > m.FilterDialect():
		return core.Refuse(core.Invalid, refusal.NoticeDialectUnsupported, core.DialectVersion)
	case err != nil:
		return core.RefuseFor(core.Invalid, err)
	case !known && ordered.Len(Of(m).byName) >= most:
		return core.Refuse(core.Invalid, refusal.TooManyNotices, most)
	}
	next := c.Notice
	next.Version, next.Sent, next.LastError = n.Version+1, n.Sent, ""
	Of(m).put(NoticeState{next, n.sent})
	return core.Result{}
}

// DeleteNotice deletes a notice and forgets its announcements. A missing notice is no error.
type DeleteNotice struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Name   string      `cbor:"2,keyasint"`
}

func (*DeleteNotice) Kind() core.Kind       { return KindDeleteNotice }
func (c *DeleteNotice) Sender() core.Caller { return c.Caller }

func (c *DeleteNotice) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	ns := Of(m)
	ns.byName = ordered.Delete(ns.byName, c.Name)
	return core.Result{}
}

func (c *DeleteNotice) GoingBack(*core.Machine) core.Outcome {
	return core.DeletionHolds(c, "notice "+c.Name, func(m *core.Machine) bool { _, ok := Of(m).Get(c.Name); return ok })
}

// RecordNotices records the result of deliveries, and forgets deadlines that have passed.
type RecordNotices struct {
	Name  string   `cbor:"1,keyasint"`
	Sent  []Expiry `cbor:"2,keyasint,omitempty"`
	Error string   `cbor:"3,keyasint,omitempty"`
}

func (*RecordNotices) Kind() core.Kind                      { return KindRecordNotices }
func (*RecordNotices) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (c *RecordNotices) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	n, known := Of(m).Get(c.Name)
	switch {
	case !known:
		return core.Refuse(core.NotFound, refusal.NoticeNotFound, c.Name)
	case len(c.Sent) > min(noticeStep, n.Room()) || len(c.Error) > MaxNoticeError:
		return core.Refuse(core.Invalid, refusal.NoticeRecordTooLarge, c.Name)
	}
	for _, e := range c.Sent {
		if !n.HasSent(e) {
			n.sent = ordered.Put(n.sent, e.key(), struct{}{}, 0)
			n.Sent++
		}
	}
	before, now := n.sent, n.Certificates.TimeOfDeadlines(m.Calendar(), x.At)
	ordered.From(before, "", func(key string, _ struct{}) bool {
		if expiryOfKey(key).Deadline > now {
			return false
		}
		n.sent = ordered.Delete(n.sent, key)
		return ordered.Len(before)-ordered.Len(n.sent) < noticeStep
	})
	n.LastError = c.Error
	Of(m).put(n)
	return core.Result{}
}

// DueExpiries returns the expiries that a notice has to announce at now, earliest first.
func DueExpiries(f *core.Frozen, n *NoticeState, now token.Instant) (due []Expiry, err error) {
	switch n.Certificates.Subject {
	case NoticeOfCustomers, NoticeOfBudgets:
		return dueBudgets(f, n, now), nil
	case NoticeOfRequests:
		return dueRequests(f, n, now), nil
	case NoticeOfCertificates, NoticeOfIssuers:
		return dueCertificates(search.New(f, now), n), nil
	}
	parsed, err := n.Dialect.Parse(n.Filter)
	if err != nil {
		return nil, err
	}
	search := search.New(f, now)
	search.Env.IgnoreCost = true
	view, until := search.View, search.Env.Now.Add(n.Before)
	selected, err := search.Select(parsed)
	if err != nil {
		return nil, err
	}
	for ref := range selected.All {
		if deadline := view.End(ref); core.IsPast(deadline, until) {
			if e := (Expiry{view.Accessor(ref), deadline}); !n.HasSent(e) {
				due = append(due, e)
			}
		}
	}
	slices.SortFunc(due, func(a, b Expiry) int {
		return cmp.Or(cmp.Compare(a.Deadline, b.Deadline), cmp.Compare(a.Accessor, b.Accessor))
	})
	return due, nil
}

// Check has nothing to do: the commands and the restore of each row enforce the bounds.
func (*Notices) Check(*core.Machine) error { return nil }

// BelongsTo lets a restore take the notices of the snapshot, whose announcements describe the restored tokens.
func (*Notices) BelongsTo() core.Side { return core.Data }

func (ns *Notices) Memory() []core.MemoryCount {
	return core.CountedAs("notices", func() int { return ns.footprint() })
}

// Estimated memory of a notice, including its last error, and of an announced expiry.
const (
	noticeBytes        = 2048
	sentExpiryBytes    = footprint.TreeEntry + 32
	certificateIDBytes = 64 // beyond an accessor
)

// footprint inspects each of the few notices.
func (ns Notices) footprint() (n int) {
	for _, notice := range ns.All {
		n += noticeBytes + footprint.Text(len(notice.Filter)+len(notice.Receiver)) +
			ordered.Len(notice.sent)*sentExpiryBytes
		if notice.Certificates.Subject != "" {
			n += ordered.Len(notice.sent) * certificateIDBytes
		}
	}
	return n
}

// SentExpiryRow is an expiry that a notice has announced.
type SentExpiryRow struct {
	Notice string `cbor:"1,keyasint"`
	Expiry Expiry `cbor:"2,keyasint"`
}

// The kinds of the snapshot rows of expiry notices.
const (
	RowNotice     core.RowKind = 156
	RowSentExpiry core.RowKind = 157
)

func (ns *Notices) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowNotice, "notices", ns.restoreNotice),
		core.NewRowType(RowSentExpiry, "sent_notices", ns.restoreExpiry),
	}
}

func (ns *Notices) restoreNotice(n Notice) error {
	if _, known := ns.Get(n.Name); known || ordered.Len(ns.byName) >= maxNotices {
		return fmt.Errorf("notice %q is a duplicate or exceeds the limit", n.Name)
	}
	ns.put(NoticeState{Notice: n})
	return n.check(&core.Preselection{}, func(*filter.Filter) bool { return true })
}

func (ns *Notices) restoreExpiry(r SentExpiryRow) error {
	n, known := ns.Get(r.Notice)
	if !known || n.Room() == 0 || n.HasSent(r.Expiry) {
		return fmt.Errorf("unexpected expiry of notice %q", r.Notice)
	}
	n.sent = ordered.Put(n.sent, r.Expiry.key(), struct{}{}, 0)
	ns.put(n)
	return nil
}

func (ns *Notices) Freeze(*core.Machine) core.FrozenArea { return *ns }
func (ns Notices) Portable() core.FrozenArea             { return ns }

func (ns Notices) Rows() []core.RowSet {
	return []core.RowSet{core.RowsOf(RowNotice, ns.list()), core.RowsFrom(RowSentExpiry, ns.sentExpiries)}
}

// list returns the notices without their announcements, sorted by name.
func (ns Notices) list() (all []Notice) {
	for _, n := range ns.All {
		all = append(all, n.Notice)
	}
	return all
}

// sentExpiries yields the announced expiries, sorted by notice and deadline.
func (ns Notices) sentExpiries(yield func(SentExpiryRow) bool) {
	for name, n := range ns.All {
		for key := range ordered.All(n.sent) {
			if !yield(SentExpiryRow{name, expiryOfKey(key)}) {
				return
			}
		}
	}
}

func (ns Notices) Compare(c *core.RestoreComparison) {
	present := core.FrozenOf[Notices](c.Present)
	core.CompareByName(&c.Changes, "notice", ns.list(), present.list(), func(n Notice) (string, uint64) {
		return n.Name, n.Version
	})
}
