package core

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// batchIssuerVersion is the cluster version from which a batch token is bound to its BatchIssuer.
const batchIssuerVersion = 7

// maxBatchIssuers bounds the list of issuers. It is small because a node tries every issuer on a
// token that it cannot decrypt.
const maxBatchIssuers = 64

// unboundGrace is the time after a cluster reaches batchIssuerVersion in which a batch token may
// still be issued without a binding to the cluster. It covers the requests that are under way.
const unboundGrace = time.Minute

// issuerClockSlack is added to the time at which an issuer was replaced, for nodes whose clocks are
// ahead of their leader's. It is shorter than the wait of a promotion, so it admits no token from
// the time in which the successor serves.
const issuerClockSlack = 2 * time.Second

// BatchIssuer identifies a cluster as the issuer of batch tokens, from the time at which it got its
// state until another cluster takes that state over. Both clusters then have the same data keys, and
// the earlier one may go on serving. It would give batch tokens to callers that its successor has
// revoked, so the data keys alone must not make a token valid. A JWT names its issuer too; see
// Machine.Origin.
//
// The issuer without a cluster stands for all clusters before batchIssuerVersion. The CBOR keys are on disk:
// never reuse one.
type BatchIssuer struct {
	Cluster string `cbor:"1,keyasint,omitempty"`
	// FirstEpoch is the LastRestore.StoreEpoch in which the cluster got its state. It tells the
	// issuers apart if the same cluster takes a state over more than once.
	FirstEpoch uint64 `cbor:"2,keyasint,omitempty"`
	// Last is the version of the state that the successor has taken over. Replaced is the time of
	// that state by the issuer's clock. For the issuer without a cluster, Replaced is the time of
	// the takeover. Both are zero until the takeover.
	Last     revokedpath.Version `cbor:"3,keyasint,omitzero"`
	Replaced token.Instant       `cbor:"4,keyasint,omitempty"`
}

// SealContext returns the associated data of the issuer's tokens:
//
//	"batch token" | FirstEpoch u64 | Cluster
//
// The issuer without a cluster has only the first part.
func (i BatchIssuer) SealContext() []byte {
	context := append(make([]byte, 0, 64), "batch token"...)
	if i.Cluster == "" {
		return context
	}
	return append(binary.BigEndian.AppendUint64(context, i.FirstEpoch), i.Cluster...)
}

// Covers reports whether a token of the issuer belongs to the history of this cluster.
//
// The token of a replaced issuer must come from a state before Last. Issuing needs no log entry, so
// the issuer may have issued tokens at Last long after the takeover, and only a later entry proves
// that a token is older. The issuer without a cluster is exempt, because releases before
// batchIssuerVersion write no such entry. The token's time is checked too, because the issuer may
// have started again from an earlier state.
func (i BatchIssuer) Covers(b *BatchToken) bool {
	if b.Issued.Restores < i.FirstEpoch {
		return false
	}
	if i.Replaced == 0 {
		return true
	}
	precedes := b.Issued.Before(i.Last) || (i.Cluster == "" && b.Issued == i.Last)
	return precedes && b.Created <= i.Replaced
}

// BatchIssuers returns the issuers whose tokens the cluster accepts, newest first. The first one issues new
// tokens. The caller must not modify them.
func (m *Machine) BatchIssuers() []BatchIssuer { return m.issuers.orUnbound() }

// originFormat is the format of Machine.Origin: the cluster, its first epoch, and the version of the
// state.
const originFormat = "%s %d %d %d"

// Origin returns a text that names the issuer and the version of the present state, for a signed
// token such as a JWT. It is empty before batchIssuerVersion.
func (m *Machine) Origin() string {
	if len(m.issuers) == 0 {
		return ""
	}
	own, now := m.issuers[0], m.StateVersion()
	return fmt.Sprintf(originFormat, own.Cluster, own.FirstEpoch, now.Restores, now.Index)
}

