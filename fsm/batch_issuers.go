package fsm

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// BatchIssuerVersion is the cluster version from which a batch token is bound to its BatchIssuer.
const BatchIssuerVersion = 7

// maxFormerIssuers is small because a node tries each issuer on a token that it cannot decrypt.
const maxFormerIssuers = 64

// BatchIssuer is a cluster from the time at which it got its state until another cluster takes that state over.
// Both clusters then have the same data keys, and the earlier one may serve on. It would give batch tokens
// to callers that its successor has revoked, so the keys alone must not make a token valid.
//
// The zero value is the issuer of all tokens before BatchIssuerVersion. The CBOR keys are on disk: never reuse one.
type BatchIssuer struct {
	Cluster string `cbor:"1,keyasint"`
	// FirstEpoch is the lowest possible store epoch of its tokens. It separates the returns of one cluster.
	FirstEpoch uint64 `cbor:"2,keyasint,omitempty"`
	// Last is the state that the successor has taken, and Replaced is the time of that. Both are zero until then.
	Last     revokedpath.Version `cbor:"3,keyasint"`
	Replaced token.Instant       `cbor:"4,keyasint"`
}

// SealContext returns the associated data of the issuer's tokens:
//
//	"batch token" | FirstEpoch u64 | Cluster
//
// That of the zero value is only the first part.
func (i BatchIssuer) SealContext() []byte {
	context := append(make([]byte, 0, 64), "batch token"...)
	if i.Cluster == "" {
		return context
	}
	return append(binary.BigEndian.AppendUint64(context, i.FirstEpoch), i.Cluster...)
}

// Covers reports whether a token of the issuer belongs to the history of this cluster. The time is needed
// too, because a state issues batch tokens without a log entry.
func (i BatchIssuer) Covers(b *BatchToken) bool {
	return b.Issued.Restores >= i.FirstEpoch && (i.Replaced == 0 || !i.Last.Before(b.Issued) && b.Created <= i.Replaced)
}

// BatchIssuers holds the issuers whose tokens a cluster accepts. It is immutable.
type BatchIssuers struct {
	own    BatchIssuer
	former formerIssuers
	bound  bool // the cluster has BatchIssuerVersion
}

// BatchIssuers returns the issuers of the cluster.
func (m *Machine) BatchIssuers() BatchIssuers {
	return BatchIssuers{
		own: m.issuers.successor(m.meta.cluster.ClusterID), former: m.issuers, bound: m.meta.supports(BatchIssuerVersion),
	}
}

// Current returns the issuer of new tokens.
func (s BatchIssuers) Current() BatchIssuer {
	if !s.bound {
		return BatchIssuer{}
	}
	return s.own
}

// All returns the issuers, the likeliest first. It includes this cluster at any version, because
// another node may already have applied the entry that raises it.
func (s BatchIssuers) All() iter.Seq[BatchIssuer] {
	return func(yield func(BatchIssuer) bool) {
		if !yield(s.own) || !yield(BatchIssuer{}) {
			return
		}
		for _, i := range slices.Backward(s.former) {
			if !yield(i) {
				return
			}
		}
	}
}

// formerIssuers lists the clusters from which the state has come, oldest first. A copy is immutable.
type formerIssuers []BatchIssuer

// successor returns the issuer that follows the list.
func (f formerIssuers) successor(cluster string) BatchIssuer {
	if len(f) == 0 {
		return BatchIssuer{Cluster: cluster}
	}
	return BatchIssuer{Cluster: cluster, FirstEpoch: f[len(f)-1].Last.Restores + 1}
}

// merge adds the cluster of a foreign snapshot. The tokens of an issuer end when the list drops it.
func (f *formerIssuers) merge(mg *restoreMerge) {
	if mg.sameCluster || !mg.present.meta.supports(BatchIssuerVersion) {
		*f = mg.present.issuers
		return
	}
	replaced, now := f.successor(mg.report.Cluster), mg.restored.meta.at
	replaced.Last, replaced.Replaced = mg.snapshotVersion, now
	kept := slices.DeleteFunc(slices.Clone(*f), func(i BatchIssuer) bool { return i.Replaced.Add(MaxBatchTTL) <= now })
	*f = append(kept[max(0, len(kept)+1-maxFormerIssuers):], replaced)
}

func (f *formerIssuers) check(m *Machine) error {
	if len(*f) > maxFormerIssuers {
		return fmt.Errorf("%d former issuers of batch tokens, at most %d", len(*f), maxFormerIssuers)
	}
	for _, i := range *f {
		if i.Cluster == "" || i.Replaced == 0 || i.Last.Restores >= m.maintenance.lastRestore.StoreEpoch {
			return fmt.Errorf("invalid former issuer of batch tokens: %+v", i)
		}
	}
	return nil
}

// memory counts nothing: the issuers are few and small.
func (*formerIssuers) memory() []memoryCount { return nil }

// RowFormerIssuer is the kind of the snapshot rows of former issuers of batch tokens.
const RowFormerIssuer RowKind = 103

func (f *formerIssuers) rowTypes(*Restorer) []rowType {
	add := func(i BatchIssuer) error { *f = append(*f, i); return nil }
	return []rowType{{RowFormerIssuer, "former_issuers", decoding(add)}}
}

func (f *formerIssuers) freeze(*Machine) frozenArea { return *f }
func (f formerIssuers) rows() []rowSet              { return []rowSet{rowsOf(RowFormerIssuer, f)} }
func (formerIssuers) portable() frozenArea          { return nil }
