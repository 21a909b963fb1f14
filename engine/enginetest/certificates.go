package enginetest

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm/token"
)

// Identity maps selectors, such as "identity.entity.name", to the values of the caller.
type Identity map[string]string

// Text implements engine.Identity.
func (id Identity) Text(s *selector.Selector) string {
	for name, value := range id { // order: a test names each selector once
		if parsed, _ := selector.Parse(name); parsed == *s {
			return value
		}
	}
	return ""
}

// Certificates is the engine.CertificateTable of a TestMount.
type Certificates struct {
	Issuers map[string]engine.Certificate // those of PutIssuer

	now      *token.Instant
	rows     map[engine.Serial]engine.StoredCertificate
	versions map[string]token.Instant
}

func newCertificates(now *token.Instant) *Certificates {
	return &Certificates{
		Issuers: map[string]engine.Certificate{}, now: now,
		rows: map[engine.Serial]engine.StoredCertificate{}, versions: map[string]token.Instant{},
	}
}

// Find implements engine.CertificateTable.
func (t *Certificates) Find(serial engine.Serial) (engine.StoredCertificate, bool) {
	t.expire()
	c, ok := t.rows[serial]
	return c, ok
}

// Serials implements engine.CertificateTable.
func (t *Certificates) Serials(after engine.Serial, limit int) []engine.Serial {
	return t.page(after, limit, false)
}

// RevokedSerials implements engine.CertificateTable.
func (t *Certificates) RevokedSerials(after engine.Serial, limit int) []engine.Serial {
	return t.page(after, limit, true)
}

func (t *Certificates) page(after engine.Serial, limit int, onlyRevoked bool) []engine.Serial {
	t.expire()
	serials := slices.DeleteFunc(slices.Sorted(maps.Keys(t.rows)), func(s engine.Serial) bool {
		return s <= after || onlyRevoked && t.rows[s].RevokedAt == 0
	})
	if limit > 0 && len(serials) > limit {
		return serials[:limit]
	}
	return serials
}

// Revocations implements engine.CertificateTable.
func (t *Certificates) Revocations(issuer string) engine.RevocationList {
	var entries []engine.RevokedCertificate
	for _, serial := range t.RevokedSerials("", 0) {
		if c := t.rows[serial]; c.Issuer == issuer {
			entries = append(entries,
				engine.RevokedCertificate{Serial: serial, RevokedAt: c.RevokedAt, NotAfter: c.NotAfter})
		}
	}
	return engine.RevocationList{Version: t.versions[issuer], Len: len(entries), All: slices.Values(entries)}
}

// EndToken revokes all tied certificates, as the end of the caller's token does.
func (t *Certificates) EndToken() {
	for _, c := range t.rows { // order: the revocations are independent
		if (c.Tied || c.Leased) && c.RevokedAt == 0 {
			t.revoke(c, *t.now)
		}
	}
}

func (t *Certificates) revoke(c engine.StoredCertificate, at token.Instant) {
	c.RevokedAt, c.Listed = at, true
	t.rows[c.Serial] = c
	t.changeList(c.Issuer)
}

func (t *Certificates) changeList(issuer string) {
	t.versions[issuer] = max(t.versions[issuer]+1, *t.now)
}

func (t *Certificates) expire() {
	for serial, c := range t.rows { // order: the removals are independent
		if c.NotAfter < *t.now {
			if delete(t.rows, serial); c.RevokedAt != 0 {
				t.changeList(c.Issuer)
			}
		}
	}
}

// commit applies all changes, or none if a serial exists.
func (t *Certificates) commit(changes *engine.CertificateChanges) error {
	for _, c := range changes.Added {
		if _, exists := t.Find(c.Serial); exists {
			return engine.Invalid("the mount already has a certificate with the serial number %s", c.Serial)
		}
	}
	for _, c := range changes.Added {
		t.rows[c.Serial] = engine.StoredCertificate{Certificate: c}
	}
	for _, c := range changes.Revoked {
		stored, ok := t.rows[c.Serial]
		if !ok {
			stored = c
		}
		t.revoke(stored, c.RevokedAt)
	}
	for _, issuer := range changes.RemovedIssuers {
		delete(t.Issuers, issuer)
	}
	for _, c := range changes.Issuers {
		t.Issuers[c.Issuer] = c
	}
	return nil
}