// HasOrigin reports whether a token with that Origin, signed at the time at, comes from this
// cluster. A token of a predecessor counts if it was signed in the part of the history that this
// cluster has taken over.
func (m *Machine) HasOrigin(origin string, at token.Instant) bool {
	var named BatchIssuer
	b := BatchToken{Created: at}
	if origin != "" {
		_, err := fmt.Sscanf(origin, originFormat, &named.Cluster, &named.FirstEpoch, &b.Issued.Restores, &b.Issued.Index)
		if err != nil {
			return false
		}
	}
	return slices.ContainsFunc(m.BatchIssuers(), func(i BatchIssuer) bool {
		if i.Cluster != named.Cluster || i.FirstEpoch != named.FirstEpoch || !i.Covers(&b) {
			return false
		}
		if origin == "" || i.Replaced == 0 {
			return true
		}
		// A restore to a moment of another cluster records the states after that moment as a lost range.
		return !m.RevokedPaths.Revokes("", b.Issued) && !m.RevokedPaths.LostAtStart(b.Issued, at)
	})
}

// batchIssuers lists this cluster and the clusters from which its state has come, newest first. It
// is empty before batchIssuerVersion. A copy is immutable.
type batchIssuers []BatchIssuer

func (l batchIssuers) orUnbound() batchIssuers {
	if len(l) == 0 {
		return batchIssuers{{}}
	}
	return l
}

// bindIfDue makes the cluster an issuer once it has an ID and has reached batchIssuerVersion. From
// then on, a clone that stays on an earlier release cannot issue tokens that this cluster accepts.
func (l *batchIssuers) bindIfDue(m *Machine) {
	if len(*l) == 0 && m.Initialized() && m.Meta.Supports(batchIssuerVersion) {
		now := m.StateVersion()
		*l = batchIssuers{
			{Cluster: m.Meta.Cluster.ClusterID, FirstEpoch: now.Restores},
			{Last: now, Replaced: m.Meta.At.Add(unboundGrace)},
		}
	}
}

func (*batchIssuers) BelongsTo() Side { return Site }

// Merge marks the issuer of the snapshot as replaced and makes this cluster its successor, unless
// that issuer is the present one. The list drops old issuers, and their tokens end with that.
func (l *batchIssuers) Merge(mg *RestoreMerge) {
	present, former, now := mg.Present.issuers, slices.Clone(l.orUnbound()), mg.Restored.Meta.At
	ended := &former[0]
	if len(present) == 0 || *ended == present[0] {
		return
	}
	ended.Last = mg.SnapshotVersion
	switch oldest := present[len(present)-1]; {
	case ended.Cluster != "":
		ended.Replaced = mg.Snapshot.At.Add(issuerClockSlack) // the clocks of two sites can differ
	case mg.SameCluster && oldest.Cluster == "":
		ended.Replaced = oldest.Replaced // the time of the upgrade
	default:
		ended.Replaced = now
	}
	former = slices.DeleteFunc(former, func(i BatchIssuer) bool { return i.Replaced.Add(MaxBatchTTL) <= now })
	own := BatchIssuer{Cluster: mg.Restored.Meta.Cluster.ClusterID, FirstEpoch: mg.Restored.Restores.Last.StoreEpoch}
	*l = append(batchIssuers{own}, former[:min(len(former), maxBatchIssuers-1)]...)
}

func (l *batchIssuers) Check(*Machine) error {
	if len(*l) > maxBatchIssuers {
		return fmt.Errorf("%d issuers of batch tokens, at most %d", len(*l), maxBatchIssuers)
	}
	for place, i := range *l {
		if (place == 0) != (i.Replaced == 0) {
			return fmt.Errorf("issuer %d of batch tokens is %+v, but only the first one has no successor", place, i)
		}
	}
	return nil
}

// Memory counts nothing: the issuers are few and small.
func (*batchIssuers) Memory() []MemoryCount { return nil }

// RowBatchIssuer is the kind of the snapshot rows of the issuers of batch tokens.
const RowBatchIssuer RowKind = 103

func (l *batchIssuers) RowTypes(*Restorer) []RowType {
	add := func(i BatchIssuer) error { *l = append(*l, i); return nil }
	return []RowType{NewRowType(RowBatchIssuer, "batch_issuers", add)}
}

func (l *batchIssuers) Freeze(*Machine) FrozenArea { return *l }
func (l batchIssuers) Rows() []RowSet              { return []RowSet{RowsOf(RowBatchIssuer, l)} }
func (batchIssuers) Portable() FrozenArea          { return nil }
