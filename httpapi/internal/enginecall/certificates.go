package enginecall

import (
	"math"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// AddCertificates gives the result of Request access to the certificates of the mount, without changes.
func AddCertificates(rq *request.Context) {
	rq.Mount.Request.Certificates = engine.NewCertificates(certificateTable{rq, &rq.Mount.Entry}, rq.State.Now)
}

// certificateTable implements engine.CertificateTable, and what engine/internal/certlife asks of it.
// It reads lists without the machine's lock.
type certificateTable struct {
	rq    *request.Context
	mount *mount.Mount
}

func (t certificateTable) Find(serial engine.Serial) (engine.StoredCertificate, bool) {
	var c fsm.Certificate
	var found bool
	t.rq.Scope().View(func(v fsm.ScopeView) {
		c, found = v.Certificates().Find(t.mount.UUID, string(serial), t.rq.State.Now)
	})
	return engine.StoredCertificate{RevokedAt: c.RevokedAt, Listed: c.Listed != 0, Certificate: engine.Certificate{
		Serial: engine.Serial(c.Serial), Issuer: c.Issuer, Role: c.Role, CommonName: c.CommonName, Names: c.Names,
		NotAfter: c.NotAfter, Bytes: c.Bytes, Tied: c.Holder != 0, Leased: c.Lease != "",
	}}, found
}

func (t certificateTable) view() (own fsm.MountCertificates) {
	t.rq.Scope().View(func(v fsm.ScopeView) { own = v.Certificates().OfMount(t.mount.UUID) })
	return own
}

func (t certificateTable) Serials(after engine.Serial, limit int) []engine.Serial {
	return serials(t.view().Serials(string(after), pageSize(limit), t.rq.Clock().NowDate()))
}

func (t certificateTable) RevokedSerials(after engine.Serial, limit int) []engine.Serial {
	return serials(t.view().ListedSerials(string(after), pageSize(limit), t.rq.Clock().NowDate()))
}

func pageSize(limit int) int {
	if limit <= 0 {
		return math.MaxInt
	}
	return limit
}

func serials(texts []string) []engine.Serial {
	out := make([]engine.Serial, len(texts))
	for i, text := range texts {
		out[i] = engine.Serial(text)
	}
	return out
}

func (t certificateTable) Revocations(issuer string) engine.RevocationList {
	var l fsm.RevocationList
	t.rq.Scope().View(func(v fsm.ScopeView) { l = v.RevocationList(t.mount.UUID, issuer) })
	return engine.RevocationList{Version: l.Version, Len: l.Len(), All: func(yield func(engine.RevokedCertificate) bool) {
		for serial, e := range l.All {
			if !yield(engine.RevokedCertificate{Serial: engine.Serial(serial), RevokedAt: e.RevokedAt, NotAfter: e.NotAfter}) {
				return
			}
		}
	}}
}

// CertificateChanges returns the command that holds the engine's reads, writes and changes of
// certificates. leaseID is the ID for the lease of a certificate that asks for one.
func CertificateChanges(rq *request.Context, leaseID string) *fsm.ChangeCertificates {
	changes := &rq.Mount.Request.Certificates.Changes
	c := &fsm.ChangeCertificates{
		Step: *Transaction(rq), Path: strings.ToValidUTF8(rq.Path, replacement),
		Owner: leasecount.OfLease(rq.Path, rq.Caller.Login).Entity, RemovedIssuers: changes.RemovedIssuers,
	}
	if c.Owner.IsZero() && len(changes.Added)+len(changes.Revoked) > 0 {
		c.Account = accountOf(rq)
	}
	for _, cert := range changes.Added {
		added := fsm.NewCertificate{Certificate: describe(&cert), Tied: cert.Tied}
		if cert.Leased {
			added.Lease = leaseID
		}
		c.Added = append(c.Added, added)
	}
	for _, cert := range changes.Revoked {
		c.Revoked = append(c.Revoked, fsm.CertificateRevocation{Certificate: describe(&cert.Certificate), At: cert.RevokedAt})
	}
	for _, cert := range changes.Issuers {
		c.Issuers = append(c.Issuers, describe(&cert))
	}
	return c
}

// accountOf returns the token for which rate limits count the caller, "" if the caller stands for itself.
func accountOf(rq *request.Context) token.Accessor {
	if rq.Caller.Hash.IsZero() {
		return ""
	}
	account := rq.Node.RateLimits.AccountOf(rq).Token
	if account == rq.Caller.Accessor || string(account) == rq.Caller.Hash.String() {
		return ""
	}
	return account
}

// replacement stands for bytes that are not UTF-8. A certificate may have any, but a command may not.
const replacement = "\uFFFD"

func describe(c *engine.Certificate) fsm.CertificateDescription {
	d := fsm.CertificateDescription{
		Serial: []byte(c.Serial), Issuer: c.Issuer, Role: strings.ToValidUTF8(c.Role, replacement),
		CommonName: strings.ToValidUTF8(c.CommonName, replacement), NotAfter: min(c.NotAfter, fsm.MaxNotAfter),
		Bytes: c.Bytes,
	}
	for _, name := range c.Names {
		d.Names = append(d.Names, strings.ToValidUTF8(name, replacement))
	}
	return d
}
