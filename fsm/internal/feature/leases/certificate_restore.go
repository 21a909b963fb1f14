package leases

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// EndedIssuerPrefix starts the storage keys with which an engine marks revoked or deleted issuers.
// They outlast their mount, and a restore that brings the mount back returns them to it.
const EndedIssuerPrefix = storage.KeptPrefix + "ended-issuer/"

// removeMount keeps what a restore of the mount must not undo. s is its storage.
func (cs *Certificates) removeMount(mt *mount.Mount, s storage.Store) {
	cs.Table.RemoveMount(mt.UUID)
	owner := namespace.Of(mt.Path)
	if owner == namespace.Root {
		owner = ""
	}
	var ended []certificate.EndedIssuer
	s.Walk(EndedIssuerPrefix, func(key string, e storage.Entry) bool {
		ended = append(ended, certificate.EndedIssuer{Mount: mt.UUID, Key: key, Value: e.Value, Namespace: owner})
		return len(ended) < certificate.MaxEndedIssuers
	})
	if len(ended) > 0 && cs.meta.Supports(CertificateVersion) {
		cs.Table.SetEndedIssuers(append(cs.Table.EndedIssuers(), ended...))
	}
}

// mergeEndedIssuers returns the present marks to the restored mounts, and keeps those of other mounts.
func (cs *Certificates) mergeEndedIssuers(mg *core.RestoreMerge, restored map[string]bool) {
	var kept []certificate.EndedIssuer
	mounts, present := &mg.Restored.Mounts, map[string]bool{}
	for _, e := range CertificatesOf(mg.Present).Table.EndedIssuers() {
		if present[e.Mount] = true; restored[e.Mount] {
			entry := storage.Entry{Value: e.Value, Version: cs.meta.Index}
			mounts.SetStorage(e.Mount, ordered.At(mounts.Stores, e.Mount).Put(e.Key, entry))
		} else {
			kept = append(kept, e)
		}
	}
	older := slices.DeleteFunc(cs.Table.EndedIssuers(), func(e certificate.EndedIssuer) bool {
		return restored[e.Mount] || present[e.Mount]
	})
	cs.Table.SetEndedIssuers(append(older, kept...))
}

func (*Certificates) BelongsTo() core.Side { return core.Data }
func (*Certificates) Scoped()              {}

// Merge keeps the certificates and the revocations of the present state in the restored mounts: a
// restore takes no certificate back from its holder. The present issuers stay if their keys do; see
// MountTable.keepStorage. The revocations of other mounts stay too, for a restore that brings them back.
func (cs *Certificates) Merge(mg *core.RestoreMerge) {
	if mg.Preview {
		return
	}
	now, mounts := cs.meta.At, mg.Restored.Mounts.UUIDs()
	present := CertificatesOf(mg.Present).status(now)
	for _, mt := range ordered.All(mg.Restored.Mounts.Enabled) {
		cs.Table.KeepMount(mt.UUID)
	}
	if mg.SameCluster {
		cs.mergeEndedIssuers(mg, mounts)
	}
	for c := range present.View.Records {
		if c.Expired(cs.date(now)) {
			continue
		}
		if !mounts[c.Mount()] {
			if mg.SameCluster && (c.Holder() != 0 || present.RevokedAt(c) != 0) {
				cs.keepRevoked(c, cmp.Or(present.RevokedAt(c), now))
			} else if mg.SameCluster && c.OutlastsMount() && !CertificatesOf(mg.Present).IsRoot(c.Mount(), c.Serial()) {
				cs.Table.AddHidden(c.Row())
			}
			continue
		}
		if c.IsIssuer() {
			if mg.SameCluster {
				cs.Table.Remove(c.ID(), now)
				cs.Table.Add(c.Row())
			}
			continue
		}
		revokedAt := present.RevokedAt(c)
		if revokedAt == 0 && c.Holder() != 0 && prolongs(mg, present.View.Holder(c.Holder()).Token) {
			revokedAt = now
		}
		if old := cs.Table.Find(c.ID()); old != nil && old.Expired(cs.date(now)) {
			cs.Table.Remove(c.ID(), now) // its serial was used again
		}
		if cs.Table.Find(c.ID()) == nil && !cs.keep(c, present.View.Holder(c.Holder()), revokedAt != 0) {
			revokedAt = cmp.Or(revokedAt, now)
		}
		if revokedAt != 0 {
			cs.Table.Revoke(cs.Table.Find(c.ID()), revokedAt, now)
		}
	}
	cs.Table.RaiseVersions(present.View, mounts, now)
	cs.endedLeases = cs.queuedLeases()
	cs.finishLeases()
}

// prolongs reports whether the restore lets a present token live longer. Its present deadline may have
// passed since the last entry, so that nodes have already called its certificates revoked.
func prolongs(mg *core.RestoreMerge, h token.Hash) bool {
	present, restored := mg.Present.Tokens.Forest, mg.Restored.Tokens.Forest
	before := present.Token(present.Find(h)).EarliestDeadline()
	after := restored.Token(restored.Find(h)).EarliestDeadline()
	return before != 0 && (after == 0 || after > before)
}

// keep adds a certificate that was issued after the snapshot. It returns false if the certificate must
// be revoked: it is revoked already, or the restore ends its token or its lease.
func (cs *Certificates) keep(c *certificate.Record, h certificate.Holder, revoked bool) bool {
	row := c.Row()
	ref := cs.tokens.FindLive(core.Target{Token: h.Token})
	if row.Holder != 0 && !revoked && row.Lease == "" && ref != 0 &&
		cs.tokens.Forest.Record(ref).Accessor == row.Accessor {
		cs.Table.AddTied(row, h.Token, h.Entity)
		return true
	}
	row.Holder = 0
	cs.Table.Add(row)
	return c.Holder() == 0 && !revoked
}

// keepRevoked keeps a certificate of a mount that the restored state lacks, as a revoked one.
func (cs *Certificates) keepRevoked(c *certificate.Record, at token.Instant) {
	if cs.Table.Find(c.ID()) == nil {
		cs.keep(c, certificate.Holder{}, true)
	}
	cs.Table.Revoke(cs.Table.Find(c.ID()), at, cs.meta.At)
	cs.Table.RemoveMount(c.Mount())
}

// The kinds of certificates in the report of a restore.
const (
	ChangeOfRevocation = "certificate_revocation"
	ChangeOfAuthority  = "certificate_authority"
)

// Compare names the revocations since the snapshot, and the mounts whose issuers are those of the
// snapshot because the present state lacks them.
func (f FrozenCertificates) Compare(c *core.RestoreComparison) {
	present := core.FrozenOf[FrozenCertificates](c.Present).View
	enabled := map[string]bool{}
	for mt := range c.Present.Mounts {
		enabled[mt.UUID] = true
	}
	for mt := range c.Restored.Mounts {
		if !enabled[mt.UUID] && f.View.HasMount(mt.UUID) {
			c.Changes.Add(ChangeOfAuthority, core.RestoreReverts, mt.Path)
		}
		for l := range present.Lists(mt.UUID) {
			for serial, e := range l.All {
				if e.RevokedAt > c.SnapshotAt {
					c.Changes.Add(ChangeOfRevocation, core.RestoreKeeps, mt.Path+SerialText(serial))
				}
			}
		}
	}
}
