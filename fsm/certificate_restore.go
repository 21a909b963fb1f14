package fsm

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// EndedIssuerPrefix starts the storage keys with which an engine marks revoked or deleted issuers.
// They outlast their mount, and a restore that brings the mount back returns them to it.
const EndedIssuerPrefix = storage.KeptPrefix + "ended-issuer/"

// removeMount keeps what a restore of the mount must not undo. s is its storage.
func (cs *Certificates) removeMount(uuid string, s storage.Store) {
	cs.table.RemoveMount(uuid)
	var ended []certificate.EndedIssuer
	s.Walk(EndedIssuerPrefix, func(key string, e storage.Entry) bool {
		ended = append(ended, certificate.EndedIssuer{Mount: uuid, Key: key, Value: e.Value})
		return len(ended) < certificate.MaxEndedIssuers
	})
	if len(ended) > 0 && cs.meta.supports(CertificateVersion) {
		cs.table.SetEndedIssuers(append(cs.table.EndedIssuers(), ended...))
	}
}

// mergeEndedIssuers returns the present marks to the restored mounts, and keeps those of other mounts.
func (cs *Certificates) mergeEndedIssuers(mg *restoreMerge, restored map[string]bool) {
	var kept []certificate.EndedIssuer
	mounts, present := &mg.restored.mounts, map[string]bool{}
	for _, e := range mg.present.certificates.table.EndedIssuers() {
		if present[e.Mount] = true; restored[e.Mount] {
			entry := storage.Entry{Value: e.Value, Version: cs.meta.index}
			mounts.setStorage(e.Mount, ordered.At(mounts.stores, e.Mount).Put(e.Key, entry))
		} else {
			kept = append(kept, e)
		}
	}
	older := slices.DeleteFunc(cs.table.EndedIssuers(), func(e certificate.EndedIssuer) bool {
		return restored[e.Mount] || present[e.Mount]
	})
	cs.table.SetEndedIssuers(append(older, kept...))
}

// merge keeps the certificates and the revocations of the present state in the restored mounts: a
// restore takes no certificate back from its holder. The present issuers stay if their keys do; see
// MountTable.keepStorage. The revocations of other mounts stay too, for a restore that brings them back.
func (cs *Certificates) merge(mg *restoreMerge) {
	if mg.preview {
		return
	}
	now, mounts := cs.meta.at, mg.restored.mounts.uuids()
	present := mg.present.certificates.status(now)
	for _, mt := range ordered.All(mg.restored.mounts.byPath) {
		cs.table.KeepMount(mt.UUID)
	}
	if mg.sameCluster {
		cs.mergeEndedIssuers(mg, mounts)
	}
	for c := range present.view.Records {
		if c.Expired(now) {
			continue
		}
		if !mounts[c.Mount()] {
			if mg.sameCluster && (c.Holder() != 0 || present.revokedAt(c) != 0) {
				cs.keepRevoked(c, cmp.Or(present.revokedAt(c), now))
			}
			continue
		}
		if c.IsIssuer() {
			if mg.sameCluster {
				cs.table.Remove(c.ID(), now)
				cs.table.Add(c.Row())
			}
			continue
		}
		revokedAt := present.revokedAt(c)
		if revokedAt == 0 && c.Holder() != 0 && mg.prolongs(present.view.Holder(c.Holder()).Token) {
			revokedAt = now
		}
		if old := cs.table.Find(c.ID()); old != nil && old.Expired(now) {
			cs.table.Remove(c.ID(), now) // its serial was used again
		}
		if cs.table.Find(c.ID()) == nil && !cs.keep(c, present.view.Holder(c.Holder()), revokedAt != 0) {
			revokedAt = cmp.Or(revokedAt, now)
		}
		if revokedAt != 0 {
			cs.table.Revoke(cs.table.Find(c.ID()), revokedAt, now)
		}
	}
	cs.table.RaiseVersions(present.view, mounts, now)
	cs.endedLeases = cs.queuedLeases()
	cs.finishLeases()
}

// prolongs reports whether the restore lets a present token live longer. Its present deadline may have
// passed since the last entry, so that nodes have already called its certificates revoked.
func (mg *restoreMerge) prolongs(h token.Hash) bool {
	present, restored := mg.present.tokens.forest, mg.restored.tokens.forest
	before := present.Token(present.Find(h)).EarliestDeadline()
	after := restored.Token(restored.Find(h)).EarliestDeadline()
	return before != 0 && (after == 0 || after > before)
}

// keep adds a certificate that was issued after the snapshot. It returns false if the certificate must
// be revoked: it is revoked already, or the restore ends its token or its lease.
func (cs *Certificates) keep(c *certificate.Record, h certificate.Holder, revoked bool) bool {
	row := c.Row()
	ref := cs.tokens.findLive(Target{Token: h.Token})
	if row.Holder != 0 && !revoked && row.Lease == "" && ref != 0 &&
		cs.tokens.forest.Record(ref).Accessor == row.Accessor {
		cs.table.AddTied(row, h.Token, h.Entity)
		return true
	}
	row.Holder = 0
	cs.table.Add(row)
	return c.Holder() == 0 && !revoked
}

// keepRevoked keeps a certificate of a mount that the restored state lacks, as a revoked one.
func (cs *Certificates) keepRevoked(c *certificate.Record, at token.Instant) {
	if cs.table.Find(c.ID()) == nil {
		cs.keep(c, certificate.Holder{}, true)
	}
	cs.table.Revoke(cs.table.Find(c.ID()), at, cs.meta.at)
	cs.table.RemoveMount(c.Mount())
}

// The kinds of certificates in the report of a restore.
const (
	changeOfRevocation = "certificate_revocation"
	changeOfAuthority  = "certificate_authority"
)

// compare names the revocations since the snapshot, and the mounts whose issuers are those of the
// snapshot because the present state lacks them.
func (f frozenCertificates) compare(c *restoreComparison) {
	present := frozenOf[frozenCertificates](c.present).view
	enabled := map[string]bool{}
	for mt := range c.present.Mounts {
		enabled[mt.UUID] = true
	}
	for mt := range c.restored.Mounts {
		if !enabled[mt.UUID] && f.view.HasMount(mt.UUID) {
			c.changes.add(changeOfAuthority, RestoreReverts, mt.Path)
		}
		for l := range present.Lists(mt.UUID) {
			for serial, e := range l.All {
				if e.RevokedAt > c.snapshotAt {
					c.changes.add(changeOfRevocation, RestoreKeeps, mt.Path+SerialText(serial))
				}
			}
		}
	}
}
